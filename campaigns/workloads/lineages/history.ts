import type { ProcessObservation, Recorded, WorkloadHistory } from '../../cluster/history.js'

/** Where a write goes: into a map, or by a safe message into the application's `state`. */
export type Store = 'map' | 'state'

export type LineageObservation =
  | ProcessObservation
  /** Writes are numbered across both stores. */
  | { readonly type: 'confirmed'; readonly store: Store; readonly write: number }
  /** A snapshot or a merge has replaced the process's copy with one that lacks these writes. */
  | { readonly type: 'dropped'; readonly writes: readonly number[] }
  /** What a process has after all faults have ended. */
  | { readonly type: 'final'; readonly writes: readonly number[] }
  | { readonly type: 'grant' | 'release'; readonly token: bigint }

export type LineageRecord<Type extends LineageObservation['type'] = LineageObservation['type']> = Recorded<
  LineageObservation,
  Type
>

export type LineageHistory = WorkloadHistory<LineageObservation>
