import type { DeliveredEvent, Delivery, StateEvent } from '../base/delivery.js'
import type { TuttiError } from '../base/errors.js'
import type { Member } from '../base/types.js'

/** How a joiner receives what the group had before it: the application's state, or the message log. */
export interface Transfer {
  /** The member that is sending the state or log to this one, or undefined. */
  readonly provider: Member | undefined
  /** Bytes that have arrived. */
  readonly receivedBytes: number
  /** The events that the transfer keeps for the application, possibly mixed with other entries. */
  readonly held: readonly unknown[]
  /** A view follows in which members transfer the state or the log. */
  onStateEvent(event: StateEvent): void
  /**
   * Takes the events that the application must not receive yet. Returns false if `batch`, or what the transfer has left
   * in it, goes to the application now.
   */
  hold(batch: DeliveredEvent[]): boolean
  /** Takes a message of the transfer. Returns false for other messages. */
  onDelivery(delivery: Delivery): boolean
  /** Whether this member is still sending to a joiner. */
  readonly isGiving: boolean
  /** Ends all transfers, because this member has lost its view. */
  abandon(): void
  /** This member has left. Calls `done` when the application has, or will not get, the events that were kept for it. */
  end(done: () => void): void
}

/** Learns how a transfer ends. */
export interface TransferListener {
  /** This member has the group's state, or its log on disk. */
  onRestored(): void
  /**
   * A snapshot has replaced a `state` with changes that the group may lack.
   * @param hasMerged  the application has got the event `merged` before
   */
  onOverwritten(hasMerged: boolean): void
  /** This member cannot get the state or the log, and leaves. */
  onError(error: TuttiError): void
  /**
   * The group has lost messages that the application has received. Returns whether a listener has emptied its state.
   */
  onReset(): boolean
  /** A checkpoint has replaced messages that the application lacks. That matters only if it reads messages. */
  onGap(error: TuttiError): void
}
