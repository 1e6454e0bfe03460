import type { LogOptions, Order, Stats } from 'tutti'

/**
 * How the member processes use their group. All of them read a byte of every message that they receive.
 *
 * - `batch`: a `batch` listener, and `offer`. The fastest way, with which the others are compared.
 * - `message`: a `message` listener that reads `message.data`, and `offer`.
 * - `iterator`: `for await` over the group, and `offer`.
 * - `awaited`: as `message`, but every `send` is awaited.
 */
export type Program = 'batch' | 'message' | 'iterator' | 'awaited'

/** The delivery guarantees and the program of a run. */
export interface Way {
  readonly order: Order
  readonly safe: boolean
  /** Default `batch`. */
  readonly program?: Program
  /** Gives each member a message log, in a directory inside `dir`. By default, the members keep no logs. */
  readonly log?: LogOptions
  /** A throwaway secret: it is visible in the arguments of the member processes. */
  readonly secret?: string
  /** If true, all members are `servers`, with `confirm: 'majority'` and a failure timeout of 3 s. It needs `log`. */
  readonly majority?: boolean
  /** If false, the members cannot load koffi. Default true. */
  readonly addons?: boolean
  /** If true, the members use `peers` instead of multicast. This works only on loopback. */
  readonly unicast?: boolean
  /**
   * The receive buffer that the members request, as if it were the system's limit. It cannot be combined with `log` or
   * `secret`.
   */
  readonly receiveBufferBytes?: number
  readonly packetBytes?: number
  /** If true, the members send strings, and a `message` listener reads them with `text()`. */
  readonly isText?: boolean
}

export const programOf = ({ program }: Way): Program => program ?? 'batch'

export interface Shape {
  readonly members: number
  /** Members 0 to senders - 1 send. */
  readonly senders: number
  /** Size of a message. */
  readonly bytes: number
  /** If false, each system call moves only one packet. */
  readonly trains: boolean
}

/** Settings of one run. Every member process receives them together with its rank. */
export interface RunSettings extends Shape, Way {
  readonly group: string
  readonly interface: string
  readonly port: number
}

/** Counters of a member process since its start. */
export interface Sample {
  readonly atMs: number
  /** Messages delivered to the application, the member's own included. */
  readonly messages: number
  readonly bytes: number
  readonly cpuMicros: number
  readonly rssBytes: number
  /** Part of `rssBytes`: V8's young generation, which grows in steps up to a limit of its own. */
  readonly youngBytes: number
  /** Longest delay of the event loop since the previous sample. */
  readonly stallMs: number
  /** Whether the member makes its system calls through koffi. */
  readonly isNative: boolean
  readonly stats: Stats
}

/** Commands to the member processes of the latency benchmark. */
export type LatencyCommand =
  /** Send this many messages per second from now on. 0: stop. */
  | { readonly kind: 'load'; readonly perSecond: number }
  /** Send timed messages, each after the delivery of the previous one. */
  | { readonly kind: 'probe'; readonly samples: number; readonly msMax: number }
  | { readonly kind: 'count' }

/** Replies of the member processes of the latency benchmark. */
export type LatencyReply =
  /** Rank in the view. The member with rank 0 is the sequencer. */
  | { readonly kind: 'ready'; readonly rank: number }
  | { readonly kind: 'latencies'; readonly ms: readonly number[] }
  | { readonly kind: 'count'; readonly atMs: number; readonly messages: number }

/** Settings of the two processes that echo a packet over bare UDP. */
export interface EchoSettings {
  readonly interface: string
  readonly address: string
  readonly port: number
  /** If true, this process sends the packets and times them. Otherwise it sends them back. */
  readonly isMeasuring: boolean
  readonly samples: number
}

/** Settings of a member process of the failover benchmark. */
export interface FailoverSettings {
  readonly group: string
  readonly name: string
  readonly expect: number
  readonly interface: string
  readonly port: number
}

/** Messages from a member process of the failover benchmark. */
export type FailoverReport =
  /** The process has started and has not joined yet. */
  | { readonly kind: 'idle' }
  | {
      readonly kind: 'view'
      /** Time by a clock that all processes share. */
      readonly atMs: number
      readonly id: number
      readonly names: readonly string[]
      readonly areAllVoters: boolean
    }
  | { readonly kind: 'excluded' }
  /** Longest time between two deliveries since the previous report of this kind. */
  | { readonly kind: 'gap'; readonly ms: number }
