import type { WatchCause } from '../../recipes/map.js'
import { traceLine } from '../workload.js'

/** The key that all members increment. Every other value is the number of the call that wrote it. */
export const COUNTER = 'counter'
/** Only one process writes a key with this prefix, and nobody deletes it. */
export const PRIVATE = 'private/'

export type Copy = Readonly<Record<string, number>>

export interface Call {
  readonly op: 'set' | 'increment' | 'delete-if' | 'sync' | 'other'
  readonly key?: string
  readonly ttl?: number
  readonly ephemeral?: boolean
  /** The value that a conditional delete may remove. */
  readonly expected?: number
}

export type Observation =
  | { readonly type: 'start'; readonly host: string; readonly isOld: boolean }
  | { readonly type: 'stop' | 'note'; readonly text: string }
  | { readonly type: 'error'; readonly message: string }
  /** Members are incarnations. `copy`: at that place, if it is certainly current. */
  | {
      readonly type: 'view'
      readonly self: string
      readonly members: readonly string[]
      readonly copy?: Copy | undefined
    }
  | ({ readonly type: 'call'; readonly call: number } & Call)
  | { readonly type: 'return'; readonly call: number; readonly result?: unknown; readonly copy?: Copy | undefined }
  | { readonly type: 'reject'; readonly call: number; readonly code: string; readonly message: string }
  | {
      readonly type: 'event'
      readonly key: string
      readonly value: number | undefined
      readonly previous: number | undefined
      readonly cause: WatchCause
    }
  /** The group is calm. All members record this at the same time. `isMixed`: one of them is older. */
  | { readonly type: 'calm'; readonly copy: Copy; readonly isMixed: boolean }

export type Entry<Type extends Observation['type'] = Observation['type']> = Observation & {
  readonly type: Type
  readonly atMs: number
  readonly process: string
}

export type History = readonly Entry[]

export const all = <Type extends Observation['type']>(history: History, type: Type): Entry<Type>[] =>
  history.filter((entry): entry is Entry<Type> => entry.type === type)

export const linesOf = (history: History): string[] =>
  history.map(({ atMs, process, type, ...rest }) => traceLine(atMs, process, `${type} ${JSON.stringify(rest)}`))
