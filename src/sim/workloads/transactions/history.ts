import type { Outcome } from '../../../protocol/commit/decision.js'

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
  /** At the end of the run, something is unfinished. */
  | { readonly type: 'stuck'; readonly text: string }
  | { readonly type: 'note' | 'error'; readonly text: string }

export type Event = TransactionsObservation & { readonly host: string; readonly atMs: number }
