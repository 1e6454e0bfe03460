import { SeededRandom } from '../../../src/sim/random.js'
import type { Member, Packet } from '../engine/harness.js'
import type { Incident, Plot } from './plot.js'
import { Story } from './story.js'

/** How long members may take to become one group once the network is whole. */
const SETTLE_MS = 45_000
/** How long an operator waits before one member goes on alone. */
const REFORM_MS = 8_000
/** How long a settled group must stay as it is before it counts as settled. */
const CALM_MS = 1_500
const QUIET_MS = 3_000
/** Number of views that one member may install until all is settled. */
const VIEWS_MAX = 30
const SENT_MAX = 1_000
const NAMES = [...'abcdefghijklmnopqrstuvwxyz']
/** Errors with which a member may close: it was leaving, or another live process had its name. */
const LEAVE_TIMEOUT = 'ERR_TUTTI_LEAVE_TIMEOUT'
const NAME = 'ERR_TUTTI_NAME'

/** Plays a plot until its members have settled, and returns what went wrong. */
export function play(plot: Plot): string[] {
  return new Player(plot).play()
}

class Player {
  readonly #plot: Plot
  readonly #random: SeededRandom
  readonly #story: Story
  #messages = 0

  constructor(plot: Plot) {
    this.#plot = plot
    this.#random = new SeededRandom(plot.seed).fork().fork()
    this.#story = new Story({ seed: plot.seed })
  }

  play(): string[] {
    const { members, beginning, incidents } = this.#plot
    const story = this.#story
    const names = NAMES.slice(0, members)
    if (beginning === 'group') story.group(...names)
    else if (beginning === 'together') story.start(...names)
    else this.#startApart(names)
    story.losing(() => {
      if (story.sent.length > SENT_MAX) story.sent.length = 0
      return false
    })
    const startMs = story.nowMs
    let healedAtMs = startMs
    for (const incident of incidents) {
      story.run(Math.max(0, startMs + incident.atMs - story.nowMs))
      this.#strike(incident)
      if ('ms' in incident) healedAtMs = Math.max(healedAtMs, story.nowMs + incident.ms)
    }
    story.run(Math.max(0, healedAtMs - story.nowMs))
    story.heal()
    return this.#end()
  }

  /** Two groups of one name, which meet while the story goes on. */
  #startApart(names: readonly string[]): void {
    const story = this.#story
    const isAcross = ({ from, to }: Packet) => names.indexOf(from) % 2 !== names.indexOf(to) % 2
    const join = story.losing(isAcross)
    story.start(...names)
    for (const half of [0, 1]) story.untilOne(...names.filter((_, i) => i % 2 === half))
    join()
    story.losing(isAcross, this.#random.below(2_000))
  }

  #end(): string[] {
    const story = this.#story
    const before = this.#viewCounts()
    const isSettled = this.#settle()
    const settled = this.#viewCounts()
    if (isSettled) {
      for (const member of this.#living) this.#send(member, 30)
      story.run(QUIET_MS)
    }
    const faults = [...story.check(isSettled), ...[...story.members].flatMap(closingFaults)]
    // Two groups with a live member of one name in each stay apart: neither admits the other's.
    const names = this.#living.map(({ engine }) => engine.self.name)
    if (!isSettled && new Set(names).size === names.length)
      faults.push(`not settled at ${story.nowMs}: ${story.summary}`)
    if (!isSettled) return faults
    if (most(settled, before) > VIEWS_MAX) faults.push(`${most(settled, before)} views to settle`)
    if (most(this.#viewCounts(), settled) > 0) faults.push('another view when all was settled')
    return faults
  }

  /** Lets time pass until all is well. Where no lineage can go on, one member does so alone, as an operator decides. */
  #settle(): boolean {
    if (this.#waitForOne(REFORM_MS)) return true
    const [survivor] = this.#living
    const isQuorumAlive = this.#story.check(true).some(fault => fault.startsWith('unblocking'))
    if (survivor.engine.isStranded && !isQuorumAlive) survivor.reform(this.#story.nowMs)
    return this.#waitForOne(SETTLE_MS)
  }

  #waitForOne(ms: number): boolean {
    const story = this.#story
    const isOne = () => {
      const living = [...story.members].filter(([, member]) => isLiving(member))
      const isLeft = [...story.members.values()].every(member => !member.isLeaving || isDead(member))
      return (
        isLeft && story.isOne(...living.map(([key]) => key)) && living.every(([, { engine }]) => !engine.isStranded)
      )
    }
    const limitMs = story.nowMs + ms
    while (story.comesTrue(isOne, limitMs - story.nowMs)) {
      // What began while the network was bad may still lead to another view.
      const before = this.#viewCounts()
      story.run(CALM_MS)
      if (most(this.#viewCounts(), before) === 0) return true
    }
    return false
  }

  get #living(): Member[] {
    return [...this.#story.members.values()].filter(isLiving)
  }

  #viewCounts(): Map<Member, number> {
    const views = ({ record }: Member) => record.filter(({ event }) => event.type === 'view').length
    return new Map([...this.#story.members.values()].map(member => [member, views(member)]))
  }

  #send(member: Member, length: number): void {
    member.send(`${this.#messages++}:`.padEnd(length, '.'))
  }

  #strike(incident: Incident): void {
    const story = this.#story
    const keyOf = (who: number) => [...story.members.keys()][who % story.members.size]
    const member = 'who' in incident ? story.member(keyOf(incident.who)) : null
    const key = 'who' in incident ? keyOf(incident.who) : ''
    const isAble = member !== null && isLiving(member)
    switch (incident.kind) {
      case 'send':
        if (isAble) for (let i = 0; i < incident.count; i++) this.#send(member, incident.bytes)
        break
      case 'start':
        if (story.members.size < NAMES.length) story.start(NAMES.find(name => !story.members.has(name))!)
        break
      case 'restart': {
        const name = key.replaceAll("'", '')
        const isLive = [...story.members.values()].some(each => each.engine.self.name === name && !isDead(each))
        if (!isLive || incident.isLive) story.start(name)
        break
      }
      case 'leave':
        if (isAble) member.leave(story.nowMs)
        break
      case 'crash':
        if (isDead(member!)) break
        if (incident.isSilent) story.vanishes(key)
        else story.crash(key)
        break
      case 'ambush':
        story.diesOf(null, incident.step, incident.reach, incident.nth)
        break
      case 'pause':
        member!.pausedUntilMs = Math.max(member!.pausedUntilMs, story.nowMs + incident.ms)
        if (incident.isDeaf) story.losing(({ to }) => to === key, incident.ms)
        break
      case 'reform':
        if (isAble && member.engine.isStranded) member.reform(story.nowMs)
        break
      case 'delay': {
        const untilMs = story.nowMs + incident.ms
        story.copies = () => [story.nowMs < untilMs ? this.#random.below(incident.upToMs) : 0]
        break
      }
      default:
        story.losing(this.#lossOf(incident, keyOf), incident.ms)
    }
  }

  #lossOf(incident: Extract<Incident, { kind: Loss }>, keyOf: (who: number) => string): (packet: Packet) => boolean {
    switch (incident.kind) {
      case 'loss':
        return () => this.#random.chance(incident.chance)
      case 'partition': {
        const side = new Set(incident.side.map(keyOf))
        return ({ from, to }) => side.has(from) !== side.has(to)
      }
      case 'cut': {
        const [sender, receiver] = [keyOf(incident.from), keyOf(incident.to)]
        return ({ from, to }) => from === sender && to === receiver
      }
      case 'lose': {
        const key = keyOf(incident.to)
        return ({ to, is }) => to === key && is === incident.step
      }
      case 'deafen':
      case 'mute': {
        const key = keyOf(incident.who)
        return ({ from, to }) => (incident.kind === 'mute' ? from : to) === key
      }
      case 'path': {
        const key = keyOf(incident.who)
        return ({ from, to, isMulticast }) => isMulticast && (incident.isDeaf ? to : from) === key
      }
    }
  }
}

type Loss = 'loss' | 'partition' | 'cut' | 'lose' | 'deafen' | 'mute' | 'path'

const isDead = ({ isClosed, pausedUntilMs }: Member): boolean => isClosed || pausedUntilMs === Number.POSITIVE_INFINITY
const isLiving = (member: Member): boolean => !isDead(member) && !member.isLeaving

const most = (late: ReadonlyMap<Member, number>, early: ReadonlyMap<Member, number>): number =>
  Math.max(0, ...[...late].map(([member, count]) => count - (early.get(member) ?? 0)))

/** Whether a member closed for no good reason, or could not leave. */
function closingFaults([key, member]: [string, Member]): string[] {
  if (member.isLeaving && !isDead(member)) return [`${key} cannot leave`]
  const closed = member.record.find(({ event }) => event.type === 'closed')?.event
  if (closed?.type !== 'closed') return []
  const code = closed.error?.code
  return code === NAME || (member.isLeaving && (code ?? LEAVE_TIMEOUT) === LEAVE_TIMEOUT)
    ? []
    : [`${key} closed: ${code}`]
}
