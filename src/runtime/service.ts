import type { Message } from '../delivery.js'
import type { TuttiError } from '../errors.js'
import type { ViewEvent } from '../types.js'
import type { Pending } from './wait-monitor.js'

/** A protocol on a reserved channel. It receives views and the channel's messages in their order of delivery. */
export interface Service {
  onView(event: ViewEvent): void
  onMessage(message: Message<'message'>): void
  onTold(message: Message<'told'>): void
  /** The call that waits for this service, or null. */
  readonly pending: Pending | null
  /** The member was excluded, or its lineage ended. The first view of the next life may have come just before. */
  abandon(): void
  /** The member has left. */
  close(error: TuttiError): void
}
