import { type DeliveredEvent, isView } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import { viewEvent } from '../../protocol/view/published.js'
import { type EventBuffer, isDelivery } from './buffer.js'

/**
 * Chooses the view with which the application's sequence begins. While `join` waits, a member can pass through several
 * views, and even be excluded. Most of that does not concern the application.
 */
export class FirstView {
  readonly #buffer: EventBuffer
  /** This member founded the group before `join` resolved. */
  #isFounder = false

  constructor(buffer: EventBuffer) {
    this.#buffer = buffer
  }

  /** Adds an event that comes while `join` waits. After an exclusion, the sequence begins with the next incarnation. */
  add(event: DeliveredEvent): void {
    if (event.type === 'excluded') return this.#buffer.drop()
    if (event.type === 'view') {
      this.#isFounder ||= event.change.isFounder
      if (!this.#hasMessagesUpTo(event)) this.#buffer.drop(earlier => isView(earlier) || isDelivery(earlier))
    }
    this.#buffer.add(event)
  }

  /** Forgets all that has come so far. */
  restart(): void {
    this.#buffer.drop()
    this.#isFounder = false
  }

  /** `join` resolves. */
  settle(): void {
    const events = this.#buffer.slice()
    // With a log, the first view comes after its messages, and is complete.
    const at = events.findIndex(({ type }) => type === 'view' || type === 'source')
    const first = events[at]
    if (first?.type === 'view') this.#buffer.rewrite(events.with(at, asFirstView(first, this.#isFounder)))
  }

  /**
   * Whether messages have come that lead up to that view. A joiner that has lost its group and enters it again lacks
   * the messages in between, so the earlier ones are of no use.
   */
  #hasMessagesUpTo({ view, change }: ViewEvent): boolean {
    const earlier = this.#buffer.slice()
    const isReturning = earlier.some(event => isView(event) && event.view.lineage === view.lineage)
    return !(isReturning && change.stayed.length === 0) && earlier.some(isDelivery)
  }
}

/** @internal The view as the first one that the application gets: all of its members have joined. */
export const asFirstView = ({ view, agreed }: ViewEvent, isFounder: boolean): ViewEvent =>
  viewEvent(view, { joined: view.members, left: [], departures: [], stayed: [], promoted: [], isFounder }, agreed, [])
