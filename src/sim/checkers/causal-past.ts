import type { History } from './history.js'
import { type Life, type Stay, selfOf, senderOf, sentOnce, type TracedDelivery } from './life.js'

/** A causal message that comes before another. */
export interface Predecessor {
  readonly id: string
  readonly key: string
  /** Name of its sender. */
  readonly from: string
  /** Whether both messages have the same sender. If not, the sender of the later one had delivered this one. */
  readonly isOwn: boolean
}

/**
 * For each view and message, the causal messages that its sender had sent or delivered in that view since its previous
 * one.
 */
export type CausalPasts = ReadonlyMap<string, ReadonlyMap<string, readonly Predecessor[]>>

/** Identifies a message at every receiver. */
export const idOf = (item: Pick<TracedDelivery, 'name' | 'incarnation' | 'key'>): string =>
  `${senderOf(item)}\0${item.key}`

/**
 * Lamport's happened-before relation among the causal messages of each view, as far as the traces show it.
 *
 * Only the last step is kept: a message's predecessors include the sender's previous message, and that one has its own
 * predecessors. A member that delivers every message after its predecessors therefore delivers the whole past in order,
 * and the relation takes no more memory than the trace. Messages of earlier views need no check, because view synchrony
 * covers them. Data that was sent twice is left out, because it does not identify a message.
 */
export function causalPasts(history: History): CausalPasts {
  const pasts = new Map<string, Map<string, Predecessor[]>>()
  const delivered = deliveredIn(history)
  const single = new Map(history.processes.map(process => [process, sentOnce(process)]))
  const isSingle = (item: TracedDelivery): boolean => {
    const sender = history.bySender.get(senderOf(item))
    return sender !== undefined && single.get(sender.process)!.has(item.key)
  }
  for (const sender of history.lives) {
    const sends = sender.sends.filter(
      ({ order, key, refused }) => order === 'causal' && !refused && single.get(sender.process)!.has(key),
    )
    for (const stay of sender.stays) {
      const here = sends.filter(({ key, packedIn }) =>
        packedIn === undefined ? delivered.get(stay.view)?.has(own(sender, key).id) : packedIn.view === stay.view,
      )
      const heard = stay.deliveries.filter(
        item => item.order === 'causal' && item.incarnation !== sender.incarnation && isSingle(item),
      )
      const past = pasts.getOrInsertComputed(stay.view, () => new Map<string, Predecessor[]>())
      let at = 0
      let before: Predecessor | undefined
      for (const { key, line } of here) {
        const last = at
        while (at < heard.length && heard[at].line < line) at++
        const item = own(sender, key)
        const others = heard.slice(last, at).map(heardOf)
        past.set(item.id, before === undefined ? others : [before, ...others])
        before = item
      }
    }
  }
  return pasts
}

function own(sender: Life, key: string): Predecessor {
  return { id: `${selfOf(sender)}\0${key}`, key, from: sender.process.name, isOwn: true }
}

const heardOf = (item: TracedDelivery): Predecessor => ({
  id: idOf(item),
  key: item.key,
  from: item.name,
  isOwn: false,
})

/** For each view, the messages that any member delivered in it. A sender can crash before it delivers its own. */
function deliveredIn({ lives }: History): Map<string, Set<string>> {
  const delivered = new Map<string, Set<string>>()
  for (const stay of lives.flatMap(life => life.stays)) {
    const ids = delivered.getOrInsertComputed(stay.view, () => new Set<string>())
    for (const item of causalOf(stay)) ids.add(idOf(item))
  }
  return delivered
}

export const causalOf = ({ deliveries }: Stay): TracedDelivery[] => deliveries.filter(({ order }) => order === 'causal')
