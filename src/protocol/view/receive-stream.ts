import { invariant } from '../../base/errors.js'
import type { Slab } from '../../base/slab.js'
import type { tutti } from '../../wire/generated/control.js'
import { ARRIVAL_REQUEST, POLL } from '../../wire/header.js'
import { distance, earlier, plus } from '../../wire/seqno.js'
import type { Train } from '../../wire/train.js'
import { ArrivalRate } from '../congestion/arrival-rate.js'
import { type HostDelay, UNTIMED } from '../congestion/host-delay.js'
import { type Counters, countDrop } from '../contract/counters.js'
import { BEYOND, DUPLICATE, ReceiveWindow } from '../multicast/receive-window.js'
import type { LossRecovery } from './loss-recovery.js'
import type { OrderedDelivery } from './ordered-delivery.js'
import type { StreamReader } from './reader.js'

export interface ReceiveStreamOptions {
  /** Rank of the sender. */
  readonly rank: number
  readonly firstSeq: number
  /** Number of packets in the window, a power of two. */
  readonly capacity: number
  /** Number of consumed packets after which the sender gets a report: a quarter of its window. */
  readonly reportPackets: number
  readonly recovery: LossRecovery
  readonly counters: Counters
  readonly hostDelay: HostDelay
  /** See `ParkedBytes.of`. */
  parkedBytes(): number
}

/** The receiving side of one stream. It keeps each packet until all members hold it and the application has read it. */
export class ReceiveStream {
  readonly rank: number
  readonly window: ReceiveWindow
  readonly reader: StreamReader
  /** A packet arrived after a later one, and no message has been assembled since. */
  #wasRepaired = false
  /** The sender waits for a report. */
  isReportWanted = false
  /** This member's part in the sender's `LimitingReceivers`. It is `equal` until the sender names any. */
  role: 'equal' | 'limiting' | 'polled' = 'equal'
  /** A poll has arrived since the last report. */
  isPolled = false
  /** The sender has released packets that are missing here. No member can resend them. */
  isBroken = false
  /** The number of packets that were lost or overtaken. */
  missed = 0
  readonly #rate = new ArrivalRate()
  readonly #options: ReceiveStreamOptions
  /** The highest packet that has arrived, or that a later packet of its sender shows to be lost. */
  #seen: number
  /** When the last report request reached this host, or UNTIMED if it has been answered. */
  #requestedAtMs = UNTIMED
  /** Last packet of the last report. */
  #reported: number
  /** Last packet received when the last turn ended. */
  #receivedAtTurnEnd: number

  constructor(options: ReceiveStreamOptions, reader: StreamReader) {
    this.window = new ReceiveWindow(options.firstSeq, options.capacity)
    this.rank = options.rank
    this.reader = reader
    this.#options = options
    this.#reported = plus(options.firstSeq, -1)
    this.#receivedAtTurnEnd = this.#seen = this.#reported
  }

  /** Adds the packets of a train. Returns whether to report their arrival. */
  receive(train: Train, nowMs: number): boolean {
    const { window } = this
    const { first, count, offsets, slab } = train
    this.onStable(train.stable)
    if (train.flags & POLL) this.isPolled = true
    const hasSlowed = this.role === 'polled' && this.#rate.add(count, nowMs)
    const answers = (train.flags & (this.role === 'equal' || this.mayLimit ? ARRIVAL_REQUEST : POLL)) !== 0
    if (answers) this.#onReportRequest(plus(first, count - 1), nowMs)
    const appended = window.append(train)
    if (appended > 0) this.#seen = window.last
    if (first <= 0 && first + appended > 0) this.#options.counters.sequenceWraps++
    for (let i = appended; i < count; i++) this.#insert(plus(first, i), slab, offsets[i], nowMs)
    this.#requestGaps()
    return answers || hasSlowed
  }

  /** Whether this member answers the requests between polls, and not through its section. */
  get mayLimit(): boolean {
    return this.role === 'limiting' || (this.role === 'polled' && this.#rate.hasDropped)
  }

  /** Packet `seq` is about to be added, and requests a report. A resent packet says nothing about the path's delay. */
  #onReportRequest(seq: number, nowMs: number): void {
    if (distance(seq, this.#seen) > 0) this.#requestedAtMs = this.#options.hostDelay.arrivedAtMs(nowMs)
  }

  /** How long the last request has waited for its report, or Infinity if none is pending. */
  waitedMs(nowMs: number): number {
    return nowMs - this.#requestedAtMs
  }

  onReportWanted(): void {
    this.isReportWanted = true
  }

  /** A message was assembled from several packets. */
  onAssembled(): void {
    if (this.#wasRepaired) this.#options.counters.fragmentsRepaired++
    this.#wasRepaired = false
  }

  #insert(seq: number, slab: Slab, offset: number, nowMs: number): void {
    const { rank, recovery, counters } = this.#options
    const isLate = distance(this.window.last, seq) >= 0
    const fate = this.window.insert(seq, slab, offset)
    if (fate === BEYOND) return countDrop(counters, 'window')
    if (fate === DUPLICATE) {
      counters.duplicates++
      return recovery.onDuplicate(rank, seq, nowMs)
    }
    if (distance(seq, this.#seen) > 0) {
      this.#markMissed(plus(seq, -1))
      this.#seen = seq
    }
    if (seq === 0) counters.sequenceWraps++
    if (!isLate) return
    this.#wasRepaired = true
    recovery.onFilled(rank, seq, nowMs)
  }

  /** Counts the unseen packets up to `seq` as missed. */
  #markMissed(seq: number): void {
    const skipped = distance(seq, this.#seen)
    if (skipped <= 0) return
    this.missed = plus(this.missed, skipped)
    this.#seen = seq
  }

  /** The distance from the last packet received in sequence to the highest one seen. */
  get ahead(): number {
    return distance(this.#seen, this.window.received)
  }

  /**
   * Learns that packets up to `last` exist, and requests the missing ones.
   * @param isFromSender  the sender itself says so, and its frame cannot have overtaken those packets
   */
  onAnnounced(last: number, isFromSender: boolean): void {
    const { counters, capacity } = this.#options
    const before = this.window.last
    if (distance(last, this.reader.upTo) > capacity) return countDrop(counters, 'window')
    // A sender is never a whole ring ahead of the slowest receiver. So packets that far back are stable, even if every
    // packet that reported it was lost. Without this rule the ring would have no room to request the new ones.
    this.onStable(plus(last, -capacity))
    if (!this.window.extendTo(last)) return countDrop(counters, 'window')
    if (isFromSender) this.#markMissed(last)
    if (this.window.last !== before) counters.tailsRecovered++
    this.#requestGaps()
  }

  #requestGaps(): void {
    if (this.window.hasGap) this.#options.recovery.onGap(this.#options.rank, this.window)
  }

  /**
   * So much has arrived in this turn that the application should read it, and the sender get a report, before more is
   * received.
   */
  get isTurnDue(): boolean {
    return distance(this.window.received, this.#receivedAtTurnEnd) >= this.#options.reportPackets
  }

  endTurn(): void {
    this.#receivedAtTurnEnd = this.window.received
  }

  get isReportDue(): boolean {
    // The answers to polls are reports too, and suffice unless the application lags.
    return this.isReportWanted || this.#unreported() >= (this.role === 'polled' ? 2 : 1) * this.#options.reportPackets
  }

  /** A report will be due soon, so a train that leaves now may take it along. */
  get isReportNear(): boolean {
    return this.isReportWanted || this.#unreported() >= this.#options.reportPackets / 2
  }

  #unreported(): number {
    return distance(this.reader.consumed, this.#reported)
  }

  /** The numbers of a report to the sender. */
  report(nowMs: number): tutti.Report.$Properties {
    const { window, reader, ahead } = this
    const missed = this.missed || undefined
    const parked = this.#options.parkedBytes()
    const waited = this.#requestedAtMs === UNTIMED ? undefined : this.waitedMs(nowMs)
    return { received: window.received, consumed: reader.consumed, ahead, missed, parked, waited }
  }

  onReportSent(): void {
    this.#reported = this.reader.consumed
    invariant(distance(this.window.received, this.#reported) >= 0, 'a member consumes only what it has received')
    this.isReportWanted = this.isPolled = false
    this.#requestedAtMs = UNTIMED
  }

  /** Passes packets in sequence, up to packet `limit`, to their orders. */
  handOver(limit: number, delivery: OrderedDelivery): void {
    delivery.onPackets(this.#options.rank, earlier(this.window.received, limit), this.window)
    invariant(distance(this.window.received, this.reader.upTo) >= 0, 'a member delivers only what it has received')
  }

  /** Releases the packets up to the stable number `seq`, as far as the application has read them. */
  onStable(seq: number): void {
    // Members report what they have received, so only a forged report leads to this.
    if (distance(seq, this.window.received) > 0) this.isBroken = true
    this.window.release(earlier(seq, this.reader.consumed))
  }
}

/**
 * The streams of the other members of a view. Each is created on first use, because in a large view most members send
 * nothing.
 */
export class ReceiveStreams {
  /** Those that exist, in the order of their ranks. */
  readonly all: ReceiveStream[] = []
  readonly #byRank: (ReceiveStream | undefined)[]
  readonly #create: (rank: number) => ReceiveStream

  constructor(members: number, create: (rank: number) => ReceiveStream) {
    this.#byRank = new Array(members).fill(undefined)
    this.#create = create
  }

  /** Undefined: no packet of that member is known, or it is this member. */
  of(rank: number): ReceiveStream | undefined {
    return this.#byRank[rank]
  }

  /** @param rank  of another member */
  open(rank: number): ReceiveStream {
    return this.#byRank[rank] ?? this.#add(rank)
  }

  /** What the senders of these streams need for congestion control, as parallel lists; none if nothing was lost. */
  arrivals(origins: readonly number[]): { ahead?: number[]; missed?: number[] } {
    if (!origins.some(origin => (this.of(origin)?.missed ?? 0) !== 0)) return {}
    return {
      ahead: origins.map(origin => this.of(origin)?.ahead ?? 0),
      missed: origins.map(origin => this.of(origin)?.missed ?? 0),
    }
  }

  /** How long the requests of these streams have waited for a report; undefined if none waits. */
  waits(origins: readonly number[], nowMs: number): number[] | undefined {
    const waits = origins.map(origin => this.of(origin)?.waitedMs(nowMs) ?? Number.POSITIVE_INFINITY)
    return waits.some(Number.isFinite) ? waits : undefined
  }

  #add(rank: number): ReceiveStream {
    const stream = this.#create(rank)
    this.#byRank[rank] = stream
    this.all.splice(this.all.findLastIndex(each => each.rank < rank) + 1, 0, stream)
    return stream
  }
}
