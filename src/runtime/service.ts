import type { Delivery, Message } from '../base/delivery.js'
import type { TuttiError } from '../base/errors.js'
import type { ViewEvent } from '../base/types.js'
import type { Pending } from './wait-monitor.js'

/** A protocol on a reserved channel. It receives views and the channel's messages in their order of delivery. */
export interface Service {
  onView?(event: ViewEvent): void
  /**
   * A multicast. Without this method, it counts as malformed.
   * @param check  see `ServiceChannel`; 0: none
   */
  onMessage?(message: Message<'message'>, check: number): void
  /**
   * A direct message. It travels in a stream of its own, so it can overtake a view or a multicast that its sender has
   * already delivered. The service must then keep it until this member has caught up: see `EarlyMessages`.
   */
  onTold(message: Message<'told'>, check: number): void
  /** Whether the next of these messages must return to `EventGate`, which has closed since they passed it. */
  defers?(delivery: Delivery): boolean
  /** `join` has resolved, and the application has had a turn to add its listeners. */
  onJoined?(): void
  /** The call that waits for this service, or null. */
  readonly pending?: Pending | null
  /**
   * The member's stint has ended. This comes after its last message, and before the first view of the next one.
   * @param isStale  the group may have confirmed something that this member has not delivered
   */
  abandon?(isStale: boolean): void
  /** The member wants to leave, and does so when each service has called `done`. */
  leave?(done: () => void): void
  /** The member has left. */
  close?(error: TuttiError): void
}
