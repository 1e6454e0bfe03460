import { setTimeout as delay } from 'node:timers/promises'
import { type Attack, invented } from './attack.js'
import type { Attacker } from './attacker.js'

/** Attacks by processes that request to join, and on those that do. */
export const joiners: readonly Attack[] = [
  {
    // They can slow the group down, because each of them has to be admitted and excluded again.
    name: 'invented joiners that echo their invitations and vanish',
    async run(attacker, endMs) {
      attacker.onControl = ({ body: { invite }, from }) => invite && attacker.echo(invite, from)
      await attacker.repeat(500, endMs, i => attacker.join(`invented ${i}`, invented(i)))
    },
  },
  {
    // Nothing distinguishes this member from a genuine one whose application hangs, so the others wait for it until it is silent.
    name: 'a member that answers probes and acknowledges nothing',
    fillsWindows: true,
    run: beMute,
  },
  {
    // A process that receives beacons of a group does not found another one, so the members start only after the attack.
    name: 'beacons of a group that does not exist, while the members start',
    isEarly: true,
    async run(attacker, endMs) {
      const lineage = invented(0)
      await attacker.repeat(4, endMs, () => attacker.control({ hail: { lineage, canDecide: false, view: 1 } }))
    },
  },
]

/** Resolves when the group has admitted the attacker, which stays a member until it closes its sockets. */
async function beMute(attacker: Attacker, endMs: number): Promise<void> {
  let life = 1
  let incarnation = invented(life)
  let viewId = 0
  let view: { readonly tag: number; readonly rank: number } | null = null
  attacker.onControl = ({ body: { invite, decide, probe }, from, tag }) => {
    if (invite) attacker.echo(invite, from)
    const next = decide?.value?.next
    const rank = next?.members?.findIndex(member => Buffer.compare(member.incarnation!, incarnation) === 0) ?? -1
    if (next?.id && next.id > viewId) {
      viewId = next.id
      // On a busy machine the group may exclude the attacker, which then joins again.
      if (rank < 0 && view !== null) incarnation = invented(++life)
      view = rank < 0 ? null : { tag: next.tag!, rank }
    }
    if (probe) attacker.control({ alive: { nonce: probe.nonce, incarnation, view: view?.tag } }, { tag }, from)
  }
  for (; view === null; await delay(100)) {
    if (attacker.isLockedOut && performance.now() > endMs) return
    attacker.join('mute', incarnation)
  }
  const beating = setInterval(() => {
    if (attacker.isClosed) clearInterval(beating)
    else if (view === null) attacker.join('mute', incarnation)
    else attacker.control({ suspect: { accused: [] } }, view)
  }, 100)
}
