import { type ErrorCode, TuttiError } from '../../base/errors.js'
import type { AbortReason, Outcome, Protocol } from '../../protocol/commit/decision.js'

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
  /** Participants of one member that name the same resource share one order of handlers. Read after `recover`. */
  readonly resource?: string | undefined
  /**
   * Holds the part so that `commit` cannot fail, even after a crash. Throwing or returning `false` votes no, and any
   * other result votes yes. It starts after `commit` has succeeded for every transaction that was decided before this
   * one began.
   */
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

export interface TransactionOptions extends WaitOptions {
  /**
   * Up to 128 printable ASCII characters. A transaction with a given id runs only once: a repeated call gets the
   * outcome of the first.
   */
  readonly id?: string | undefined
}

export interface TransactionsOptions extends WaitOptions {
  /** The protocol of the transactions that this member starts. Default: 'group'. */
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

/**
 * A transaction has aborted (ERR_TUTTI_TRANSACTION), its outcome is unknown here (ERR_TUTTI_FATE_UNKNOWN), or a
 * participant cannot carry it out (ERR_TUTTI_HEURISTIC).
 */
export class TransactionError extends TuttiError {
  readonly id: string
  readonly reason: AbortReason | undefined
  /** Name of the member that refused, left or cancelled, or that cannot carry out the outcome. */
  readonly by: string | undefined

  /** @internal */
  constructor(code: ErrorCode, id: string, problem: string, blame?: Blame, cause?: unknown) {
    super(code, `transaction ${id} ${problem}`, cause === undefined ? undefined : { cause })
    this.id = id
    this.reason = blame?.reason
    this.by = blame?.by
    if (this.reason === 'cancelled') this.name = 'AbortError'
  }
}

interface Blame {
  readonly by: string
  readonly reason?: AbortReason
}

/** Thrown by `commit` or `abort` if the resource has ended the part the other way, so that retrying cannot help. */
export class HeuristicError extends TuttiError {
  constructor(message: string, options?: { cause?: unknown }) {
    super('ERR_TUTTI_HEURISTIC', message, options)
  }
}

export function heuristicOutcome(id: string, outcome: Outcome, by: string, detail: string): TransactionError {
  const remedy = 'Repair the data, then call dismiss() or run `tutti state --dismiss`'
  const problem = `has a heuristic outcome: it ${outcome}, but not at ${by} (${detail}). ${remedy}`
  return new TransactionError('ERR_TUTTI_HEURISTIC', id, problem, { by })
}
