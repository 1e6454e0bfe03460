import { Delivery } from '../delivery.js'

/**
 * The deliveries among `events` from `from` on, in order.
 * @param isKnown  the search begins after the last delivery for which it holds
 */
export function unreadAmong(
  events: readonly unknown[],
  from: number,
  isLeftOut: (delivery: Delivery) => boolean,
  isKnown?: (delivery: Delivery) => boolean,
): Delivery[] {
  const unread: Delivery[] = []
  for (let i = events.length - 1; i >= from; i--) {
    const event = events[i]
    if (!(event instanceof Delivery)) continue
    if (isKnown?.(event)) break
    if (!isLeftOut(event)) unread.push(event)
  }
  return unread.reverse()
}
