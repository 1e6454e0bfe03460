import type { Delivery } from '../../base/delivery.js'
import type { Outbox } from '../contract/outbox.js'

/** Channels whose tags end in the same bits share a slot. They then get more deliveries, with fewer messages each. */
const SLOTS = 256

/**
 * The deliveries at the end of the outbox that can take further messages: the last of each channel in a stretch of one
 * sender and order. A sender that alternates between channels thus causes one delivery for each channel, not one for
 * each message.
 *
 *     messages     a1 b1 a2 b2 a3
 *     deliveries   [a1 a2 a3] [b1 b2]
 *
 * The application cannot tell, because each channel has a queue of its own. In total order it could: the messages of a
 * delivery have consecutive indices. There a stretch is one delivery.
 */
export class OpenDeliveries {
  readonly #outbox: Outbox
  #last: Delivery | null = null
  /** Position in the outbox at which the stretch begins. */
  #from = 0
  /** By slot: the position of its last delivery. Stale entries are out of range, or point to another channel. */
  readonly #positions = new Int32Array(SLOTS)

  constructor(outbox: Outbox) {
    this.#outbox = outbox
  }

  /** The last delivery of that channel, if it is still open. */
  of(channel: number): Delivery | null {
    const last = this.#openLast()
    if (last === null || last.channel === channel) return last
    const { deliveries } = this.#outbox
    const position = this.#positions[channel & (SLOTS - 1)]
    if (position < this.#from || position >= deliveries.length) return null
    const delivery = deliveries[position] as Delivery
    return delivery.channel === channel ? delivery : null
  }

  /** Appends a delivery to the outbox. */
  push(delivery: Delivery): void {
    const { deliveries } = this.#outbox
    const { rank, order, safe, channel } = delivery
    const last = this.#openLast()
    const isAlike = last !== null && last.rank === rank && last.order === order && last.safe === safe
    if (!isAlike || order === 'total') this.#from = deliveries.length
    this.#positions[channel & (SLOTS - 1)] = deliveries.length
    deliveries.push(delivery)
    this.#last = delivery
  }

  /** The next message begins a new delivery. */
  close(): void {
    this.#last = null
  }

  /** The last delivery, or null if it has left the outbox, has been logged, or is followed by another event. */
  #openLast(): Delivery | null {
    const { deliveries, logged } = this.#outbox
    return deliveries.length > logged && deliveries[deliveries.length - 1] === this.#last ? this.#last : null
  }
}
