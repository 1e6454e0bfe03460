import { FIFO, orderOfClass, TOTAL } from '../wire/order.js'
import type { AgreedView } from '../wire/view-codec.js'

/** In a message class, in place of an order: neither the member nor the message states one. It is never sent. */
export const UNSTATED_ORDER = 0x80

/**
 * Chooses the order of the messages that state none. It is total if any member has the option `state`, because those
 * members must apply the messages of all senders in one sequence.
 *
 * The choice is made when a message is submitted, since a member with a state can join while the message waits. And it
 * never returns to FIFO, since such a message could overtake an earlier one of its sender.
 */
export class DefaultOrder {
  #order = FIFO
  #view: AgreedView | null = null

  /** The class with which a message is sent in that view. */
  resolve(messageClass: number, view: AgreedView | null): number {
    if (orderOfClass(messageClass) !== UNSTATED_ORDER) return messageClass
    if (view !== this.#view) {
      this.#view = view
      if (view?.members.some(({ state }) => state !== 'none')) this.#order = TOTAL
    }
    return messageClass - UNSTATED_ORDER + this.#order
  }
}
