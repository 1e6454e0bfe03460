import type { DiskFault, Endpoint, MemoryUse, Sealing } from '../../base/types.js'
import type { Profile } from '../../wire/profile.js'
import type { GroupRules } from '../../wire/view-codec.js'
import type { DiskHealth } from '../membership/failure/disk-reports.js'
import type { LoggedKnowledge } from '../membership/restart/group-restart.js'

/** What an engine is told when it is constructed. */
export interface EngineConfig {
  readonly group: string
  readonly name: string
  readonly endpoint: Endpoint
  readonly packetBytes: number
  /** What the network adds to each packet. Default: 0. */
  readonly overheadBytes?: number
  readonly receiveBufferBytes: number
  /** The port has no FFI. Default: false. */
  readonly usesDgram?: boolean
  readonly checkBodies: boolean
  readonly messageBytesMax: number
  readonly windowBytesMax: number
  /** See ParkedBytes. Default: no limit. */
  readonly heldBytesMax?: number
  /** The most that this member sends of messages and repairs. Default: no limit. */
  readonly bytesPerSecondMax?: number | undefined
  readonly rules: GroupRules
  /** Default: an ordinary member of this release. */
  readonly profile?: Profile
  /** The number of members for which `join` waits. Default: 1. */
  readonly expect?: number
  /** See MembershipOptions. Default: every member may. */
  readonly mayVote?: (incarnation: string) => boolean
  /** See MembershipOptions. Default: 0. */
  readonly patienceMs?: (incarnation: string, fromMs: number) => number
  /**
   * Whether a replicated state of the group has been changed. Such a lineage wins a merge with one that has only
   * messages.
   */
  readonly hasChanges?: () => boolean
  /** See MembershipOptions. Default: false. */
  readonly logNeedsAny?: (features: number) => boolean | undefined
  /** See MembershipOptions. Default: 0. */
  readonly writeIndex?: () => number
  /** The application has a state, or this member a log, that joiners receive. */
  readonly hasState: boolean
  readonly hasLog: boolean
  /** The disk of the log. Default: it is sound. */
  readonly disk?: DiskHealth & { readonly fault: DiskFault | null }
  /** The knowledge that the log has. */
  readonly memory?: LoggedKnowledge | undefined
  /** See MembershipOptions. Default: false. */
  readonly hasPeers?: boolean
  /** The time of day in milliseconds, for fencing tokens. */
  readonly timeOfDayMs: () => number
  /** Returns 32 random bits as an unsigned integer. */
  readonly random: () => number
  /** How long the datagram that the engine is taking has waited in this host. */
  readonly waitedMs?: (packet: number) => number
  /** For this member's reports. */
  readonly sealing?: () => Sealing | undefined
  readonly memoryUse?: () => MemoryUse | undefined
}
