// Schedule C19 is described in docs/internals/schedules.md.

import { type Checker, liveness } from './checker.js'
import type { History } from './history.js'
import {
  counted,
  type Life,
  type SentMessage,
  type Stay,
  selfOf,
  senderOf,
  shown,
  type Told,
  type TracedProcess,
} from './life.js'

/**
 * Every member that continues from a view has delivered, in that view:
 *
 * - all messages of each sender that continued too, or left gracefully;
 * - of a sender that was excluded or gave up its lineage, the messages that `sent` confirmed and no error reported as
 *   lost, except causal messages that may depend on one that no continuing member has.
 *
 * After the network has healed, the same holds for the last view of the trace. A member with only one life has also got
 * all messages that others told it, except those reported as lost.
 */
export const termination: Checker = liveness('termination', (history, report) => {
  const packed = packedByView(history)
  for (const receiver of history.lives) {
    const delivered = counted(receiver.deliveries, item => `${senderOf(item)}\0${item.key}`)
    const received = new Set(receiver.deliveries.map(({ send }) => send))
    const told = counted(receiver.told, item => `${tellerOf(item, history)}\0${item.key}`)
    const missing = new Map<TracedProcess, string[]>()
    for (const stay of receiver.stays) {
      for (const { sender, end, keys, resting } of packed.get(stay.view) ?? []) {
        if (!isOwed(stay, end)) continue
        add(missing, sender.process, absent(keys, selfOf(sender), delivered))
        if (resting.length === 0 || isGroundless(stay, sender, history, received)) continue
        add(missing, sender.process, absent(resting, selfOf(sender), delivered))
      }
    }
    if (receiver.fate === 'live' && isOnlyLife(receiver, history)) {
      for (const sender of history.processes) {
        if (isThere(sender)) add(missing, sender, absent(sentTo(receiver, sender), sender.id, told))
      }
    }
    for (const [sender, keys] of missing) {
      report(
        receiver,
        `lacks ${keys.length === 1 ? '1 message' : `${keys.length} messages`} of ${sender.name}, first ${shown(keys[0])}`,
      )
    }
  }
})

interface Packed {
  readonly sender: Life
  readonly end: Stay['end']
  readonly keys: string[]
  /** Causal messages of a sender that did not continue: they may depend on messages that no other member has. */
  readonly resting: string[]
}

/** By view, the messages that each member packed in it. The self-delivery checker covers messages that never were. */
function packedByView({ lives }: History): Map<string, Packed[]> {
  const packed = new Map<string, Packed[]>()
  for (const sender of lives) {
    const stays = new Map<Stay, Packed>()
    for (const send of sender.sends) {
      const { packedIn, refused, key, order } = send
      if (packedIn === undefined || refused || (packedIn.end === 'broken' && !isConfirmed(send, packedIn, sender)))
        continue
      const item = stays.getOrInsertComputed(packedIn, () => ({ sender, end: packedIn.end, keys: [], resting: [] }))
      if (order === 'causal' && packedIn.end === 'broken') item.resting.push(key)
      else item.keys.push(key)
    }
    for (const [{ view }, item] of stays) {
      const list = packed.get(view)
      if (list === undefined) packed.set(view, [item])
      else list.push(item)
    }
  }
  return packed
}

/** A member that lives on after its view was broken has reported by then which confirmed messages are lost (C19). */
function isConfirmed(
  { sentView }: SentMessage,
  { ordinal, isCutShort, isMisled }: Stay,
  { fate, stays }: Life,
): boolean {
  return sentView !== undefined && !isCutShort && !isMisled && (fate === 'excluded' || ordinal < stays.length - 1)
}

/**
 * Whether a receiver must have the messages of a sender whose stay in the same view ended as given. If the sender
 * continued and the receiver did not, the receiver may be cut off: the membership-precision checker covers that.
 */
function isOwed({ end }: Stay, sendersEnd: Stay['end']): boolean {
  if (end === 'survived') return sendersEnd !== 'open'
  return end === 'open' && (sendersEnd === 'open' || sendersEnd === 'left')
}

/**
 * Whether a receiver may have had to drop causal messages of a sender that did not continue: another member that did
 * not continue either has lost causal messages of this view, and the sender may have delivered them before it sent its
 * own.
 */
function isGroundless(
  { view, members }: Stay,
  sender: Life,
  { byIncarnation }: History,
  received: ReadonlySet<SentMessage | undefined>,
): boolean {
  return members.some(({ incarnation }) => {
    const other = byIncarnation.get(incarnation)
    if (other === undefined) return true
    const there = other.stays.find(stay => stay.view === view)
    if (other === sender || (there !== undefined && there.end !== 'broken')) return false
    return other.sends.some(send => {
      const isHere = send.packedIn === undefined || send.packedIn.view === view
      return send.order === 'causal' && isHere && !received.has(send)
    })
  })
}

/** Whether the process has had time to report which told messages are lost, through all its lives. */
function isThere({ lives }: TracedProcess): boolean {
  const fate = lives.at(-1)?.fate
  return fate === 'live' || fate === 'left'
}

/**
 * The others may have seen the process before, when the group excluded it while it was joining. The application did not
 * get what they told it then.
 */
const isOnlyLife = ({ process }: Life, { livesOf }: History): boolean => livesOf.get(process.name) === 1

const sentTo = (receiver: Life, sender: TracedProcess): string[] =>
  sender.tells.filter(tell => tell.to === receiver.process.name && !tell.refused).map(tell => tell.key)

const tellerOf = (item: Told, { byIncarnation }: History): string =>
  byIncarnation.get(item.incarnation)?.process.id ?? senderOf(item)

/** @param sender  the prefix of its keys in `delivered` */
function absent(keys: readonly string[], sender: string, delivered: Map<string, number>): string[] {
  return keys.filter(key => {
    const id = `${sender}\0${key}`
    const times = delivered.get(id) ?? 0
    if (times > 0) delivered.set(id, times - 1)
    return times === 0
  })
}

function add(missing: Map<TracedProcess, string[]>, sender: TracedProcess, keys: readonly string[]): void {
  if (keys.length === 0) return
  const list = missing.get(sender)
  if (list === undefined) missing.set(sender, [...keys])
  else list.push(...keys)
}
