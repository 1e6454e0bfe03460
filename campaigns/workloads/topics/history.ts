import type { Order } from '../../../src/base/types.js'
import type { TraceLine } from '../../../src/sim/trace.js'

/** A place in the group's total order. It rises from one lineage to the next. */
export type Token = bigint

/** A call of `publish` or `clear`. Steps count all events of a run. */
export interface TopicCall {
  /** Also the data of the message. */
  readonly id: number
  readonly process: string
  readonly host: string
  readonly kind: 'plain' | 'retain' | 'clear'
  readonly topic: string
  readonly order: Order
  readonly safe: boolean
  /** Whether it is safe, and lacks `queue: true`. The bus must not repeat such a message if it may have arrived. */
  readonly awaitsQuorum?: boolean
  /** Whether the bus looks it up in the log after a separation, so that it neither fails nor arrives twice or late. */
  readonly isLookedUp?: boolean
  /** Whether it must yield to values that others retain while its member is out of the group. */
  readonly mustYield?: boolean
  /** The hosts in its member's view when it ended. */
  hosts?: readonly string[]
  readonly step: number
  /** The last message that its process had received. */
  readonly after?: Token | undefined
  /** How many separations its process had begun. */
  readonly life: number
  /** Whether the call was made after all faults had ended. */
  readonly isCalm: boolean
  /**
   * 'confirmed' if the call resolved in the same incarnation, with a quorum throughout. Otherwise 'resolved', 'ended'
   * with its process, 'undone' with its side of a group without `servers`, or an error.
   */
  outcome?: string
}

/** A publisher's connection to the group at one moment. */
export interface PublisherStanding {
  readonly hasQuorum: boolean
  readonly quorumLosses: number
  readonly life: number
}

/** A call also resolves when its member loses the quorum, which can precede the event that says so. */
export const outcomeOf = (atCall: PublisherStanding, atEnd: PublisherStanding): 'confirmed' | 'resolved' =>
  atCall.hasQuorum && atEnd.hasQuorum && atCall.quorumLosses === atEnd.quorumLosses && atCall.life === atEnd.life
    ? 'confirmed'
    : 'resolved'

/** A call of a subscriber that every process has for each topic. */
export interface TopicReceipt {
  readonly id: number
  readonly topic: string
  /** Undefined if the message is not in total order. */
  readonly token?: Token | undefined
  readonly view: number
  /** How many separations its process had begun. */
  readonly life: number
  /** Whether a firewall had split the group, and the side of this process has given way since. */
  isUndone?: boolean
  /** The number of 'missed' events before it. */
  readonly segment: number
}

export interface Yield {
  readonly id: number
  readonly topic: string
  readonly from: string
  readonly retained: boolean
  /** The segment in which it was read, unless the member was separated. */
  readonly segment?: number | undefined
  /** With the option `missed`: the segment in which that was last called, or the subscription began. */
  readonly markedSegment?: number | undefined
  readonly step: number
}

export interface SubscriptionRecord {
  readonly pattern: string
  readonly overflow: 'wait' | 'drop-oldest' | 'latest'
  readonly highWaterMark: number
  /** How many receipts its process had at the beginning. */
  readonly begin: number
  readonly segment: number
  /** How it learns of gaps: by its option `missed` or by the event. */
  readonly gaps: 'option' | 'event'
  readonly yields: Yield[]
  /** Whether its process stayed in the group from the start until the first message that is not a retained value. */
  isStartCalm?: boolean
  dropped: number
  /** The most messages that were unread. With 'wait', a separation does not count. */
  unreadMax: number
  /** Whether it was open at the end of the run, and was read to its end. */
  isComplete: boolean
}

/** A subscription that has accepted no gaps: it has default options, and its bus has no listener for 'missed'. */
export interface StrictRecord {
  readonly pattern: string
  /** How many receipts its process had at the beginning. */
  readonly begin: number
  /** The messages that it has yielded, without the retained values. */
  readonly ids: number[]
  /** Whether it has thrown ERR_TUTTI_GAP. */
  hasThrown: boolean
  /** Whether it was open at the end of the run, and was read to its end. */
  isComplete: boolean
}

/** An event 'missed', described by the last view that the bus had read. */
export interface MissedEvent {
  readonly lineage: string
  readonly view: number
  /** Whether that view lists nobody in `stayed`, as after a separation. */
  readonly hasRejoined: boolean
}

export interface ProcessRecord {
  readonly id: string
  readonly receipts: TopicReceipt[]
  readonly subscriptions: SubscriptionRecord[]
  readonly strict: StrictRecord[]
  /** How many separations have begun. */
  life: number
  readonly gaps: MissedEvent[]
  /** Whether the process was running at the end. */
  isFinal: boolean
}

export interface TopicsHistory {
  readonly hasLogs: boolean
  /** The calls, by id. */
  readonly calls: readonly TopicCall[]
  readonly processes: readonly ProcessRecord[]
  /** The events of the groups, which show the merges independently of the buses. */
  readonly trace: readonly TraceLine[]
}

/** Whether the gap is at the view with which a merge ended, and the side of that process has won the merge. */
export function isAtWonMerge({ lineage, view }: MissedEvent, process: string, trace: readonly TraceLine[]): boolean {
  let hasWon = false
  for (const line of trace) {
    if (line.process !== process || !('event' in line)) continue
    if (line.event === 'merged') hasWon = line.won
    if (line.event !== 'view') continue
    if (line.lineage === lineage && line.id === view) return hasWon
    hasWon = false
  }
  return false
}

const expressions = new Map<string, RegExp>()

/** Matches a topic by the rules of NATS, independently of the code under test. */
export function matches(pattern: string, topic: string): boolean {
  if (!expressions.has(pattern)) {
    const tokens = pattern.split('.').map(token => (token === '*' ? '[^.]+' : token === '>' ? '.+' : token))
    expressions.set(pattern, new RegExp(`^${tokens.join('\\.')}$`))
  }
  return expressions.get(pattern)!.test(topic)
}
