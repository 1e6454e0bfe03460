/**
 * What a space-time diagram shows of a run. `lane` is the name of a member's host, and times are simulated milliseconds
 * since the scene began. The marks of a run are in the order of `atMs`.
 */
export type Mark =
  | PacketMark
  | DeliveryMark
  | SuppressionMark
  | ViewBandMark
  | StateMark
  | NoteMark
  | SplitMark
  | ScoreMark
  | KnowledgeMark

/**
 * `status` stands for heartbeats, acknowledgements and all else that a textbook leaves out. One of these that reveals a
 * loss to its receiver is a `hint`.
 */
export type PacketType =
  'data' | 'repair' | 'nack' | 'order' | 'ballot' | 'transfer' | 'commit' | 'vote' | 'hint' | 'status'

interface OnLane {
  readonly atMs: number
  readonly lane: string
}

/** The trip of a packet to one receiver. For a lost packet, `atMs` is when it would have arrived. */
export interface Leg {
  readonly to: string
  readonly atMs: number
  readonly isLost: boolean
}

export interface PacketMark extends OnLane {
  readonly kind: 'packet'
  readonly type: PacketType
  readonly label: string
  /** Whether its receivers have heard all that it says, or have crashed. */
  isRedundant: boolean
  readonly legs: Leg[]
}

export interface DeliveryMark extends OnLane {
  readonly kind: 'delivery'
  readonly label: string
  /** When its packet arrived. The member has held the message back since then. */
  readonly arrivedMs: number
  readonly isReplay: boolean
}

/** The member has dropped a NACK that it was about to send. */
export interface SuppressionMark extends OnLane {
  readonly kind: 'suppression'
}

export interface ViewBandMark extends OnLane {
  readonly kind: 'view'
  readonly lineage: string
  readonly id: number
  readonly members: readonly string[]
  readonly cause: string
}

/**
 * 'holding' means that the member has voted for a transaction and awaits the outcome, and 'blocked' that it cannot
 * continue without others.
 */
export type LaneState = 'joining' | 'running' | 'holding' | 'blocked' | 'down'

export interface StateMark extends OnLane {
  readonly kind: 'state'
  readonly state: LaneState
}

/** An event of the member's application. */
export interface NoteMark extends OnLane {
  readonly kind: 'note'
  readonly label: string
  readonly tone: 'plain' | 'good' | 'bad'
}

/** The network is split above the lane `above`, or is whole again. */
export interface SplitMark {
  readonly kind: 'split'
  readonly atMs: number
  readonly above: string | null
}

export interface Counter {
  readonly label: string
  readonly value: string
}

/** The counters from now on. */
export interface ScoreMark {
  readonly kind: 'score'
  readonly atMs: number
  readonly counters: readonly Counter[]
}

export interface KnownFact extends Counter {
  /** The packets from which a member learns it. */
  readonly topic?: PacketType
}

/** What the member knows from now on. */
export interface KnowledgeMark extends OnLane {
  readonly kind: 'knowledge'
  readonly facts: readonly KnownFact[]
  /** The packet whose arrival has changed it. */
  readonly cause?: Pick<PacketMark, 'lane' | 'type' | 'label'>
}

/** One run of the simulator. */
export interface DiagramPanel {
  readonly title: string
  readonly marks: readonly Mark[]
}

/** What the audience does in the playground. `value` is a member's name, the loss in percent, or empty. */
export interface AudienceAct {
  readonly atMs: number
  readonly verb: 'loss' | 'add' | 'kill' | 'restart' | 'split' | 'heal'
  readonly value: string
}

export interface Caption {
  readonly name: string
  /** The short title in the list of chapters. */
  readonly tab: string
  readonly title: string
  readonly text: string
  /** The packets that the text is about. The others are hidden, or drawn faintly on request. */
  readonly focus: readonly PacketType[]
  /** The member whose knowledge is shown at first. */
  readonly selected: string
  /** Whether the panels last for such different times that each needs its own time axis. */
  readonly hasOwnAxes?: boolean
  /** Up to four messages that the text tells apart. Each gets a colour. */
  readonly tinted?: readonly string[]
}
