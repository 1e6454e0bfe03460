import type { Endpoint, Member } from '../types.js'
import type { Journal } from './journal.js'
import type { CheckedOptions } from './options.js'

/** What a service can know of its member, and ask of it. */
export interface MemberContext {
  readonly options: CheckedOptions
  /** Undefined: this member keeps no log. */
  readonly journal: Journal | undefined
  /** This member as the last installed view has it. */
  self(): Member
  /** Tag of the engine's view, which can be ahead of the installed one; undefined while the member has none. */
  viewTag(): number | undefined
  /** Index of the last message in total order that this member has delivered. */
  deliveredIndex(): number
  /** Resolves when everything that this member has delivered is on the disks of a quorum. */
  whenDurable(): Promise<void>
  /** Never fires after the member has closed. */
  after(ms: number, fire: () => void): void
  nextTurn(): Promise<void>
  /** Calls `refused` if the host answers that no process uses the port. */
  probe(endpoint: Endpoint, refused: () => void): void
  /** A member that had to wait for its vote may be ready for it. */
  reviewVotes(): void
  /** A call may have to wait, so the service's `pending` should be polled. */
  watchWaits(): void
  /** Code of the application threw. */
  listenerFailed(error: unknown): void
  warn(code: string, text: string): void
}
