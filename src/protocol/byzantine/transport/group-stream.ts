// A multicast reaches every port, and at a slow one it displaces the repairs and votes that the member could use. So
// the stream to the group also follows stragglers: members that fare much worse than the quorum. Each has a window of
// its own. They may be lying, so these windows hold a packet back only while the sender is above its floor:
//
//   a packet leaves = the quorum's window has room and (all stragglers' windows have room or the floor is due)

import { distance } from '../../../wire/seqno.js'
import { BulkStreams, streamOfRank } from '../../congestion/bulk-streams.js'
import type { ByzantineReport } from '../messages.js'
import type { ByzantinePeer } from '../peers.js'
import { MinimumRate } from './minimum-rate.js'
import { aheadOf } from './packets.js'
import { StragglerDetector } from './straggler-detector.js'
import type { PacketStream } from './stream.js'

/**
 * A member stays a straggler for this long after the last sign of it. That spans two measurements of the floor, which
 * renew it.
 */
const STRAGGLER_MS = 25_000
/**
 * A sender gives up on a straggler that is silent or overflows for this long. One that overflows is then left out for a
 * while.
 */
const HOPELESS_MS = 1_000
const LEFT_OUT_MS = 10_000
/** With more than this in flight, the quorum's reports arrive at the rate of its links. */
const BURST_BYTES = 16_384

export interface GroupStreamHost {
  /** A stream whose window follows that member alone. */
  newStream(peer: ByzantinePeer, streams: BulkStreams): PacketStream
  /** Whether that member is fetching older blocks, and would drop new ones. */
  isFarBehind(peer: ByzantinePeer): boolean
}

interface Straggler {
  readonly peer: ByzantinePeer
  /** Mirrors the packets of the quorum's stream after the one numbered `offset`. */
  readonly stream: PacketStream
  readonly offset: number
  /** When the straggler last had room in its window, or had received most of a span of packets. */
  copedAtMs: number
  isOverflowing: boolean
  /** When the straggler's reports last showed a queue or losses of its own. */
  straggledAtMs: number
}

/** The numbered packets that a member multicasts. */
export class GroupStream {
  readonly #quorum: PacketStream
  readonly #host: GroupStreamHost
  readonly #watch = new StragglerDetector()
  readonly #floor: MinimumRate
  /** The stragglers' windows see the rate of their ports, and not of the quorum's. */
  readonly #streams = new BulkStreams()
  /** By rank. */
  readonly #stragglers = new Map<number, Straggler>()
  readonly #leftOutUntilMs = new Map<number, number>()
  /** A straggler needs its bandwidth for older blocks. */
  #isCatchingUp = false
  #nowMs = 0
  /** The counts at the end of the last turn, if only the quorum held the block back then. */
  #limitedAt: { readonly seenBytes: number; readonly receivedBytes: number } | undefined
  #receivedBytes = 0

  constructor(quorum: PacketStream, packetBytes: number, host: GroupStreamHost) {
    this.#quorum = quorum
    this.#floor = new MinimumRate(packetBytes)
    this.#host = host
  }

  /** The bytes that this member has sent or received in bulk. */
  get carriedBytes(): number {
    return this.#quorum.packedBytes + this.#receivedBytes
  }

  get hasStragglers(): boolean {
    return this.#stragglers.size > 0
  }

  /** When a block that waits should try again. */
  get deadlineMs(): number {
    let atMs = this.#quorum.deadlineMs
    if (this.admitBlock()) return atMs
    for (const { stream } of this.#stragglers.values()) atMs = Math.min(atMs, stream.deadlineMs)
    return Math.min(atMs, this.#floor.packetAtMs)
  }

  /** Whether the stragglers let another packet of a block leave. */
  admitBlock(): boolean {
    if (!this.hasStragglers) return true
    if (this.#isCatchingUp) return this.#floor.admitsPacket
    for (const { stream } of this.#stragglers.values()) if (!stream.admit()) return this.#floor.admitsPacket
    return true
  }

  /** Numbers a packet of a block. Returns whether it requests a report. */
  add(bytes: number): boolean {
    let isRequest = this.#quorum.add(bytes)
    if (this.hasStragglers) {
      for (const { stream } of this.#stragglers.values()) if (stream.add(bytes)) isRequest = true
      this.#floor.spend(bytes)
    }
    if (isRequest) this.#onRequested(this.#nowMs)
    return isRequest
  }

  /** Numbers an empty packet that requests a report. */
  addRequest(nowMs: number): void {
    this.#quorum.addRequest()
    this.#onRequested(nowMs)
  }

  /** Counts bytes to a single member against the quorum's window. Returns whether an empty request must follow them. */
  carry(bytes: number): boolean {
    const isRequest = this.#quorum.carry(bytes)
    if (isRequest) this.#onRequested(this.#nowMs)
    return isRequest
  }

  noteArrival(rank: number, bytes: number, isRequest: boolean, nowMs: number): void {
    this.#receivedBytes += bytes
    this.#streams.arrivedBytes += bytes
    if (isRequest) this.#streams.markActive(streamOfRank(rank), nowMs)
  }

  onReport(peer: ByzantinePeer, report: ByzantineReport, nowMs: number): void {
    const quorum = this.#quorum
    const { rank } = peer
    quorum.onReport(rank, report, nowMs)
    this.#watch.onQuorumReport(quorum.control.flight.seen.min, quorum.missed, nowMs)
    const behind = aheadOf(quorum.last, report.seen)
    if (peer.isExempt || behind < 0) return
    const seen = (quorum.last - behind) | 0
    const isLate = this.#watch.detectQueue(rank, seen, nowMs)
    const isOverflowing = this.#watch.detectOverflow(rank, seen, report.missed)
    const straggler = this.#stragglers.get(rank)
    if (straggler !== undefined) {
      straggler.stream.onReport(rank, { ...report, seen: seen - straggler.offset }, nowMs)
      straggler.isOverflowing = isOverflowing ?? straggler.isOverflowing
      if (isOverflowing === false) straggler.copedAtMs = nowMs
      if (isLate || isOverflowing) straggler.straggledAtMs = nowMs
    } else if (isLate || isOverflowing) this.#follow(peer, nowMs)
  }

  beginTurn(nowMs: number): void {
    this.#quorum.beginTurn(nowMs)
    if (this.#limitedAt !== undefined) {
      const seenBytes = this.#quorum.control.flight.seenBytes - this.#limitedAt.seenBytes
      this.#floor.onMeasured(seenBytes, this.#receivedBytes - this.#limitedAt.receivedBytes, nowMs - this.#nowMs)
      this.#limitedAt = undefined
    }
    this.#nowMs = nowMs
    for (const [rank, straggler] of this.#stragglers) {
      straggler.stream.beginTurn(nowMs)
      if (this.#floor.isMeasuring || !straggler.stream.control.awaitsReports) straggler.copedAtMs = nowMs
      const isHopeless = nowMs - straggler.copedAtMs >= HOPELESS_MS
      if (isHopeless && straggler.isOverflowing) this.#leftOutUntilMs.set(rank, nowMs + LEFT_OUT_MS)
      if (isHopeless || nowMs - straggler.straggledAtMs >= STRAGGLER_MS || !this.#quorum.isControlled)
        this.#stragglers.delete(rank)
    }
    this.#isCatchingUp =
      this.hasStragglers && [...this.#stragglers.values()].some(({ peer }) => this.#host.isFarBehind(peer))
    this.#floor.beginTurn(this.hasStragglers, this.#streams.count(nowMs), nowMs)
  }

  /** Returns whether an empty request is due, given the data that waits for the windows. */
  endTurn(hasBlock: boolean, hasBacklog: boolean, nowMs: number): boolean {
    let isDue = this.#quorum.endTurn(hasBlock || hasBacklog, nowMs)
    if (isDue) this.#onRequested(nowMs)
    for (const straggler of this.#stragglers.values()) {
      if (!straggler.stream.endTurn(hasBlock, nowMs)) continue
      isDue = true
      if (!this.#isInStep(straggler)) this.addRequest(nowMs)
    }
    if (this.#floor.isMeasuring && (hasBlock || this.#awaitsBurst))
      this.#limitedAt = { seenBytes: this.#quorum.control.flight.seenBytes, receivedBytes: this.#receivedBytes }
    return isDue
  }

  get #awaitsBurst(): boolean {
    const { flight } = this.#quorum.control
    return this.#watch.awaitsQuorum && this.#quorum.packedBytes - flight.seenBytes > BURST_BYTES
  }

  /**
   * The last packet of the quorum's stream is a request. If it is empty, the stragglers' streams still have to number
   * it.
   */
  #onRequested(nowMs: number): void {
    this.#watch.onRequested(this.#quorum.last, nowMs)
    for (const straggler of this.#stragglers.values()) if (!this.#isInStep(straggler)) straggler.stream.addRequest()
  }

  #isInStep({ stream, offset }: Straggler): boolean {
    return distance(this.#quorum.last, stream.last) === offset
  }

  #follow(peer: ByzantinePeer, nowMs: number): void {
    if (nowMs < (this.#leftOutUntilMs.get(peer.rank) ?? 0)) return
    const stream = this.#host.newStream(peer, this.#streams)
    stream.control.path.estimate.updateMin(this.#watch.baseMsOf(peer.rank))
    this.#stragglers.set(peer.rank, {
      peer,
      stream,
      offset: this.#quorum.last,
      copedAtMs: nowMs,
      isOverflowing: false,
      straggledAtMs: nowMs,
    })
  }
}
