import type { Order } from '../../base/types.js'
import { type Life, type SentMessage, type Stay, selfOf, senderOf, type TracedProcess } from './life.js'
import type { Placements } from './placement.js'

/**
 * Which life of a process packed each message, and in which view. The command does not show it: a message can wait, and
 * be packed only after its process was excluded and has rejoined. But the lives pack messages in the order of the
 * commands, a delivery names the sender's incarnation, and `sent` has the id of the view.
 */

/** Shares the sends of each process among its lives, and finds the view in which each was packed. */
export function attribute(processes: readonly TracedProcess[], placements: Placements): void {
  for (const { lives, sends } of processes) {
    let now = 0
    for (const send of sends) {
      const placement = placements.get(send)
      let life = placement?.life
      if (life === undefined) {
        // A life packs nothing that was sent after its end.
        now = Math.max(
          now,
          lives.findIndex(({ endLine }) => send.line < endLine),
        )
        life = lives.slice(now).find(({ stays }) => stays.some(stay => isNamed(stay, send))) ?? lives[now]
      }
      now = Math.max(now, life.ordinal)
      life.sends.push(send)
      send.packedIn = placement?.stay ?? named(life, send)
    }
  }
}

/** A command without an order has its group's default, which the trace shows only in the deliveries. */
export function revealOrders(unordered: ReadonlyMap<SentMessage, TracedProcess>, lives: readonly Life[]): void {
  if (unordered.size === 0) return
  const processOf = new Map(lives.map(life => [selfOf(life), life.process]))
  const orders = new Map<TracedProcess | undefined, Map<string, Order>>()
  for (const delivery of lives.flatMap(life => life.deliveries)) {
    const sender = processOf.get(senderOf(delivery))
    const known = orders.get(sender) ?? new Map<string, Order>()
    orders.set(sender, known.set(delivery.key, delivery.order))
  }
  for (const [send, process] of unordered) send.order = orders.get(process)?.get(send.key) ?? send.order
}

/** The view with the id that `sent` has, unless this life was in two views with that id. */
function named(life: Life, send: SentMessage): Stay | undefined {
  const stays = life.stays.filter(stay => isNamed(stay, send))
  return stays.length === 1 ? stays[0] : undefined
}

const isNamed = ({ id, lineage }: Stay, { sentView, sentLineage }: SentMessage): boolean =>
  id === sentView && (sentLineage === undefined || lineage === sentLineage)
