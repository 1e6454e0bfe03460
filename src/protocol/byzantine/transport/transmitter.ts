// Everything that a member sends in bulk leaves here, a few packets at a time, so frames never wait behind much of it.
//
//   own block ─────────────────────────────┬─▶ group stream ─▶ allowance ─▶ interface
//   backlog of a member ─▶ direct stream ──┘
//
// A direct stream follows the reports of its one receiver, which can lie. Its bytes therefore count against the group
// stream too: empty multicast requests follow them through this member's interface, and a quorum answers those.

import type { Endpoint, SendLimit } from '../../../base/types.js'
import { BulkStreams, streamOfRank } from '../../congestion/bulk-streams.js'
import { Path } from '../../congestion/path.js'
import { Allowance, RateLimit } from '../../congestion/rate-limit.js'
import type { EngineConfig } from '../../contract/config.js'
import type { ByzantineReport } from '../messages.js'
import type { ByzantinePeer, Peers } from '../peers.js'
import type { Roster } from '../roster.js'
import { RepairBacklog } from './backlog.js'
import { GroupStream, type GroupStreamHost } from './group-stream.js'
import { DIRECT_STREAM, type Gate, GROUP_STREAM, type PacketWriter, type Part, stamp } from './packets.js'
import { QuorumReports } from './quorum-reports.js'
import { PacketStream } from './stream.js'

/** While both wait, a block gets this many bytes for each byte of a backlog, so requests cannot stop a sender. */
const PUSH_WEIGHT = 3
/** A backlog is dropped this long after the last request. */
const BACKLOG_MS_MAX = 2_000
/** For this long after a block had to wait, the cause counts as this member's limit. */
const FILLING_MS = 500
const BASE_PROBE_MS = 1_000
/** Votes wait behind the first window, so it is small. */
const FIRST_WINDOW_BYTES = 16_384

export class Transmitter {
  /** When a part of this member's block last left. */
  pushedAtMs = Number.NEGATIVE_INFINITY
  readonly rests = new RepairPauses()
  readonly #config: EngineConfig
  readonly #roster: Roster
  readonly #peers: Peers
  readonly #writer: PacketWriter
  readonly #streams = new BulkStreams()
  /** The part of the group stream that follows the quorum. */
  readonly #quorum: PacketStream
  readonly #group: GroupStream
  readonly #allowance: Allowance | null
  /** How many copies of a multicast leave the host. */
  readonly #copies: number
  /** By rank; the member that was served longest ago comes first. */
  readonly #backlogs = new Map<number, RepairBacklog>()
  #bufferBytes: number
  #push: Part | null = null
  /** By how many bytes the block is ahead of its share. */
  #pushLeadBytes = 0
  #isRequestDue = false
  #baseProbeAtMs = Number.NEGATIVE_INFINITY
  /** When a block last had to wait, and when the allowance was last used up. */
  #heldAtMs = Number.NEGATIVE_INFINITY
  #cappedAtMs = Number.NEGATIVE_INFINITY
  #nowMs = 0

  constructor(
    config: EngineConfig,
    roster: Roster,
    peers: Peers,
    writer: PacketWriter,
    isFarBehind: GroupStreamHost['isFarBehind'],
  ) {
    const { bytesPerSecondMax, packetBytes, receiveBufferBytes, hasPeers } = config
    this.#config = config
    this.#roster = roster
    this.#peers = peers
    this.#writer = writer
    this.#bufferBytes = receiveBufferBytes
    this.#copies = hasPeers ? peers.all.length : 1
    this.#allowance =
      bytesPerSecondMax === undefined ? null : new Allowance(new RateLimit(bytesPerSecondMax), packetBytes)
    const reports = new QuorumReports(peers.all, roster.faultsMax)
    this.#quorum = this.#newStream(reports, this.#streams, () => this.#bufferBytes)
    this.#group = new GroupStream(this.#quorum, packetBytes, {
      newStream: (peer, streams) => this.#newStreamTo(peer, streams),
      isFarBehind,
    })
  }

  get deadlineMs(): number {
    let atMs = this.#push === null ? Number.POSITIVE_INFINITY : this.#group.deadlineMs
    let hasData = this.#push !== null
    for (const backlog of this.#backlogs.values()) {
      if (backlog.isEmpty) continue
      const sendAtMs = Math.min(backlog.stream.deadlineMs, this.#quorum.deadlineMs)
      atMs = Math.min(atMs, this.#isResting(backlog) ? this.rests.endMs : sendAtMs)
      hasData = true
    }
    return hasData && this.#allowance?.admitsPacket === false ? this.#allowance.deadlineMs : atMs
  }

  /** Whether enough members report for congestion control to work. */
  get isControlled(): boolean {
    return this.#quorum.isControlled
  }

  /** Whether a link, rather than a processor, limits this member. */
  get isLinkLimited(): boolean {
    return this.#quorum.control.path.isLinkLimited || this.#group.hasStragglers
  }

  /** Whether a link has lately limited this member's blocks, and its rate cap has not. */
  get fillsLink(): boolean {
    return (
      this.isLinkLimited && this.#nowMs - this.#heldAtMs < FILLING_MS && this.#nowMs - this.#cappedAtMs >= FILLING_MS
    )
  }

  /** The bytes that this member has sent or received in bulk. */
  get carriedBytes(): number {
    return this.#group.carriedBytes
  }

  /** Whether other members send in bulk too. */
  get hasRivals(): boolean {
    return this.#streams.count(this.#nowMs) > 1
  }

  /** What holds this member's block back. Null once the block has left. */
  get limit(): SendLimit | null {
    if (this.#push === null) return null
    return this.#allowance?.admitsPacket === false ? 'cap' : 'network'
  }

  /** The round trip of the data to a quorum, rounded to microseconds. Null until one is measured. */
  get roundTripMs(): number | null {
    return Math.round(1_000 * this.#quorum.control.path.estimate.roundTripMs) / 1_000 || null
  }

  isPushing(digest: string): boolean {
    return this.#push?.digest === digest
  }

  /** Multicasts the first bytes of a block, in place of the previous one. */
  push(digest: string, bytes: Uint8Array, end: number, nowMs: number): void {
    this.#probeBase(nowMs)
    this.#push = end === 0 ? null : { digest, bytes, begin: 0, end }
  }

  /** The backlog to which a request of that member is added. */
  backlogOf(peer: ByzantinePeer, to: Endpoint, nowMs: number): RepairBacklog {
    const backlog = this.#backlogs.getOrInsertComputed(
      peer.rank,
      () => new RepairBacklog(this.#newStreamTo(peer, this.#streams), to),
    )
    backlog.stream.control.path.estimate.updateMin(this.#quorum.control.path.estimate.leastMs)
    backlog.to = to
    backlog.requestedAtMs = nowMs
    return backlog
  }

  /** A member has a new session. */
  refit(): void {
    this.#bufferBytes = this.#peers.bufferBytes(this.#config.receiveBufferBytes)
    this.#quorum.beginTurn(this.#nowMs)
  }

  /** A DATA packet of that member has arrived. If it requests a report, the member shares the network with this one. */
  noteArrival(rank: number, bytes: number, isRequest: boolean, nowMs: number): void {
    this.#streams.arrivedBytes += bytes
    if (isRequest) this.#streams.markActive(streamOfRank(rank), nowMs)
    this.#group.noteArrival(rank, bytes, isRequest, nowMs)
  }

  onReport(peer: ByzantinePeer, report: ByzantineReport, nowMs: number): void {
    if (report.isDirect) this.#backlogs.get(peer.rank)?.stream.onReport(peer.rank, report, nowMs)
    else this.#group.onReport(peer, report, nowMs)
  }

  /** Sends what the windows, the pace and the allowance admit. */
  transmit(nowMs: number): void {
    this.#nowMs = nowMs
    this.#allowance?.refill(nowMs)
    this.#group.beginTurn(nowMs)
    for (const backlog of this.#backlogs.values()) {
      if (nowMs - backlog.requestedAtMs >= BACKLOG_MS_MAX) backlog.clear()
      backlog.stream.beginTurn(nowMs)
    }
    while (this.#sendNext());
    this.#allowance?.refill(nowMs)
    const isAllowed = this.#allowance?.admitsPacket !== false
    if (!isAllowed) this.#cappedAtMs = nowMs
    if (this.#push !== null) this.#heldAtMs = nowMs
    let hasBacklog = false
    for (const backlog of this.#backlogs.values()) {
      const { stream, to } = backlog
      const isDue = this.#isDue(backlog)
      if (stream.endTurn(isAllowed && isDue, nowMs)) this.#writer.request(to, DIRECT_STREAM, stream.last)
      hasBacklog ||= isDue
    }
    if (this.#group.endTurn(isAllowed && this.#push !== null, isAllowed && hasBacklog, nowMs))
      this.#writer.request(null, GROUP_STREAM, this.#quorum.last)
  }

  /** A request ahead of a block measures the round trip without its queue. The empty first block provides the first. */
  #probeBase(nowMs: number): void {
    const quorum = this.#quorum
    if (!quorum.isControlled || nowMs < this.#baseProbeAtMs || quorum.control.awaitsReports) return
    this.#baseProbeAtMs = nowMs + BASE_PROBE_MS
    this.#group.addRequest(nowMs)
    this.#writer.request(null, GROUP_STREAM, quorum.last)
  }

  /** Sends at most one train. Returns false if nothing may leave. */
  #sendNext(): boolean {
    const next = this.#nextBacklog()
    const hasBlock = this.#push !== null && this.#group.admitBlock()
    if ((next === undefined && !hasBlock) || !this.#admit()) return false
    const isContested = next !== undefined && hasBlock
    if (next === undefined || (isContested && this.#pushLeadBytes < 0)) this.#sendBlock(this.#push!)
    else this.#sendBacklog(...next)
    if (!isContested) this.#pushLeadBytes = 0
    return true
  }

  #nextBacklog(): [rank: number, backlog: RepairBacklog] | undefined {
    for (const entry of this.#backlogs) if (this.#isDue(entry[1]) && entry[1].stream.admit()) return entry
    return undefined
  }

  #isDue(backlog: RepairBacklog): boolean {
    return !backlog.isEmpty && !this.#isResting(backlog)
  }

  /** Without a full link there is no queue to avoid. */
  #isResting(backlog: RepairBacklog): boolean {
    return this.#nowMs < this.rests.endMs && this.#quorum.control.path.isLinkLimited && backlog.isBulk
  }

  #admit(): boolean {
    if (this.#allowance?.admitsPacket === false) this.#allowance.refill(this.#nowMs)
    return this.#allowance?.admitsPacket !== false && this.#quorum.admit()
  }

  #sendBlock(part: Part): void {
    const quorum = this.#quorum
    this.#writer.train(null, part, (train, at, bytes) => {
      if (quorum.isControlled) stamp(train, at, GROUP_STREAM, this.#group.add(bytes), quorum.last)
      this.#allowance?.spend(this.#copies * bytes)
      this.#pushLeadBytes += bytes
      return this.#group.admitBlock() && this.#admit()
    })
    this.pushedAtMs = this.#nowMs
    if (part.begin >= part.end) this.#push = null
  }

  #sendBacklog(rank: number, backlog: RepairBacklog): void {
    const { stream, to, decisions, parts } = backlog
    if (decisions.length > 0) {
      const bytes = this.#writer.frame(to, { decision: decisions.shift()! })
      if (stream.carry(bytes)) this.#writer.request(to, DIRECT_STREAM, stream.last)
      this.#spendDirect(bytes)
    } else {
      this.#writer.train(to, parts[0], this.#gateOf(stream), backlog.isRepeated(parts[0].digest))
      if (parts[0].begin >= parts[0].end) parts.shift()
    }
    if (this.#isRequestDue) this.#writer.request(null, GROUP_STREAM, this.#quorum.last)
    this.#isRequestDue = false
    this.#backlogs.delete(rank)
    this.#backlogs.set(rank, backlog)
  }

  #gateOf(stream: PacketStream): Gate {
    return (train, at, bytes) => {
      if (stream.isControlled) stamp(train, at, DIRECT_STREAM, stream.add(bytes), stream.last)
      this.#spendDirect(bytes)
      return !this.#isRequestDue && stream.admit() && this.#admit()
    }
  }

  #spendDirect(bytes: number): void {
    this.#isRequestDue = this.#group.carry(bytes / this.#copies)
    this.#allowance?.spend(bytes)
    this.#pushLeadBytes -= PUSH_WEIGHT * bytes
  }

  #newStreamTo(peer: ByzantinePeer, streams: BulkStreams): PacketStream {
    return this.#newStream(new QuorumReports([peer], 0), streams, () => peer.status!.receiveBufferBytes)
  }

  #newStream(reports: QuorumReports, streams: BulkStreams, bufferBytes: () => number): PacketStream {
    const { packetBytes, windowBytesMax, name } = this.#config
    const { names } = this.#roster
    return new PacketStream(
      reports,
      {
        path: new Path(FIRST_WINDOW_BYTES, packetBytes),
        packetBytes,
        bytesMax: windowBytesMax,
        streams,
        stream: streamOfRank(names.indexOf(name)),
      },
      bufferBytes,
    )
  }
}

// Bulk repairs keep a queue at the sender's interface, and each step of a height waits in it. A share of the bytes does
// not help, because small messages need few. So the repairs get a share of the time instead. A quorum must be free of
// queues at once, and the heights are the only clock that the members share.

/** A rest begins at each multiple of this height, and ends after REST_HEIGHTS. */
const CYCLE_HEIGHTS = 32
const REST_HEIGHTS = 28
/** Ten times as long as the queue takes to drain. */
const REST_MS_MAX = 42

/** The times in which a member sends no bulk repairs. They take at most half of the time. */
class RepairPauses {
  endMs = Number.NEGATIVE_INFINITY

  /** That height has been decided. */
  onDecided(height: number, nowMs: number): void {
    const phase = height % CYCLE_HEIGHTS
    if (phase === REST_HEIGHTS) this.endMs = Math.min(this.endMs, nowMs)
    else if (phase === 0 && nowMs > this.endMs) this.endMs = nowMs + Math.min(nowMs - this.endMs, REST_MS_MAX)
  }
}
