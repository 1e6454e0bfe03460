import { PARITY_MEMBERS_MAX } from '../multicast/parity-hold.js'
import { SMALL_GROUP } from '../multicast/round-trip.js'
import type { BulkStreams } from './bulk-streams.js'
import type { ReportDetails } from './flight.js'
import { Flight, type Measurement, type SentPackets } from './flight.js'
import type { LimitingReceivers } from './limiting-receivers.js'
import { Pacer } from './pacer.js'
import type { Path } from './path.js'
import type { RelayRepresentatives } from './relay-representatives.js'

/** Packets leave this much faster than a window per round trip, so that the window sets the rate (RFC 9002, 7.7). */
const PACING_GAIN = 1.25
/** Timers tick once a millisecond, and may be a tick late. */
const BURST_MS = 2
/** A sender that has not been blocked for a round trip plus this time is application-limited, and is not paced. */
const APP_LIMITED_MS = 10
/** A report is overdue after OVERDUE_DELAYS times the network delay, plus OVERDUE_MS for a late timer. */
const OVERDUE_DELAYS = 2
const OVERDUE_MS = 2
/**
 * Replaces OVERDUE_MS while other streams share the path, unless host stalls have been measured. This matters when four
 * senders fill a gigabit port (`four-1G`).
 */
const SHARED_OVERDUE_MS = 8
/** The report timeout until a delay has been measured. On a slow port, two requests can be this far apart. */
const FIRST_OVERDUE_MS = 50
/** Bounds on the round trip from which the pace and the timeouts are derived. */
const ROUND_TRIP_MS_MIN = 0.05
const ROUND_TRIP_MS_MAX = 250
/** For timeouts, the round trip is capped at this many times the network delay, plus the usual host stall. */
const ROUND_TRIP_DELAYS_MAX = 2
/** At least this many packets may be in flight, or reports would outnumber them. Pacing enforces smaller windows. */
const FLIGHT_PACKETS_MIN = 4
/** A window carries two report requests, or up to four if they would still be this many packets apart. */
const REQUEST_PACKETS = 8
/** With NACK suppression, repairing a gap takes up to this many round trips. */
const REPAIR_ROUND_TRIPS = 8
/**
 * With parity it takes up to this many. But the window never shrinks for that below what arrives in PARITY_QUEUE_MS
 * plus PARITY_STALLS host stalls, because long stalls of the sender and of a receiver can follow each other. The limit
 * keeps latency low when eleven members lose 5 % of the packets and stall for up to 30 ms (`eleven-loss5-pauses`).
 */
const PARITY_ROUND_TRIPS = 24
const PARITY_QUEUE_MS = 3
const PARITY_STALLS = 6
/** The first packet of a burst measures the round trip without a queue, at most this often. */
const BASE_PROBE_MS = 1_000

export interface CongestionControlOptions {
  readonly path: Path
  /** False in a Byzantine group, where receivers may lie: the stream waits for silent ones, and ignores policers. */
  readonly isCrashTolerant: boolean
  readonly packets: SentPackets
  readonly receivers: number
  readonly packetBytes: number
  /** The size of the smallest receive buffer, which all streams share. */
  readonly bufferBytes: number
  /** The flow-control window. */
  readonly bytesMax: number
  readonly streams: BulkStreams
  /** The number of this stream in `streams`. */
  readonly stream: number
}

/** Decides when the packets and repairs of one stream may leave: within its congestion window, and at its pace. */
export class CongestionControl {
  readonly path: Path
  readonly flight: Flight
  /** Undefined: every receiver answers every request. */
  limiting: LimitingReceivers | undefined
  /** Exists if a server may relay the stream. */
  representatives: RelayRepresentatives | undefined
  /** Number of streams at the receiver, if there is only one and it has reported that. */
  streamsAtReceiver = 1
  /** Some receiver's application blocks its event loop. More packets would only bury the heartbeats in its socket. */
  #hasBlockingReader = false
  readonly #options: CongestionControlOptions
  readonly #packets: SentPackets
  readonly #packetBytes: number
  readonly #pacer: Pacer
  readonly #repairPacer: Pacer
  #streams = 1
  /** How many bytes may be in flight. */
  #flightBytesMax = 0
  /** The window has room while the stream's `packedBytes` do not exceed this value. */
  #packedBytesMax = 0
  /** The stream's `packedBytes` at its last report request, and the distance between two requests. */
  #requestedBytes: number
  #spacingBytes = 0
  #isBaseProbeDue = true
  #baseProbedAtMs = Number.NEGATIVE_INFINITY
  /** When the round began, and how many bytes of all streams had arrived then. */
  #roundAtMs = Number.NEGATIVE_INFINITY
  #roundArrivedBytes = 0
  /** How many bytes of this stream have been added to `streams.arrivedBytes`. */
  #arrivedBytes: number
  /** Whether the sender has ever filled its window well before a report was overdue, as a bulk sender does. */
  #hasBurst = false
  /** For the current round; see `Round`. */
  #wasLimited = false
  #wasAppLimited = false
  #turnAtMs = 0
  #heldAtMs = Number.NEGATIVE_INFINITY

  constructor(options: CongestionControlOptions) {
    const { path, packets, receivers, packetBytes } = options
    this.path = path
    this.flight = new Flight(packets, receivers)
    this.#options = options
    this.#packets = packets
    this.#packetBytes = packetBytes
    this.#requestedBytes = this.#arrivedBytes = packets.packedBytes
    this.#pacer = new Pacer(path.controller.windowBytes)
    this.#repairPacer = new Pacer(path.controller.windowBytes)
    this.#resize(0)
  }

  /** Returns whether another packet may be opened. A refusal marks the round as limited by the window. */
  admitPacket(): boolean {
    const hasRoom = this.#packets.packedBytes <= this.#packedBytesMax
    if (hasRoom && this.#pacer.hasCredit) return true
    this.#hasBurst ||= !hasRoom && this.#turnAtMs < this.flight.unansweredSinceMs + FIRST_OVERDUE_MS / 2
    this.#wasLimited = true
    return false
  }

  /**
   * How many bytes may be sent before a packet must wait or request a report. Up to this number, the caller may skip
   * `admitPacket`, and call `spend` in place of `onPacketClosed`.
   */
  get freeBytes(): number {
    const { packedBytes } = this.#packets
    const { seenBytes } = this.flight
    if (this.#isBaseProbeDue && packedBytes === seenBytes) return 0
    const requestAtBytes = Math.max(this.#requestedBytes, seenBytes) + this.#spacingBytes
    return Math.max(0, Math.min(Math.min(this.#packedBytesMax, requestAtBytes) - packedBytes, this.#pacer.creditBytes))
  }

  /** See `Flight.onReport`. */
  onReport(receiver: number, seen: number, details: ReportDetails | undefined, promptAtMs: number): void {
    const taker = this.limiting ?? this.flight
    taker.onReport(receiver, seen, details, promptAtMs)
  }

  /** The receivers whose answers the window waits for. */
  get late(): number[] {
    return this.flight.late.filter(receiver => this.limiting?.ranks?.includes(receiver) ?? true)
  }

  spend(bytes: number): void {
    this.#pacer.spend(bytes)
  }

  get admitsRepair(): boolean {
    return this.#repairPacer.hasCredit
  }

  /** Whether the window is too full to wake a blocked writer. It opens when reports arrive or become overdue. */
  get awaitsReports(): boolean {
    const roomBytes = this.#packedBytesMax + this.#packetBytes - this.#packets.packedBytes
    return roomBytes < this.#wakeBytes()
  }

  onBlockingReader(isBlocking: boolean): void {
    this.#hasBlockingReader = isBlocking
  }

  #wakeBytes(): number {
    return Math.max(this.#packetBytes, this.#flightBytesMax / 8)
  }

  get isOpen(): boolean {
    return !this.awaitsReports && this.#pacer.hasCredit
  }

  /** Whether the receivers' buffers or flow control limit the window, rather than the network. */
  get isAtMax(): boolean {
    return this.path.controller.windowBytes >= this.#bytesMax() && !this.path.isLinkLimited
  }

  /** When to try a blocked packet again, or Infinity if none is blocked or only a report can unblock it. */
  get packetAtMs(): number {
    if (!this.#pacer.hasCredit) return this.#pacer.readyAtMs
    if (!this.awaitsReports) return Number.POSITIVE_INFINITY
    const creditMs = Math.max(1, this.#wakeBytes() / this.#silentBytesPerMs())
    return Math.max(this.#turnAtMs, this.flight.unansweredSinceMs + this.#overdueMs()) + creditMs
  }

  get repairAtMs(): number {
    return this.#repairPacer.readyAtMs
  }

  /** How long a repair is in transit. An earlier NACK for the same packet does not show that the repair was lost. */
  get repairMs(): number {
    const ms = Math.min(this.path.estimate.delayMs, ROUND_TRIP_MS_MAX)
    // A relay's queue can be longer. A repair for each repeated NACK would then keep it full.
    return this.isRelayed ? Math.max(ms, this.#representativesAwaitedMs()) : ms
  }

  /** For how long neither representative has answered. */
  #representativesAwaitedMs(): number {
    const nowMs = this.#turnAtMs
    return nowMs - Math.max(...this.representatives!.ranks.map(rank => this.flight.awaitedSinceMs(rank, nowMs)))
  }

  /** How long to wait for the reports on the last packet before sending a tail probe. */
  get reportsMs(): number {
    const { roundTripMs, delayMs, stallMs } = this.path.estimate
    // Under loss most round trips include the wait for a tail probe, so each wait would lengthen the next one
    // (random-loss.test.ts).
    const boundMs = ROUND_TRIP_DELAYS_MAX * delayMs + stallMs
    return Math.min(1.25 * Math.min(roundTripMs, boundMs), ROUND_TRIP_MS_MAX)
  }

  /** The next packet is full only for its padding. It is not worth a report from every receiver. */
  skipBaseProbe(): void {
    this.#isBaseProbeDue = false
  }

  /** Accounts for a new packet. Returns whether it should request a report. */
  onPacketClosed(bytes: number): boolean {
    const { packedBytes } = this.#packets
    const { seenBytes } = this.flight
    this.#pacer.spend(bytes)
    const isBaseProbe = this.#isBaseProbeDue && bytes === this.#packetBytes && packedBytes === seenBytes
    if (isBaseProbe) this.#isBaseProbeDue = false
    else if (packedBytes + bytes - Math.max(this.#requestedBytes, seenBytes) < this.#spacingBytes) return false
    this.#requestedBytes = packedBytes + bytes
    this.flight.request()
    return true
  }

  /** Accounts for a retransmission. It is also charged to the pacer of new packets, which gives repairs priority. */
  onRepairSent(bytes: number): void {
    this.#repairPacer.spend(bytes)
    this.#pacer.spend(bytes)
    this.flight.onRepairSent(bytes)
  }

  /** Called when the closed packets have been handed to the network. */
  onSent(nowMs: number): void {
    if (this.flight.onSent(nowMs)) this.#options.streams.markActive(this.#options.stream, nowMs)
  }

  /** Updates the window and the pacers from new reports and elapsed time. @param isHeld  the sender is blocked */
  beginTurn(nowMs: number, isHeld: boolean): void {
    const { path, flight } = this
    this.#turnAtMs = nowMs
    this.representatives?.tick(nowMs)
    if (isHeld) this.#heldAtMs = nowMs
    this.#wasAppLimited ||= this.isAppLimited
    this.onSent(nowMs)
    this.#streams = Math.max(this.#options.streams.count(nowMs), this.streamsAtReceiver)
    this.#options.streams.arrivedBytes += flight.arrivedBytes - this.#arrivedBytes
    this.#arrivedBytes = flight.arrivedBytes
    const roundTripMs = flight.evaluate(nowMs, this.#options.streams.isBehind)
    if (roundTripMs >= 0) path.estimate.addSample(roundTripMs)
    const round = flight.takeRound()
    if (round !== null) this.#endRound(round, nowMs)
    if (this.#isBaseProbeDue) this.#baseProbedAtMs = nowMs
    else this.#isBaseProbeDue = nowMs - this.#baseProbedAtMs >= BASE_PROBE_MS
    this.#resize(nowMs)
    this.#refill(nowMs)
  }

  #endRound(round: Measurement, nowMs: number): void {
    const { arrivedBytes } = this.#options.streams
    const durationMs = Math.max(ROUND_TRIP_MS_MIN, nowMs - this.#roundAtMs)
    const bytesPerMs = (arrivedBytes - this.#roundArrivedBytes) / durationMs
    this.path.estimate.updateMin(this.flight.baseMs)
    const load = {
      streams: this.#streams,
      knowsAllStreams: this.streamsAtReceiver === 1,
      isByzantine: !this.#options.isCrashTolerant,
    }
    const sender = { wasLimited: this.#wasLimited, wasAppLimited: this.#wasAppLimited }
    this.path.endRound({ bytesPerMs, durationMs, ...load, ...sender, ...round }, this.#bytesMax())
    this.#wasLimited = this.#wasAppLimited = false
    this.#roundAtMs = nowMs
    this.#roundArrivedBytes = arrivedBytes
  }

  /** Whether a server relays the stream to several receivers. */
  get isRelayed(): boolean {
    return this.representatives !== undefined && this.representatives.ranks.length > 0
  }

  get isAppLimited(): boolean {
    return this.#turnAtMs - this.#heldAtMs > this.path.estimate.delayMs + APP_LIMITED_MS
  }

  #bytesMax(): number {
    const bytesMax = this.#flowBytesMax()
    // Behind the standing queue of cross traffic, packets wait at the switch and not in a receive buffer. For example,
    // a TCP flow keeps a port's queue of 1 MiB filled, and the receivers' buffers have only 208 KiB (`tcp-q1024/208K`).
    return this.path.controller.hasExternalDelay
      ? bytesMax
      : Math.min(bytesMax, this.#options.bufferBytes / this.#streams)
  }

  /**
   * The flow-control window must last until a gap is repaired. If every round has a gap and NACKs are suppressed, that
   * takes several round trips, so the queue has to stay short. This happens when ten members on gigabit links each lose
   * 1 % of the packets (`ten-loss1`).
   */
  #flowBytesMax(): number {
    const { bytesMax, receivers } = this.#options
    const { windowBytes, randomLossRate } = this.path.controller
    const { leastMs, delayMs, stallMs } = this.path.estimate
    if (receivers <= SMALL_GROUP || randomLossRate * windowBytes <= this.#packetBytes) return bytesMax
    const pathBytes = (windowBytes * leastMs) / Math.max(ROUND_TRIP_MS_MIN, delayMs)
    const roundTrips = receivers <= PARITY_MEMBERS_MAX ? PARITY_ROUND_TRIPS : REPAIR_ROUND_TRIPS
    const queueMs = PARITY_QUEUE_MS + PARITY_STALLS * stallMs
    const repairBytes = Math.max(bytesMax / roundTrips, queueMs * this.path.deliveredBytesPerMs)
    return Math.min(bytesMax, Math.max(Math.min(bytesMax / REPAIR_ROUND_TRIPS, repairBytes), 2 * pathBytes))
  }

  #resize(nowMs: number): void {
    const { path, flight } = this
    const packetBytes = this.#packetBytes
    const bytes = Math.max(FLIGHT_PACKETS_MIN * packetBytes, Math.min(path.controller.windowBytes, this.#bytesMax()))
    this.#flightBytesMax = bytes
    const drainedBytes = Math.min(this.#drainedBytes(nowMs), this.limiting?.seenBytesMax ?? Number.POSITIVE_INFINITY)
    // New packets keep half of the window, because only their reports show that the repairs have arrived.
    const usableBytes = bytes - Math.min(flight.repairBytes, bytes / 2)
    this.#packedBytesMax = drainedBytes + usableBytes - packetBytes
    const packets = bytes / packetBytes
    const spacing = Math.max(packets / 4, Math.min(packets / 2, REQUEST_PACKETS))
    // A window that blocks its writer must hold a request. Small messages could postpone the tail probe for ever
    // (congestion-control.test.ts).
    this.#spacingBytes = packetBytes * Math.floor(Math.min(spacing, (usableBytes - this.#wakeBytes()) / packetBytes))
  }

  /** The time after which an unanswered report request is overdue. */
  #overdueMs(): number {
    const { delayMs, stallMs } = this.path.estimate
    if (!this.#options.isCrashTolerant || this.#hasBlockingReader) return Number.POSITIVE_INFINITY
    // Several streams can overflow a port, which then drops their requests, as when four senders start on links of 10
    // Mbit/s (`four-10M`). Sending more would make that worse.
    if (delayMs === 0) return this.#streams === 1 ? FIRST_OVERDUE_MS : Number.POSITIVE_INFINITY
    return OVERDUE_DELAYS * delayMs + (this.#streams > 1 && stallMs < OVERDUE_MS ? SHARED_OVERDUE_MS : OVERDUE_MS)
  }

  /** The rate at which the stream continues while a receiver is silent. */
  #silentBytesPerMs(): number {
    const { hasDeliveryRate, deliveredBytesPerMs, controller, estimate } = this.path
    // The first window can fill a slow port, where it also holds up the ARP reply that a receiver needs to answer
    // (slow-port.test.ts).
    if (this.#hasBurst && !hasDeliveryRate) return 0
    return Math.min(deliveredBytesPerMs, controller.windowBytes / estimate.delayMs)
  }

  /** How many bytes of the stream are no longer in flight. */
  #drainedBytes(nowMs: number): number {
    const { flight } = this
    const overdueMs = this.#overdueMs()
    if (!flight.hasSilent && nowMs <= flight.unansweredSinceMs + overdueMs) return flight.seenBytes
    // Two receivers hardly pause together, and more packets would only lengthen the queue in which theirs wait.
    if (this.isRelayed && this.#representativesAwaitedMs() > overdueMs) return flight.seenBytes
    const sizes = { windowBytes: this.#flightBytesMax, bufferBytes: this.#options.bufferBytes / this.#streams }
    return flight.drainedBytes({ overdueMs, bytesPerMs: this.#silentBytesPerMs(), ...sizes }, nowMs)
  }

  #refill(nowMs: number): void {
    const { windowBytes } = this.path.controller
    const bytesPerMsMax = this.#options.isCrashTolerant ? this.path.controller.bytesPerMsMax : Number.POSITIVE_INFINITY
    const { delayMs, roundTripMs, isCpuBound } = this.path.estimate
    // CPU-bound processes handle large bursts best, and their delay says nothing about the bandwidth of the path.
    const pathMs = Math.max(ROUND_TRIP_MS_MIN, isCpuBound ? 0 : delayMs)
    const bytesPerMs = Math.min((PACING_GAIN * windowBytes) / pathMs, bytesPerMsMax)
    // Pacing by the round trip to the farthest member would spread out each burst of a light sender, also for the near
    // members. Examples are ten bursts of offers or ten large replies a second, with one member 40 ms away
    // (`offers-far`, `replies-far`).
    const unpacedBytes = this.isAppLimited ? Math.min(windowBytes, bytesPerMs * pathMs) : 0
    // A busy event loop comes back later than the pacer has asked for, and may make up for that time. This matters when
    // four senders share a port and their processes often stall (`four` with long stalls).
    const lateMs = this.#pacer.hasCredit ? 0 : Math.min(nowMs - this.#pacer.readyAtMs - BURST_MS, pathMs)
    const burstBytes = Math.max(2 * this.#packetBytes, BURST_MS * bytesPerMs, unpacedBytes)
    this.#pacer.refill(bytesPerMs, burstBytes, nowMs, lateMs > 0 ? lateMs * bytesPerMs : 0)
    const windowMs = Math.max(ROUND_TRIP_MS_MIN, Math.min(roundTripMs, ROUND_TRIP_MS_MAX))
    this.#repairPacer.refill(Math.min(windowBytes / windowMs, bytesPerMsMax), this.#flightBytesMax, nowMs)
  }
}
