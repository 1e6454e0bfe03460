import type { DiskFault, Endpoint, FeedStats, MemoryUse, Sealing, UnreadStats } from '../../base/types.js'
import type { MembershipOptions } from '../membership/effects.js'
import type { DiskHealth } from '../membership/failure/disk-reports.js'
import type { StatePort } from '../membership/state-port.js'

type Passed = 'checkBodies' | 'messageBytesMax' | 'rules' | 'persisted' | 'random'
/** The defaults are those of an ordinary member of this release. */
type Optional = 'expect' | 'hasPeers'

/** What an engine is told when it is constructed. */
export interface EngineConfig extends Pick<MembershipOptions, Passed>, Partial<Pick<MembershipOptions, Optional>> {
  /** Its release and features default to those of this release. */
  readonly profile?: Partial<MembershipOptions['profile']> | undefined
  readonly group: string
  readonly name: string
  readonly endpoint: Endpoint
  readonly packetBytes: number
  /** What the seal adds to each packet. Default: 0. */
  readonly overheadBytes?: number
  readonly receiveBufferBytes: number
  /** The port has no FFI. Default: false. */
  readonly usesDgram?: boolean
  /** As in `NetworkPort`. Default: false. */
  readonly sendsCopies?: boolean | undefined
  readonly windowBytesMax: number
  /** See ParkedBytes. Default: no limit. */
  readonly heldBytesMax?: number
  /** The most that this member sends of messages and repairs. Default: no limit. */
  readonly bytesPerSecondMax?: number | undefined
  /** The application has a state, or this member a log, that joiners receive. */
  readonly hasState: boolean
  readonly hasLog: boolean
  /** Default: `NO_STATES`. */
  readonly states?: StatePort
  /** The disk of the log. Default: it is sound. */
  readonly disk?: DiskHealth & { readonly fault: DiskFault | null }
  /** The time of day in milliseconds, for fencing tokens. */
  readonly timeOfDayMs: () => number
  /** How long the datagram that the engine is taking has waited in this host. */
  readonly waitedMs?: (packet: number) => number
  /** See `Environment`. Default: never. */
  readonly isRelayed?: (to: Endpoint) => boolean
  readonly runtimeReport?: () => RuntimeReport
}

/** The part of a member's report that only the layers above the engine know. */
export interface RuntimeReport {
  readonly sealing?: Sealing | undefined
  readonly memoryUse?: MemoryUse | undefined
  readonly unread?: readonly UnreadStats[]
  readonly feed?: FeedStats | undefined
  /** The names of the members to which packets go through a server. */
  readonly relayed?: readonly string[] | undefined
}
