import { SMALL_GROUP } from '../multicast/round-trip.js'
import type { BulkStreams } from './bulk-streams.js'
import type { CongestionWindow } from './congestion-window.js'
import { Flight, type Measurement, type SentPackets } from './flight.js'
import { Pacer } from './pacer.js'

/** Packets leave this much faster than a window per round trip, so that the window sets the rate (RFC 9002, 7.7). */
const PACING_GAIN = 1.25
/** Timers tick once a millisecond, and may be a tick late. */
const BURST_MS = 2
/** A sender that waits for a processor has fewer turns, so a burst may last this part of a stall. */
const BURST_STALLS = 1 / 3
/** Longer bursts of several senders overflow a port's queue. */
const BURST_MS_MAX = 5
/** Bounds on the round trip from which the pace and the timeouts are derived. */
const ROUND_TRIP_MS_MIN = 0.05
const ROUND_TRIP_MS_MAX = 250
/** A round trip counts as at most this many times the network's delay, plus a stall. */
const ROUND_TRIP_DELAYS_MAX = 2
/** So many packets may always be in flight, or reports would outnumber them. Pacing holds a smaller window's rate. */
const FLIGHT_PACKETS_MIN = 4
/** A small window has two requests, and a large one four, but only if they are this many packets apart. */
const REQUEST_PACKETS = 8
/**
 * The part of a small window that lies between two requests while other streams are active. With a larger part, the
 * streams fall into step and wait together.
 */
const SHARED_SPACING = 0.6
/** Where NACKs are suppressed, a gap lasts up to so many round trips. */
const REPAIR_ROUND_TRIPS = 8
/** The first packet of a burst measures the round trip without a queue, at most this often. */
const BASE_PROBE_MS = 1_000

export interface CongestionControlOptions {
  readonly window: CongestionWindow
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
  readonly window: CongestionWindow
  readonly flight: Flight
  /** Number of streams at the receiver, if there is only one and it has reported that. */
  streamsAtReceiver = 1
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
  #wasLimited = false

  constructor(options: CongestionControlOptions) {
    const { window, packets, receivers, packetBytes } = options
    this.window = window
    this.flight = new Flight(packets, receivers)
    this.#options = options
    this.#packets = packets
    this.#packetBytes = packetBytes
    this.#requestedBytes = this.#arrivedBytes = packets.packedBytes
    this.#pacer = new Pacer(window.bytes)
    this.#repairPacer = new Pacer(window.bytes)
    this.#resize()
  }

  /** Whether another packet may be opened. */
  admitsPacket(): boolean {
    if (this.#packets.packedBytes <= this.#packedBytesMax && this.#pacer.hasCredit) return true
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

  /** The window has too little room to wake a writer, and only reports can open it. */
  get awaitsReports(): boolean {
    const roomBytes = this.#packedBytesMax + this.#packetBytes - this.#packets.packedBytes
    return roomBytes < Math.max(this.#packetBytes, this.#flightBytesMax / 8)
  }

  get isOpen(): boolean {
    return !this.awaitsReports && this.#pacer.hasCredit
  }

  /** The window is as large as the receivers allow, so it is not the network that fills it. */
  get isAtMax(): boolean {
    return this.window.bytes >= this.#bytesMax && !this.window.isLinkLimited
  }

  /** When the pace admits a packet again; infinite: it does now. */
  get packetAtMs(): number {
    return this.#pacer.hasCredit ? Number.POSITIVE_INFINITY : this.#pacer.readyAtMs
  }

  get repairAtMs(): number {
    return this.#repairPacer.readyAtMs
  }

  /** How long a repair takes at least, until a request shows that it was lost. */
  get repairMs(): number {
    return Math.min(this.window.delayMs, ROUND_TRIP_MS_MAX)
  }

  /** How long the reports on the last packet may take. */
  get reportsMs(): number {
    const { roundTripMs, delayMs, stallMs } = this.window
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

  /** A packet was resent. */
  repaired(bytes: number): void {
    this.#repairPacer.spend(bytes)
    this.flight.repaired(bytes)
  }

  /** The packets so far have left. */
  sent(nowMs: number): void {
    if (this.flight.sent(nowMs)) this.#options.streams.note(this.#options.stream, nowMs)
  }

  /** Takes the reports and the time since the last turn into account. */
  beginTurn(nowMs: number): void {
    const { window, flight } = this
    this.sent(nowMs)
    this.#streams = Math.max(this.#options.streams.count(nowMs), this.streamsAtReceiver)
    this.#options.streams.arrivedBytes += flight.seenBytes - this.#arrivedBytes
    this.#arrivedBytes = flight.seenBytes
    const roundTripMs = flight.evaluate(nowMs, this.#options.streams.isBehind)
    if (roundTripMs >= 0) window.measured(roundTripMs)
    const round = flight.takeRound()
    if (round !== null) this.#endRound(round, nowMs)
    if (this.#isBaseProbeDue) this.#baseProbedAtMs = nowMs
    else this.#isBaseProbeDue = nowMs - this.#baseProbedAtMs >= BASE_PROBE_MS
    this.#resize()
    this.#refill(nowMs)
  }

  #endRound(round: Measurement, nowMs: number): void {
    const { arrivedBytes } = this.#options.streams
    const bytesPerMs = (arrivedBytes - this.#roundArrivedBytes) / (nowMs - this.#roundAtMs)
    this.window.bound(this.flight.baseMs)
    this.window.adjust({ bytesPerMs, wasLimited: this.#wasLimited, streams: this.#streams, ...round }, this.#bytesMax)
    this.#wasLimited = false
    this.#roundAtMs = nowMs
    this.#roundArrivedBytes = arrivedBytes
  }

  get #bytesMax(): number {
    const bytesMax = this.#flowBytesMax
    // In a queue that other traffic keeps long, the packets wait at the switch and not in a receive buffer.
    return this.window.isCompeting ? bytesMax : Math.min(bytesMax, this.#options.bufferBytes / this.#streams)
  }

  /**
   * The flow-control window must last until a gap is repaired. If every round has a gap and NACKs are suppressed, that
   * takes several round trips, so the queue has to stay short.
   */
  get #flowBytesMax(): number {
    const { bytesMax, receivers } = this.#options
    const { bytes, lossRate, baseMs, lastingDelayMs } = this.window
    if (receivers <= SMALL_GROUP || lossRate * bytes <= this.#packetBytes) return bytesMax
    // Among many receivers, one often seems slow for a round by chance.
    const pathBytes = (bytes * baseMs) / lastingDelayMs
    return Math.min(bytesMax, Math.max(bytesMax / REPAIR_ROUND_TRIPS, 2 * pathBytes))
  }

  #resize(): void {
    const { window, flight } = this
    const packetBytes = this.#packetBytes
    const bytes = Math.max(FLIGHT_PACKETS_MIN * packetBytes, Math.min(window.bytes, this.#bytesMax))
    this.#flightBytesMax = bytes
    // New packets keep half of the window, because only their reports show that the repairs have arrived.
    this.#packedBytesMax = flight.seenBytes + bytes - Math.min(flight.repairBytes, bytes / 2) - packetBytes
    const packets = bytes / packetBytes
    this.#spacingBytes = packetBytes * Math.floor(Math.max(packets / 4, this.#spacingMin(packets)))
  }

  /** The least number of packets between two requests in a window of `packets`. It keeps the reports few. */
  #spacingMin(packets: number): number {
    // While this stream waits for its reports, the others keep the link busy. But it takes two requests in flight to
    // tell a stall from a queue, and stalls that count as a queue keep a small window small.
    if (this.#streams > 1 && !this.window.isErratic) return Math.min(SHARED_SPACING * packets, REQUEST_PACKETS)
    return Math.min(packets / 2, this.window.isLossy ? REQUEST_PACKETS / 2 : REQUEST_PACKETS)
  }

  #refill(nowMs: number): void {
    const { bytes, delayMs, roundTripMs, stallMs, isBusy } = this.window
    // Busy processes handle large bursts best, and their delay says nothing about the rate of the path.
    const bytesPerMs = (PACING_GAIN * bytes) / Math.max(ROUND_TRIP_MS_MIN, isBusy ? 0 : delayMs)
    const burstMs = Math.max(BURST_MS, Math.min(BURST_STALLS * stallMs, BURST_MS_MAX))
    this.#pacer.refill(bytesPerMs, Math.max(2 * this.#packetBytes, burstMs * bytesPerMs), nowMs)
    const windowMs = Math.max(ROUND_TRIP_MS_MIN, Math.min(roundTripMs, ROUND_TRIP_MS_MAX))
    this.#repairPacer.refill(bytes / windowMs, this.#flightBytesMax, nowMs)
  }
}
