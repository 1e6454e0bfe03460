import { type Checker, liveness } from './checker.js'
import { counted, type Life, type SentMessage, shown, type TracedProcess } from './life.js'

/**
 * A member that stays, or leaves gracefully, delivers its own messages, except those for which it got an error. It may
 * lack the messages that it sent last before it was excluded, crashed or gave up its lineage. It may also lack those
 * that it sent after that, before it had the group's state again.
 */
export const selfDelivery: Checker = liveness('self-delivery', ({ processes }, report) => {
  for (const process of processes) {
    const incarnations = new Set(process.lives.map(({ incarnation }) => incarnation))
    const deliveries = process.lives.flatMap(life => life.deliveries)
    const keys = deliveries.filter(({ incarnation }) => incarnations.has(incarnation)).map(({ key }) => key)
    const own = counted([...keys, ...process.lives.flatMap(life => life.ownReplayed)], key => key)
    for (const life of process.lives) {
      for (const send of life.sends) {
        if (!isOwed(process, life, send)) continue
        const times = own.get(send.key) ?? 0
        if (times > 0) own.set(send.key, times - 1)
        else report(process.id, `sent ${shown(send.key)}, but never delivered it`)
      }
    }
  }
})

function isOwed(
  process: TracedProcess,
  { fate, stays, hasReplayed }: Life,
  { refused, packedIn, line, hasId, isOutside, sentView }: SentMessage,
): boolean {
  if (refused || (fate !== 'live' && fate !== 'left')) return false
  // `leave` does not wait for a replay, which precedes the first view.
  if (fate === 'left' && stays.length === 0 && hasReplayed) return false
  // The application gets no message that the group's state contains, and its next view is the one with the state.
  const next = stays.find(stay => stay.line > line)
  if (isOutside && sentView !== undefined && sentView < (next?.id ?? Number.POSITIVE_INFINITY)) return false
  if (packedIn !== undefined) return packedIn.end !== 'broken'
  if (isOutside && (fate === 'left' || !hasId)) return false
  // The loss of a message without an id is not reported. A message with an id and no answer is still waiting.
  return line > process.brokenAt || (hasId && sentView === undefined)
}
