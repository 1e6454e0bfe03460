import type { ReplicaSnapshot } from '../log/checkpoint-state.js'
import type { ChangeOrigin } from '../services/replica-options.js'
import type { Member } from '../types.js'

/** How a replica reaches the others of its name. `search` is a number that all messages of one search have. */
export interface ReplicaLink {
  /** Asks every member whether it has the state. */
  search(search: number): void
  /** Asks one member for the state. */
  fetch(from: Member, search: number): void
  /** Tells a member that this one has closed its copy. */
  refuse(to: Member, search: number): void
  /** Calls `snapshot`, and sends the result to a member. @param index  of the last change in it */
  give(to: Member, search: number, snapshot: () => Iterable<Uint8Array>, index: number): void
  /** Sends a change to all. Resolves when every member has it, and this one has applied it or keeps it. */
  change(change: Uint8Array, safe: boolean): Promise<unknown>
  /** Resolves when this member's log has all messages up to an index; with null if it keeps none. */
  log(upTo: number): Promise<ReplicaLog | null>
  /** Number of cuts in that log. */
  cuts(): number
  /** Whether the group keeps logs and a member does not. Default: this member. */
  lacksLog(member?: Member): boolean
  /** The replica waits for a member with a log. */
  waits(): void
  closed(): void
  /** Code of the application has thrown an error. */
  failed(error: unknown): void
}

/** The part of a log that belongs to one replicated state. */
export interface ReplicaLog {
  /** The state in the last checkpoint, or undefined. */
  readonly saved: ReplicaSnapshot | undefined
  readonly changes: AsyncIterable<LoggedChange>
}

/** A change as bytes, with the message that carried it. */
export interface LoggedChange {
  readonly bytes: Uint8Array
  readonly origin: ChangeOrigin
}
