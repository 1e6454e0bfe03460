/** Values that cross layers: members, views, events and counters. */

import type { Endpoint, Member, MemberMeta, View } from './wire/members.js'
import type { AgreedView } from './wire/view-codec.js'

export type { Endpoint, Member, MemberMeta, View } from './wire/members.js'
export type { Order } from './wire/order.js'

/**
 * Why a member is no longer in the view. 'graceful': it has called `leave`, and the others have all its messages. 'excluded': it has crashed, was cut off
 * or was too slow, and may return. 'unknown': this member has changed to another lineage without it, or the group has a member of 0.2 or older.
 * 'removed': the members of a Byzantine group have removed it, or replaced its key.
 */
export type DepartureReason = 'graceful' | 'excluded' | 'removed' | 'unknown'

export interface Departure {
  readonly member: Member
  readonly reason: DepartureReason
}

/** The difference between a view and this member's last one. */
export interface ViewChange {
  readonly joined: readonly Member[]
  readonly left: readonly Member[]
  /** The members in `left`, each with its reason. All members in `stayed` get the same reasons. */
  readonly departures: readonly Departure[]
  /**
   * The members that came from the last view together with this one. All of them have delivered the same messages there. Empty in a member's
   * first view.
   */
  readonly stayed: readonly Member[]
  /** Members of the last view that have got a vote. */
  readonly promoted: readonly Member[]
  /** This member has begun the group with this view, so it begins the group's state too. */
  readonly isFounder: boolean
}

export interface ViewEvent {
  readonly type: 'view'
  readonly view: View
  readonly change: ViewChange
  /** @internal The view as its members have agreed on it. Not enumerable. */
  readonly agreed: AgreedView
  /** @internal Incarnations of the previous view that left gracefully or are known to be dead. Not enumerable. */
  readonly gone: readonly string[]
}

/**
 * Why the group excluded a member: it was silent, packets did not reach it although others resent them, its application did not read
 * (`slowMember`), its process did not run for some time, or the disk of its log hung or was full.
 */
export type ExclusionReason = 'silent' | 'no-progress' | 'slow' | 'paused' | 'disk'

/** The disk of a log has not ended a call within `log.timeoutMs`, or has no room. */
export type DiskFault = 'hung' | 'full'

/** The group has excluded this member, which rejoins as `incarnation`. The others may lack the last messages that it has delivered. */
export interface ExcludedEvent {
  readonly type: 'excluded'
  readonly incarnation: string
  readonly reason: ExclusionReason
}

/** The application has received the messages in this member's log. The first view follows. */
export interface RecoveredEvent {
  readonly type: 'recovered'
  /** Number of messages that came from the log. */
  readonly replayed: number
  /** Number of messages that the application had received and the group has not, because this member was separated from it. */
  readonly orphans: number
  /** Bytes at the end of the log that a crash had left incomplete. */
  readonly cutBytes: number
  /** Present if this member has removed messages from its log, because the group does not have them. */
  readonly removed?: RemovedMessages
}

export interface RemovedMessages {
  /** Indexes of the first and the last one. */
  readonly first: number
  readonly last: number
  /** Path of the file that keeps them; null: they could not be kept. */
  readonly file: string | null
}

/** Two lineages of one group have merged. `lineage` continues; `won`: this member was in it. */
export interface MergedEvent {
  readonly type: 'merged'
  readonly lineage: string
  readonly won: boolean
}

/** Two signed statements of one member that contradict each other. It is plain JSON; `verifyProof` checks it. */
export interface FaultProof {
  readonly member: string
  /** Each signature is ECDSA with P-256 and SHA-256 over the text: r and s, in base64. */
  readonly statements: readonly { readonly text: string; readonly signature: string }[]
}

/** A member of a Byzantine group has provably violated the protocol. */
export interface FaultyEvent {
  readonly member: Member
  readonly proof: FaultProof
}

/**
 * How a member of a Byzantine group does. 'joining': it runs, but may not vote yet. 'behind': it lacks a batch that was
 * decided two seconds ago, or its application or disk does not keep up. 'down': it has left, or is silent for 1.5 s.
 */
export type MemberCondition = 'up' | 'joining' | 'behind' | 'down'

export interface MemberHealth {
  readonly name: string
  readonly condition: MemberCondition
  /** There is a proof against it. */
  readonly isConvicted: boolean
  /** The number of batches that it has decided, by its own word; null: it was not heard. */
  readonly height: number | null
}

/** A Byzantine group as one member sees it. A faulty member that pretends to work counts as up. */
export interface Health {
  /** Name of the member that proposes the next batch. */
  readonly primary: string
  /** k: how many faulty members the group tolerates. */
  readonly faultsMax: number
  /** k, less the members that are convicted or not up. 0: one more fault would stop the group. */
  readonly faultsLeft: number
  /** In the order of the view. */
  readonly members: readonly MemberHealth[]
}

/** The steps from an open group to a closed one. In both, the member accepts plain packets; with 'send' it also sends them. */
export type Plaintext = 'send' | 'accept'

/** How a member with a secret treats plain packets. */
export type Sealing = Pick<MemberReport, 'sealed' | 'plaintext'>

/** State and counters of a member, which it reports even without a quorum. */
export interface MemberReport {
  readonly name: string
  readonly incarnation: string
  readonly endpoint: Endpoint
  /** Its metadata, as its view has it. Absent if it has none, or the report has no room for it. */
  readonly meta?: MemberMeta
  /** Version of the member's tutti package. */
  readonly version: string
  /** Whether the member votes in its view; null: its release does not report that. */
  readonly voter: boolean | null
  /** Present if the member sends and accepts sealed packets only. */
  readonly sealed?: true
  /** The member's option of that name, while a running group is being closed. */
  readonly plaintext?: Plaintext
  /** Present if the disk of the member's log hangs or is full. */
  readonly diskFault?: DiskFault
  /** Time of the member's own clock, in milliseconds. Two reports give the rates of the counters between them. */
  readonly atMs: number
  /** The place of the member in its view; null: it has no view. */
  readonly place: {
    readonly lineage: string
    /** Id of the view. */
    readonly view: number
    /** Number of members in the view. */
    readonly size: number
    readonly rank: number
    /** Names of the members that follow by rank; rank 0 follows the last one. As many as fit into one packet. */
    readonly next: readonly string[]
    /** Rank of the leader; null: there is none, as far as the member knows. */
    readonly leader: number | null
  } | null
  /** Why the member has not been able to send for half a second, or has no view (docs/reference/events.md), and the names of the members for which it waits. */
  readonly waiting: { readonly reason: string; readonly members: readonly string[] } | null
  /** Null: its release does not report that. */
  readonly sending: Readonly<Sending> | null
  /** Null: its release does not report that, and takes no instructions from `tutti remove` and `tutti reform`. */
  readonly standing: Standing | null
  /** The seats of its view, or of the last view in its log, as far as the report has room. Absent: there are none. */
  readonly seats?: readonly ReportedSeat[]
  /** The id that a seat of its log would have. Absent with `seats`, or without a log. */
  readonly seat?: string
  /** Present in a Byzantine group. */
  readonly health?: Health
  /** The last view changes in its lineage that it has witnessed, the newest first, as far as the report has room. Absent: there are none. */
  readonly changes?: readonly ReportedChange[]
  readonly counters: Pick<Stats, ReportedCounter>
}

/** What a view did to a member: it left for one of the reasons, joined, or became a voter. */
export type MemberChange = DepartureReason | 'joined' | 'promoted'

/** Why a view followed the one before it. */
export interface ViewCause {
  /** For the first view of a lineage: whether it founded the group, or continues it after `reform`, a partition or a restart from logs. */
  readonly start: 'founded' | 'continued' | null
  readonly members: readonly { readonly name: string; readonly change: MemberChange }[]
  /** Number of further members that changed. */
  readonly omitted: number
}

export interface ReportedChange extends ViewCause {
  /** The id of the view, its number of members, and the time since the member installed it. */
  readonly view: number
  readonly size: number
  readonly ageMs: number
}

/** A vote that belongs to a log, in a group with logs and `servers`. */
export interface ReportedSeat {
  /** The random number in the log, as 16 hexadecimal digits. */
  readonly id: string
  /** The name under which its member was last seen. */
  readonly name: string
  /** Its member's part in the view of the reporting member. 'receiving': it does not have the log yet. */
  readonly member: 'voting' | 'receiving' | 'absent'
  /** It counts only until a change of seats is stored. */
  readonly isFormer: boolean
}

/** What an operator must know of a member to choose the one that re-forms a group. */
export interface Standing {
  /** The member is in a view with a quorum, and its group no longer waits for its first members. */
  readonly hasQuorum: boolean
  readonly isWitness: boolean
  /** The last view and message that its log has, or without a log its state. Null: the group cannot continue from this member. */
  readonly history: {
    readonly lineage: string
    /** Rises with each restart of a group with logs. A view of a later era is newer, whatever its id. */
    readonly era: number
    /** 0: the member rejoins, and its state is outdated. */
    readonly view: number
    readonly index: number
    readonly isLogged: boolean
  } | null
}

export type ReportedCounter =
  | 'messagesIn'
  | 'messagesOut'
  | 'nacksSent'
  | 'nacksSuppressed'
  | 'repairsSent'
  | 'windowClosings'
  | 'droppedPackets'

/** What holds a sender back: the network, a member that reads too slowly, or the sender's own `bytesPerSecondMax`. */
export type SendLimit = 'network' | 'reader' | 'cap'

/** How a member has sent in the last second. */
export interface Sending {
  /** The rate of `bytesOut`. */
  bytesPerSecond: number
  /** To the slowest receiver: of the data while the member sends in bulk, else of its heartbeats. Null: none is known. */
  roundTripMs: number | null
  /** What has held its messages back for most of that time; null: nothing has. */
  limitedBy: SendLimit | null
}

/** Counters since the member started, and how it sends now. `dropped` counts malformed and foreign packets by cause. */
export interface Stats extends Sending {
  /** Names of the members whose applications hold up this one's messages now, to the group or to them alone. */
  slowReaders: string[]
  /** Null: the disk of this member's log works, or there is no log. */
  diskFault: DiskFault | null
  /** Names of the members that stay although their disks hang or are full, because no quorum would remain. The group waits for them. */
  awaitedDisks: string[]
  /** Null outside of a Byzantine group. */
  health: Health | null
  datagramsIn: number
  datagramsOut: number
  packetsIn: number
  packetsOut: number
  /** Bytes of the packets with messages or repairs, without UDP and IP headers. With `peers`, each copy counts. */
  bytesOut: number
  messagesIn: number
  messagesOut: number
  nacksSent: number
  nacksSuppressed: number
  repairsSent: number
  duplicates: number
  dropped: Record<string, number>
  /** The sum of `dropped`. */
  droppedPackets: number
  /** By endpoint ('address port'): how many of its packets were dropped. Only the 64 endpoints with the most are kept. */
  droppedFrom: Record<string, number>
  views: number
  /** Resent packets of other members. */
  repairsForOthers: number
  /** Losses at the end of a burst, found by a tail probe or a status message. */
  tailsRecovered: number
  /** Ballots of this member in which some member had to fetch missing packets. */
  fills: number
  /** Ballots that this member had promised or begun, and gave up for a higher one. */
  ballotsOutbid: number
  /** Decisions of earlier ballots that this member proposed again. */
  valuesReproposed: number
  /** How often the group excluded this member. */
  exclusions: number
  /** How often this member's lineage merged with another one. */
  merges: number
  /** Number of 'blocked' events. */
  blocks: number
  /** How often this member's messages began to wait: for a reader, the network or its cap. */
  windowClosings: number
  sequenceWraps: number
  /** Causal packets that waited for one that they depend on. */
  causalWaits: number
  /** Order runs that this member sent as the sequencer. */
  orderRuns: number
  /** Packets of total order that were placed by the close of a view, because the sequencer had not placed them. */
  orderedAtClose: number
  /** Causal packets dropped at the close of a view, because no remaining member has a message that they depend on. */
  causalDropped: number
  /** Safe packets delivered when every member of the view held them, and those that became safe by the close of a view. */
  safeDelivered: number
  safeAtClose: number
  /** Messages assembled from several packets of which at least one was resent. */
  fragmentsRepaired: number
  /** `trains`: up to 64 KB of packets in one system call; `datagrams`: one packet in each call. */
  path: 'trains' | 'datagrams'
  /** This member sends and accepts sealed packets only: it has a `secret`, and no `plaintext`. */
  sealed: boolean
}

/** The state of an application: bytes or text, or parts of it that are produced one after the other. */
export type Snapshot = Uint8Array | string | Iterable<Uint8Array | string> | AsyncIterable<Uint8Array | string>

/** Where a state comes from. */
export interface StateOrigin {
  /** The member that has sent it; undefined: it is a checkpoint in this member's own log, or of a Byzantine group. */
  readonly from: Member | undefined
  /** Index of the last message in total order that is part of the state. */
  readonly index: number
}

/** How an application gives its state to joiners, and receives it. */
export interface GroupState {
  /**
   * Returns the state after all events that the application has received so far. It is called between two events. The result must not change with later
   * events: an iterable has to work on a copy, which the call makes before it returns.
   */
  snapshot(): Snapshot | Promise<Snapshot>
  /** Replaces the application's state. The first view and messages follow when the promise resolves. */
  restore(chunks: AsyncIterable<Buffer>, origin: StateOrigin): unknown
  /** true: only `group.checkpoint` writes checkpoints. For an application whose state lags behind the messages that it has received. */
  readonly manualCheckpoints?: boolean | undefined
}
