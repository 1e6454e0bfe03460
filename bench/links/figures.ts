import type { PacketCounts } from '../../src/sim/packet-census.js'
import type { MemberReading } from './application.js'
import type { TrafficSource } from './meter.js'
import { bottleneckMbitOf, bytesPerMsOf, hasStraggler, isFeed, type LinkScenario } from './scenario.js'

/** What a runner has counted during the measurement. */
export interface LinkCounts {
  /** The reading of each member, by rank. A member that has died has none. */
  readonly readings: readonly MemberReading[]
  /** The same for the rival group. */
  readonly rivalReadings?: readonly MemberReading[] | undefined
  /** Bytes that the members' hosts have transmitted, with Ethernet headers. */
  readonly wireBytes: number
  /** Payload that the competing TCP flow has delivered. */
  readonly tcpBytes: number
  readonly kinds?: PacketCounts
}

/** The kinds of packet that carry messages. All others are control packets. */
const CARRYING = ['data', 'repair', 'parity']
/** What an idle group sends too. */
const IDLE = ['heartbeat', 'probe', 'alive', 'hail', 'renew', 'lease']

export interface PacketFigures {
  readonly kinds: PacketCounts
  /** Control packets for each first transmission of a data packet. Undefined if nobody sends. */
  readonly controlPerData: number | undefined
  /** What the group multicasts even when it is idle. */
  readonly idleMbit: number
  /** In a feed: all packets for each message, except the kinds that an idle group sends. */
  readonly perMessage: number | undefined
}

/** The latency of a feed in ms, from when each message was due. One that has not arrived counts with its age. */
export interface FeedFigures {
  /** At the worst of the healthy members, which include the sender. */
  readonly p99Ms: number
  readonly maxMs: number
  /** At the last member, if it pauses, dozes, is far away or has a slow or policed port. */
  readonly stragglerP99Ms: number | undefined
}

export interface LinkFigures {
  readonly bottleneckMbit: number
  /** Bulk payload at the slowest receiver, as a share of the bottleneck. Headers allow about 0.94. */
  readonly goodput: number
  /**
   * Bytes on the wire for each byte of that payload; with `peers`, for each byte of each copy. It is Infinity if
   * nothing arrived.
   */
  readonly wireBytesPerByte: number
  /** Latency of small messages at the worst receiver: those of a bulk sender, and those of another member. A feed has no small messages, and 0 here. */
  readonly senderP99Ms: number
  readonly otherP99Ms: number
  /** Payload of the competing flow as a share of its port's rate. It is undefined if no flow competes. */
  readonly tcpShare: number | undefined
  /** With several senders at full rate to all: what the smallest one has sent, as a share of their mean. */
  readonly smallestShare?: number | undefined
  /** Only in the simulator. */
  readonly packets?: PacketFigures | undefined
  /** Only for a feed. */
  readonly feed?: FeedFigures | undefined
  /** The `goodput` of the rival group, if there is one. */
  readonly rivalGoodput?: number | undefined
  /** Members that a view has removed, although they are alive. */
  readonly exclusions: number
  /** How often a member was told that the group has no leader. */
  readonly leaderLosses: number
  /** With real processes: the longest stall of a member's event loop during the measurement, and before it. */
  readonly stallMs?: number
  readonly warmUpStallMs?: number
  /** With real processes: the figures of TCP on equal links. */
  readonly overTcp?: LinkFigures
}

export function figuresOf(scenario: LinkScenario, counts: LinkCounts): LinkFigures {
  const { readings, rivalReadings, wireBytes, tcpBytes } = counts
  const { members, senders, mode, hasPeers, hasTcp, mbit, slowdown, measureMs } = scenario
  const bytesOf = (group: readonly MemberReading[]): number =>
    Math.min(...group.slice(mode === 'direct' ? -1 : senders % members).map(reading => reading.bytes))
  const bytes = bytesOf(readings)
  const rivalBytes = rivalReadings && bytesOf(rivalReadings)
  const all = [...readings, ...(rivalReadings ?? [])]
  const bottleneckMbit = bottleneckMbitOf(scenario)
  const shareOf = (payload: number): number => payload / measureMs / bytesPerMsOf(bottleneckMbit)
  const worst = (source: TrafficSource): number => Math.max(...readings.map(({ p99Ms }) => p99Ms[source] ?? 0))
  return {
    bottleneckMbit,
    goodput: shareOf(bytes),
    wireBytesPerByte:
      bytes === 0 ? Infinity : wireBytes / (bytes + (rivalBytes ?? 0)) / (hasPeers ? readings.length - 1 : 1),
    senderP99Ms: worst('sender'),
    otherP99Ms: worst('other'),
    tcpShare: hasTcp ? tcpBytes / measureMs / bytesPerMsOf(mbit / slowdown) : undefined,
    smallestShare: smallestShareOf(readings.slice(0, senders).map(({ sentBytes = 0 }) => sentBytes)),
    packets: counts.kinds && packetFiguresOf(scenario, counts.kinds),
    feed: isFeed(scenario) ? feedFiguresOf(scenario, readings) : undefined,
    rivalGoodput: rivalBytes && shareOf(rivalBytes),
    exclusions: new Set(all.flatMap(({ removed }) => removed)).size,
    leaderLosses: all.reduce((sum, { leaderLosses }) => sum + leaderLosses, 0),
  }
}

function smallestShareOf(bytes: readonly number[]): number | undefined {
  const sum = bytes.reduce((a, b) => a + b, 0)
  return bytes.length > 1 && sum > 0 ? (bytes.length * Math.min(...bytes)) / sum : undefined
}

function packetFiguresOf(scenario: LinkScenario, kinds: PacketCounts): PacketFigures {
  const { senders, intervalMs = Infinity, batchMessages = 1, measureMs } = scenario
  const sumWithout = (omitted: string[]): number =>
    Object.entries(kinds).reduce((sum, [kind, count]) => (omitted.includes(kind) ? sum : sum + count.packets), 0)
  const messages = (senders * batchMessages * measureMs) / intervalMs
  return {
    kinds,
    controlPerData: kinds.data && sumWithout(CARRYING) / kinds.data.packets,
    idleMbit: ((kinds.heartbeat?.bytes ?? 0) + (kinds.hail?.bytes ?? 0)) / measureMs / bytesPerMsOf(1),
    perMessage: messages > 0 ? sumWithout(IDLE) / messages : undefined,
  }
}

function feedFiguresOf(scenario: LinkScenario, readings: readonly MemberReading[]): FeedFigures {
  const straggler = hasStraggler(scenario) ? scenario.members - 1 : undefined
  const feeds = readings.flatMap(({ feeds = [] }) => feeds)
  const healthy = feeds.filter(({ receiver }) => receiver !== straggler)
  const behind = scenario.hasDeath ? [] : feeds.filter(({ receiver }) => receiver === straggler)
  return {
    p99Ms: Math.max(0, ...healthy.map(({ p99Ms }) => p99Ms)),
    maxMs: Math.max(0, ...healthy.map(({ maxMs }) => maxMs)),
    stragglerP99Ms: behind.length === 0 ? undefined : Math.max(...behind.map(({ p99Ms }) => p99Ms)),
  }
}
