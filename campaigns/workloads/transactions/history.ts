import type { Outcome } from '../../../src/protocol/commit/decision.js'

/** `call` numbers the calls of a run. The caller learns a transaction's `id` only with its result. */
export type TransactionsObservation =
  | { readonly type: 'call'; readonly call: number; readonly participants: readonly string[] }
  | {
      readonly type: 'return'
      readonly call: number
      readonly id?: string
      readonly result: Outcome | 'not begun' | 'unknown'
    }
  /** The resource holds the part. */
  | { readonly type: 'held'; readonly call: number; readonly id: string }
  /** `prepare` has resolved, or the resource has carried out the outcome. */
  | { readonly type: 'yes' | Outcome; readonly id: string }
  /** The member reports that the group has lost the outcome, or has no record of the transaction. */
  | { readonly type: 'lost'; readonly id: string }
  /** The host's process has opened the transactions, has ended, or has warned of a possible loss. */
  | { readonly type: 'open' | 'stop' | 'possible loss' }
  /** At the end of the run, something is unfinished. */
  | { readonly type: 'stuck'; readonly text: string }
  | { readonly type: 'note' | 'error'; readonly text: string }

export type Event = TransactionsObservation & { readonly host: string; readonly atMs: number }
