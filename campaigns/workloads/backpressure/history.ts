import type { ProtocolCall } from './plan.js'

/**
 * Names the path from one member to another, or to all. Messages with the application's data keep their order on a
 * path.
 */
export const pathOf = (from: string, to = 'all'): string => `${from} to ${to}`

/** A call of the public API. */
export interface ApiCall {
  readonly member: string
  readonly kind: ProtocolCall | 'send' | 'join' | 'open' | 'leave'
  readonly startMs: number
  /** Whether a loop that reads the group or a channel awaits the call. */
  readonly isInLoop: boolean
  /** The paths on which its messages keep their place. */
  readonly paths: readonly string[]
  /** Whether the call had to stay behind sends that were waiting while it ran, or waits for a reader by design. */
  isBehindBacklog: boolean
  /** Whether its member had more unfinished calls than `waitingSendsMax` while it ran. */
  wasQueueFull: boolean
  endMs?: number
  failure?: Failure
}

export interface Failure {
  /** The codes of the error and of its causes. */
  readonly codes: readonly string[]
  readonly text: string
}

export interface BackpressureMessage {
  readonly from: string
  /** The receiver, or undefined for all members. */
  readonly to: string | undefined
  /** Path, stream and order. The messages of one route keep their order. */
  readonly route: string
  readonly bytes: number
  /** When `send` resolved, or `offer` returned true. */
  acceptedMs?: number
  /** The send failed with ERR_TUTTI_FATE_UNKNOWN. */
  isInDoubt?: boolean
}

/** A write to the map. Its key is the writer's name, and its value is its index in `writes`. */
export interface Write {
  readonly writer: string
  isConfirmed: boolean
}

/** One run of a lock's function. */
export interface Tenure {
  readonly lock: string
  readonly holder: string
  /** The holder's copy of the map at the start. */
  readonly seen: Readonly<Record<string, number>>
  /** Length of `writes` at the end. */
  readonly writesBefore: number
}

/** What one member has received. */
export interface Reception {
  readonly member: string
  /** Whether the member was in the group from the first message to the last. */
  isPermanent: boolean
  /** `id` is an index into `messages`. A message from the log has waited there, and not in memory. */
  readonly reads: { readonly id: number; readonly atMs: number; readonly isFromLog: boolean }[]
  /** The applied writes, as indexes into `writes`. */
  readonly applied: number[]
  /** From this time on, all other members read without delay. */
  soleSinceMs: number
  /** How much the limits let the member hold unread. */
  unreadBytesMax: number
}

export interface BackpressureHistory {
  /** The time that a call may take, unless it is behind a backlog. */
  readonly latencyMsMax: number
  /** A wait may fail with ERR_TUTTI_UNREAD once its member holds this much unread. */
  readonly readAheadBytes: number
  readonly operations: ApiCall[]
  readonly messages: BackpressureMessage[]
  readonly writes: Write[]
  readonly tenures: Tenure[]
  readonly receptions: Reception[]
  /** The 'error' events, and any events that should not occur in a group without failures. */
  readonly errors: (Failure & { readonly member: string })[]
}

export function failureOf(error: unknown): Failure {
  const codes: string[] = []
  for (let cause = error; cause instanceof Error; cause = cause.cause)
    if ('code' in cause) codes.push(String(cause.code))
  return { codes, text: String(error) }
}
