import type { WatchCause } from '../../../src/recipes/map.js'
import type { ProcessObservation, Recorded, WorkloadHistory } from '../../cluster/history.js'

/** The key that all members increment. Other values, except balances, are the number of the call that wrote it. */
export const COUNTER = 'counter'
/** The key on which all calls must be linearizable. */
export const REGISTER = 'register'
/** Only one process writes a key with this prefix, and nobody deletes it. */
export const PRIVATE = 'private/'
/** The prefix of the balances, whose sum is 0. An account without an entry is empty. */
export const ACCOUNT = 'account/'

export type MapContents = Readonly<Record<string, number>>

export const REGISTER_OPS = ['set', 'add', 'delete', 'read', 'locked read'] as const
export type RegisterOp = (typeof REGISTER_OPS)[number]

export interface EntriesCall {
  /** `read` is `sync` and then `get`, and `locked read` is `get` under the lock. */
  readonly op: RegisterOp | 'increment' | 'transfer' | 'delete-if' | 'sync' | 'other'
  readonly key?: string
  readonly ttl?: number
  readonly ephemeral?: boolean
  /** The value that a conditional delete may remove. */
  readonly expected?: number
}

export type EntriesObservation =
  | ProcessObservation
  /** The holder of the lock has made that read, or has had that write confirmed while its lease was valid. */
  | { readonly type: 'held'; readonly call: number; readonly token: bigint }
  /** The sum of the balances in the map, or in the copy that a watcher keeps. */
  | { readonly type: 'audit'; readonly of: 'map' | 'watcher'; readonly sum: number }
  /** `members` are incarnations. `copy` is the map at that view, if it is certain to be current. */
  | {
      readonly type: 'view'
      readonly self: string
      readonly members: readonly string[]
      /** The process runs the previous release. */
      readonly isOlder?: true | undefined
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
      /** The incarnation of the process. */
      readonly self: string
    }
  /** The group is calm. All members record this at the same time. */
  | { readonly type: 'calm'; readonly copy: MapContents }

export type EntriesRecord<Type extends EntriesObservation['type'] = EntriesObservation['type']> = Recorded<
  EntriesObservation,
  Type
>

export type EntriesHistory = WorkloadHistory<EntriesObservation>

export const sumOfBalances = (entries: Iterable<readonly [string, number]>): number =>
  [...entries].reduce((sum, [key, value]) => (key.startsWith(ACCOUNT) ? sum + value : sum), 0)
