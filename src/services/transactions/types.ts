import type { Abort, AbortReason, Protocol } from '../../commit/decision.js'
import { type ErrorCode, TuttiError } from '../../errors.js'

/** A transaction as a participant's handlers see it. */
export interface Transaction {
  /** Unique, and the same at all participants. */
  readonly id: string
  /** Identifies this participant across restarts: the names of the group, the transactions and the member. */
  readonly scope: string
  /** Aborts when `prepare` should end: the transaction has aborted, or `prepareMsMax` has passed. */
  readonly signal: AbortSignal
}

/** A resource that takes part in transactions. `commit` and `abort` are repeated, and must be idempotent. */
export interface Participant<Part = unknown> {
  /** Holds the part so that `commit` cannot fail, even after a crash. Returning votes yes, and throwing votes no. */
  prepare(part: Part, tx: Transaction): unknown
  commit(tx: Transaction): unknown
  /** Also called for a transaction that this member never prepared. */
  abort(tx: Transaction): unknown
  /** Called once before the other handlers. Returns the ids of the transactions that the resource holds. */
  recover?(scope: string): Iterable<string> | Promise<Iterable<string>>
}

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined
}

export interface TransactionsOptions extends WaitOptions {
  /** For the transactions that this member calls. Default: 'group'. */
  readonly protocol?: Protocol | undefined
  /** If this member's `prepare` takes longer, it votes no. Default: 30,000. */
  readonly prepareMsMax?: number | undefined
}

/** `index` and `token` are those of the deciding message, which concurrent transactions can share. */
export interface Committed {
  readonly id: string
  readonly index: number
  readonly token: bigint
}

/** A transaction has aborted (ERR_TUTTI_TRANSACTION), or its outcome is unknown here (ERR_TUTTI_FATE_UNKNOWN). */
export class TransactionError extends TuttiError {
  readonly id: string
  readonly reason: AbortReason | undefined
  /** Name of the member that refused, left or cancelled. */
  readonly by: string | undefined

  /** @internal */
  constructor(code: ErrorCode, id: string, problem: string, abort?: Abort, cause?: unknown) {
    super(code, `transaction ${id} ${problem}`, cause === undefined ? undefined : { cause })
    this.id = id
    this.reason = abort?.[0]
    this.by = abort?.[1]
    if (this.reason === 'cancelled') this.name = 'AbortError'
  }
}
