import type { ProcessObservation, Recorded, WorkloadHistory } from '../../cluster/history.js'

/** `reply` has a result, but no id. */
export type SendKind = 'reply' | 'id'

export interface LedgerCall {
  readonly kind: SendKind
  /** Names the change in the ledger. Only changes of the kind `id` are repeated. */
  readonly id: string
  /** Rises after each fault that the state need not survive. */
  readonly era: number
}

export type MachinesObservation =
  | ProcessObservation
  | { readonly type: 'discarded'; readonly hasLog: boolean }
  | ({ readonly type: 'call' } & LedgerCall)
  | ({ readonly type: 'return'; readonly result: number | undefined } & LedgerCall)
  | ({ readonly type: 'reject'; readonly code: string; readonly isLeaving: boolean } & LedgerCall)
  /** The ids in a member's ledger while the group is calm. */
  | { readonly type: 'calm'; readonly ids: readonly string[]; readonly era: number }

export type MachinesRecord<Type extends MachinesObservation['type'] = MachinesObservation['type']> = Recorded<
  MachinesObservation,
  Type
>

export interface MachinesHistory {
  readonly history: WorkloadHistory<MachinesObservation>
  /** The eras in which every copy may have been lost. */
  readonly lossyEras: ReadonlySet<number>
  /** Whether `resultsMax` is so low that results are forgotten. */
  readonly forgets: boolean
}
