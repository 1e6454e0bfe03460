import { SMALL_GROUP } from '../multicast/round-trip.js'
import type { BulkStreams } from './bulk-streams.js'
import { Flight, type Measurement, type SentPackets } from './flight.js'
import { Pacer } from './pacer.js'
import type { Path } from './path.js'

/** Packets leave this much faster than a window per round trip, so that the window sets the rate (RFC 9002, 7.7). */
const PACING_GAIN = 1.25
/** Timers tick once a millisecond, and may be a tick late. */
const BURST_MS = 2
/** A sender that nothing has held back for a round trip and this time may send its whole window at once. */
const RESTED_MS = 10
/** An answer is overdue after so many times the network's delay, plus the time of a late timer. */
const OVERDUE_DELAYS = 2
const OVERDUE_MS = 2
/** That time beside other streams, unless processes are known to stall. */
const SHARED_OVERDUE_MS = 8
/** The whole wait before the first round has ended. A slow port takes long for the packets between two requests. */
const FIRST_OVERDUE_MS = 50
/** Bounds on the round trip from which the pace and the timeouts are derived. */
const ROUND_TRIP_MS_MIN = 0.05
const ROUND_TRIP_MS_MAX = 250
/** A round trip counts as at most this many times the network's delay, plus a stall. */
const ROUND_TRIP_DELAYS_MAX = 2
/** So many packets may always be in flight, or reports would outnumber them. Pacing holds a smaller window's rate. */
const FLIGHT_PACKETS_MIN = 4
/** A small window has two requests, and a large one four, but only if they are this many packets apart. */
const REQUEST_PACKETS = 8
/** Where NACKs are suppressed, a gap lasts up to so many round trips. */
const REPAIR_ROUND_TRIPS = 8
/** The first packet of a burst measures the round trip without a queue, at most this often. */
const BASE_PROBE_MS = 1_000

export interface CongestionControlOptions {
  readonly path: Path
  /** False: the receivers may lie. The stream then waits for silent ones, and no claim of loss limits its rate. */
  readonly isTrusting: boolean
  readonly packets: SentPackets
  readonly receivers: number
  readonly packetBytes: number
  /** What the smallest receive buffer holds, for all streams. */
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
  /** Number of streams at the receiver, if there is only one and it has reported that. */
  streamsAtReceiver = 1
  /** Some receiver's application blocks its event loop. More packets would only bury the heartbeats in its socket. */
  hasBusyReader = false
  readonly #options: CongestionControlOptions
  readonly #packets: SentPackets
  readonly #packetBytes: number
  readonly #pacer: Pacer
  readonly #repairPacer: Pacer
  #streams = 1
  /** How many bytes may be in flight. */
  #flightBytesMax = 0
  /** The window has room as long as the stream has no more bytes than this. */
  #packedBytesMax = 0
  /** The length of the stream at its last request, and the bytes between two requests. */
  #requestedBytes: number
  #spacingBytes = 0
  #isBaseProbeDue = true
  #baseProbedAtMs = Number.NEGATIVE_INFINITY
  /** When the round began, and how many bytes of all streams had arrived then. */
  #roundAtMs = Number.NEGATIVE_INFINITY
  #roundArrivedBytes = 0
  /** How many bytes of this stream have been added to `streams.arrivedBytes`. */
  #arrivedBytes: number
  /** The sender has filled its window long before an answer could be overdue, so it is no modest feed. */
  #hasBurst = false
  /** Of this round. */
  #wasLimited = false
  #hasRested = false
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

  /** Whether another packet may be opened. */
  admitsPacket(): boolean {
    const hasRoom = this.#packets.packedBytes <= this.#packedBytesMax
    if (hasRoom && this.#pacer.hasCredit) return true
    this.#hasBurst ||= !hasRoom && this.#turnAtMs < this.flight.owedSinceMs + FIRST_OVERDUE_MS / 2
    this.#wasLimited = true
    return false
  }

  /**
   * How many bytes may leave before a packet must wait or request a report. Below this number, the caller may skip
   * `admitsPacket` and call `spend` in place of `closing`.
   */
  get freeBytes(): number {
    const { packedBytes } = this.#packets
    const { seenBytes } = this.flight
    if (this.#isBaseProbeDue && packedBytes === seenBytes) return 0
    const requestAtBytes = Math.max(this.#requestedBytes, seenBytes) + this.#spacingBytes
    return Math.max(0, Math.min(Math.min(this.#packedBytesMax, requestAtBytes) - packedBytes, this.#pacer.creditBytes))
  }

  spend(bytes: number): void {
    this.#pacer.spend(bytes)
  }

  get admitsRepair(): boolean {
    return this.#repairPacer.hasCredit
  }

  /** The window has too little room to wake a writer, until reports arrive or are overdue. */
  get awaitsReports(): boolean {
    const roomBytes = this.#packedBytesMax + this.#packetBytes - this.#packets.packedBytes
    return roomBytes < this.#wakeBytes
  }

  get #wakeBytes(): number {
    return Math.max(this.#packetBytes, this.#flightBytesMax / 8)
  }

  get isOpen(): boolean {
    return !this.awaitsReports && this.#pacer.hasCredit
  }

  /** The window is as large as the receivers allow, so it is not the network that fills it. */
  get isAtMax(): boolean {
    return this.path.controller.windowBytes >= this.#bytesMax && !this.path.isLinkLimited
  }

  /** When time alone may admit a packet again; infinite: one is admitted now, or only reports can do that. */
  get packetAtMs(): number {
    if (!this.#pacer.hasCredit) return this.#pacer.readyAtMs
    if (!this.awaitsReports) return Number.POSITIVE_INFINITY
    const creditMs = Math.max(1, this.#wakeBytes / this.#silentBytesPerMs)
    return Math.max(this.#turnAtMs, this.flight.owedSinceMs + this.#overdueMs) + creditMs
  }

  get repairAtMs(): number {
    return this.#repairPacer.readyAtMs
  }

  /** How long a repair takes at least, until a request shows that it was lost. */
  get repairMs(): number {
    return Math.min(this.path.estimate.delayMs, ROUND_TRIP_MS_MAX)
  }

  /** How long the reports on the last packet may take. */
  get reportsMs(): number {
    const { roundTripMs, delayMs, stallMs } = this.path.estimate
    // Under loss most round trips include the wait for a tail probe, so each wait would lengthen the next one.
    const boundMs = ROUND_TRIP_DELAYS_MAX * delayMs + stallMs
    return Math.min(1.25 * Math.min(roundTripMs, boundMs), ROUND_TRIP_MS_MAX)
  }

  /** A packet of so many bytes follows the last one. Returns whether it requests a report. */
  closing(bytes: number): boolean {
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

  /** A packet was resent. It takes its time from the new packets, which therefore cannot hold repairs back. */
  repaired(bytes: number): void {
    this.#repairPacer.spend(bytes)
    this.#pacer.spend(bytes)
    this.flight.repaired(bytes)
  }

  /** The packets so far have left. */
  sent(nowMs: number): void {
    if (this.flight.sent(nowMs)) this.#options.streams.note(this.#options.stream, nowMs)
  }

  /** Takes the reports and the time since the last turn into account. @param isHeld  messages may be waiting */
  beginTurn(nowMs: number, isHeld: boolean): void {
    const { path, flight } = this
    this.#turnAtMs = nowMs
    if (isHeld) this.#heldAtMs = nowMs
    this.#hasRested ||= this.#isRested
    this.sent(nowMs)
    this.#streams = Math.max(this.#options.streams.count(nowMs), this.streamsAtReceiver)
    this.#options.streams.arrivedBytes += flight.arrivedBytes - this.#arrivedBytes
    this.#arrivedBytes = flight.arrivedBytes
    const roundTripMs = flight.evaluate(nowMs, this.#options.streams.isBehind)
    if (roundTripMs >= 0) path.estimate.measured(roundTripMs)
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
    this.path.estimate.bound(this.flight.baseMs)
    const load = { streams: this.#streams, knowsAllStreams: this.streamsAtReceiver === 1 }
    const sender = { wasLimited: this.#wasLimited, hasRested: this.#hasRested }
    this.path.endRound({ bytesPerMs, durationMs, ...load, ...sender, ...round }, this.#bytesMax)
    this.#wasLimited = this.#hasRested = false
    this.#roundAtMs = nowMs
    this.#roundArrivedBytes = arrivedBytes
  }

  get #isRested(): boolean {
    return this.#turnAtMs - this.#heldAtMs > this.path.estimate.delayMs + RESTED_MS
  }

  get #bytesMax(): number {
    const bytesMax = this.#flowBytesMax
    // In a queue that other traffic keeps long, the packets wait at the switch and not in a receive buffer.
    return this.path.controller.hasForeignDelay
      ? bytesMax
      : Math.min(bytesMax, this.#options.bufferBytes / this.#streams)
  }

  /**
   * The flow-control window must last until a gap is repaired. If every round has a gap and NACKs are suppressed, that
   * takes several round trips, so the queue has to stay short.
   */
  get #flowBytesMax(): number {
    const { bytesMax, receivers } = this.#options
    const { windowBytes, randomLossRate } = this.path.controller
    const { leastMs, delayMs } = this.path.estimate
    if (receivers <= SMALL_GROUP || randomLossRate * windowBytes <= this.#packetBytes) return bytesMax
    const pathBytes = (windowBytes * leastMs) / Math.max(ROUND_TRIP_MS_MIN, delayMs)
    return Math.min(bytesMax, Math.max(bytesMax / REPAIR_ROUND_TRIPS, 2 * pathBytes))
  }

  #resize(nowMs: number): void {
    const { path, flight } = this
    const packetBytes = this.#packetBytes
    const bytes = Math.max(FLIGHT_PACKETS_MIN * packetBytes, Math.min(path.controller.windowBytes, this.#bytesMax))
    this.#flightBytesMax = bytes
    // New packets keep half of the window, because only their reports show that the repairs have arrived.
    this.#packedBytesMax = this.#leftBytes(nowMs) + bytes - Math.min(flight.repairBytes, bytes / 2) - packetBytes
    const packets = bytes / packetBytes
    this.#spacingBytes = packetBytes * Math.floor(Math.max(packets / 4, Math.min(packets / 2, REQUEST_PACKETS)))
  }

  /** After how long an answer is overdue. */
  get #overdueMs(): number {
    const { delayMs, stallMs } = this.path.estimate
    if (!this.#options.isTrusting || this.hasBusyReader) return Number.POSITIVE_INFINITY
    // Several streams overflow a port, which then drops their requests. Going on would add to that.
    if (delayMs === 0) return this.#streams === 1 ? FIRST_OVERDUE_MS : Number.POSITIVE_INFINITY
    return OVERDUE_DELAYS * delayMs + (this.#streams > 1 && stallMs < OVERDUE_MS ? SHARED_OVERDUE_MS : OVERDUE_MS)
  }

  /** The rate that the stream keeps while a receiver is silent. */
  get #silentBytesPerMs(): number {
    const { isProven, provenBytesPerMs, controller, estimate } = this.path
    // The first window can fill a slow port, where it also holds up the ARP reply that a receiver needs to answer.
    if (this.#hasBurst && !isProven) return 0
    return Math.min(provenBytesPerMs, controller.windowBytes / estimate.delayMs)
  }

  /** How many bytes of the stream are no longer in flight. */
  #leftBytes(nowMs: number): number {
    const { flight } = this
    const overdueMs = this.#overdueMs
    if (!flight.hasAbsent && nowMs <= flight.owedSinceMs + overdueMs) return flight.seenBytes
    const sizes = { windowBytes: this.#flightBytesMax, bufferBytes: this.#options.bufferBytes / this.#streams }
    return flight.leftBytes({ overdueMs, bytesPerMs: this.#silentBytesPerMs, ...sizes }, nowMs)
  }

  #refill(nowMs: number): void {
    const { windowBytes } = this.path.controller
    const bytesPerMsMax = this.#options.isTrusting ? this.path.controller.bytesPerMsMax : Number.POSITIVE_INFINITY
    const { delayMs, roundTripMs, isBusy } = this.path.estimate
    // Busy processes handle large bursts best, and their delay says nothing about the rate of the path.
    const pathMs = Math.max(ROUND_TRIP_MS_MIN, isBusy ? 0 : delayMs)
    const bytesPerMs = Math.min((PACING_GAIN * windowBytes) / pathMs, bytesPerMsMax)
    // Otherwise the round trip to the farthest member would spread each frame of a feed out for the near ones too.
    const restedBytes = this.#isRested ? Math.min(windowBytes, bytesPerMs * pathMs) : 0
    this.#pacer.refill(bytesPerMs, Math.max(2 * this.#packetBytes, BURST_MS * bytesPerMs, restedBytes), nowMs)
    const windowMs = Math.max(ROUND_TRIP_MS_MIN, Math.min(roundTripMs, ROUND_TRIP_MS_MAX))
    this.#repairPacer.refill(Math.min(windowBytes / windowMs, bytesPerMsMax), this.#flightBytesMax, nowMs)
  }
}
