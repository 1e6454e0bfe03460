import type { WatchCause } from '../../recipes/map.js'
import type { Recorded, WorkloadHistory } from '../cluster/history.js'
import { traceLine } from '../workload.js'

/** The key that all members increment. Every other value is the number of the call that wrote it. */
export const COUNTER = 'counter'
/** Only one process writes a key with this prefix, and nobody deletes it. */
export const PRIVATE = 'private/'

export type MapContents = Readonly<Record<string, number>>

export interface EntriesCall {
  readonly op: 'set' | 'increment' | 'delete-if' | 'sync' | 'other'
  readonly key?: string
  readonly ttl?: number
  readonly ephemeral?: boolean
  /** The value that a conditional delete may remove. */
  readonly expected?: number
}

export type EntriesObservation =
  | { readonly type: 'start'; readonly host: string; readonly lacksEntries: boolean }
  | { readonly type: 'stop' | 'note'; readonly text: string }
  | { readonly type: 'error'; readonly message: string }
  /** `join` has rejected with ERR_TUTTI_VERSION. */
  | { readonly type: 'refused'; readonly lacksEntries: boolean; readonly hasLog: boolean }
  /** `members` are incarnations. `copy` is the map at that view, if it is certain to be current. */
  | {
      readonly type: 'view'
      readonly self: string
      readonly members: readonly string[]
      readonly copy?: MapContents | undefined
    }
  | ({ readonly type: 'call'; readonly call: number } & EntriesCall)
  | {
      readonly type: 'return'
      readonly call: number
      readonly result?: unknown
      readonly copy?: MapContents | undefined
    }
  | { readonly type: 'reject'; readonly call: number; readonly code: string; readonly message: string }
  | {
      readonly type: 'event'
      readonly key: string
      readonly value: number | undefined
      readonly previous: number | undefined
      readonly cause: WatchCause
    }
  /**
   * The group is calm. All members record this at the same time. `isMixed` says whether one of them runs a release
   * without ephemeral entries.
   */
  | { readonly type: 'calm'; readonly copy: MapContents; readonly isMixed: boolean }

export type EntriesRecord<Type extends EntriesObservation['type'] = EntriesObservation['type']> = Recorded<
  EntriesObservation,
  Type
>

export type EntriesHistory = WorkloadHistory<EntriesObservation>

export const linesOf = (history: EntriesHistory): string[] =>
  history.entries.map(({ atMs, process, type, ...rest }) => traceLine(atMs, process, `${type} ${JSON.stringify(rest)}`))
