import type { RoundTrip } from '../multicast/round-trip.js'
import { STATUS_MS } from '../multicast/tail-probe.js'
import type { Endpoint } from '../types.js'
import type { ControlBody } from '../wire/control-codec.js'
import type { tutti } from '../wire/generated/control.js'
import { distance, earlier } from '../wire/seqno.js'
import type { OrderedDelivery } from './ordered-delivery.js'
import type { ReceiveStream } from './receive-stream.js'
import type { SendStream } from './send-stream.js'

/**
 * Largest view in which urgent reports go to all members. In a larger one they go to each sender. The periodic status always goes to all.
 */
const REPORTS_TO_ALL_MAX = 16
/**
 * Shortest train that takes a report along. Its last data packet is padded to the full size, and the padding of a shorter train would
 * cost too much.
 */
const PIGGYBACK_PACKETS_MIN = 8

export interface ReportsOptions {
  /** By rank. */
  readonly endpoints: readonly Endpoint[]
  readonly rank: number
  readonly out: SendStream
  readonly delivery: OrderedDelivery
  /** By rank; null for this member itself. */
  readonly incoming: readonly (ReceiveStream | null)[]
  readonly random: () => number
  isStable(rank: number, seq: number): boolean
  control(to: Endpoint | null, body: ControlBody): void
}

/**
 * Reports to the other members which packets this one has received, and which ones its application has read.
 * - At the end of a turn, if a quarter of a window was read or a safe message arrived. In a small view, such a report travels with a long
 *   train that leaves in the same turn, and saves a datagram.
 * - About every STATUS_MS, with stamps that measure round trips.
 */
export class Reports {
  readonly safe: SafeReports
  /** Each member reports to all others. */
  readonly areToAll: boolean
  readonly #options: ReportsOptions
  readonly #echoes: Echoes
  /** The report of this turn has left with a train. */
  #isPiggybacked = false
  #statusAtMs: number

  constructor(options: ReportsOptions, nowMs: number) {
    const size = options.endpoints.length
    this.#options = options
    this.areToAll = reportsToAll(size)
    this.safe = new SafeReports(options.out.window.last)
    this.#echoes = new Echoes(size, options.rank)
    this.#statusAtMs = nowMs
  }

  /** When the next periodic status is due. */
  get statusAtMs(): number {
    return this.#statusAtMs
  }

  /** A status or an urgent report of member `rank` arrived. */
  received(rank: number, { echoes, stamp, asks }: tutti.Beat.$Properties, roundTrip: RoundTrip, nowMs: number): void {
    if (asks) this.safe.isRequested = true
    if (stamp) this.#echoes.stamped(rank, stamp, nowMs)
    this.#echoes.returned(echoes ?? [], roundTrip, nowMs)
  }

  /** Whether a train of so many packets takes a report along, because one is due now or soon. */
  mayPiggyback(packets: number): boolean {
    if (!this.areToAll || packets < PIGGYBACK_PACKETS_MIN) return false
    if (!this.#isPiggybacked && (this.#options.delivery.hasSafeNews || this.safe.isRequested)) return true
    for (const incoming of this.#options.incoming) if (incoming?.isReportNear) return true
    return false
  }

  /** The report that leaves with a train. */
  piggyback(): ControlBody {
    this.#isPiggybacked = true
    return { beat: this.#digest() }
  }

  /** Sends the reports that are due at the end of this turn. */
  report(nowMs: number): void {
    const { delivery, incoming, endpoints, isStable, control } = this.#options
    const { safe } = this
    const isSafeReport = safe.due(delivery.hasSafeNews, delivery.isSafeWaiting, nowMs)
    const isSafeDue = isSafeReport && (safe.asks || !this.#isPiggybacked)
    delivery.hasSafeNews = false
    this.#isPiggybacked = false
    let due = 0
    for (const each of incoming) if (each?.isReportDue) due++
    if (this.areToAll && (isSafeDue || due > 1)) return control(null, { beat: { ...this.#digest(), asks: safe.asks } })
    if (due === 0 && !isSafeDue) return
    for (const [rank, each] of incoming.entries()) {
      if (each === null) continue
      const { window, reader } = each
      const isAwaited = isSafeDue && !isStable(rank, window.received)
      if (!each.isReportDue && !isAwaited) continue
      const asks = isAwaited && safe.asks
      control(endpoints[rank], { report: { received: window.received, consumed: reader.consumed, asks } })
      each.reported()
    }
  }

  /** Whether the periodic status is due. The next one is due after about STATUS_MS. */
  isStatusDue(nowMs: number): boolean {
    if (nowMs < this.#statusAtMs) return false
    this.#statusAtMs = nowMs + STATUS_MS * (0.75 + this.#options.random() / 2 ** 33)
    return true
  }

  sendStatus(nowMs: number): void {
    this.#options.control(null, { beat: { ...this.#digest(), stamp: nowMs, echoes: this.#echoes.take(nowMs) } })
  }

  /** For every stream, the last packet received and the last one that the application has read. */
  #digest(): tutti.Beat.$Properties {
    const { out, incoming, delivery } = this.#options
    const { last } = out.window
    const received = incoming.map(each => each?.window.received ?? last)
    const consumed = delivery.readers.map(reader => reader.consumed)
    for (const each of incoming) each?.reported()
    return { received, consumed }
  }
}

/** Whether each member of a view of this size reports to all others. */
export const reportsToAll = (members: number): boolean => members <= REPORTS_TO_ALL_MAX

/** How long a member waits for the reports of others on a safe message before it requests them. The time doubles with each request. */
const REQUEST_MS_MIN = 4

/**
 * Decides when to report for safe messages, which are delivered once all members hold them: at the end of the turn in which one arrived,
 * when another member requests it, and again while a message waits here, because a report may have been lost.
 */
export class SafeReports {
  deadlineMs = Number.POSITIVE_INFINITY
  /** Another member requests a report of this one. */
  isRequested = false
  /** The next report requests those of the others. */
  asks = false
  /** Another member requests the number up to which all members hold this one's stream. */
  isStableWanted = false
  #intervalMs = REQUEST_MS_MIN
  #sentUpTo: number

  constructor(before: number) {
    this.#sentUpTo = before
  }

  /** Whether to report now. @param hasNews  a safe message has arrived  @param isWaiting  a safe message waits here */
  due(hasNews: boolean, isWaiting: boolean, nowMs: number): boolean {
    const { isRequested } = this
    this.isRequested = false
    this.asks = false
    if (!isWaiting) {
      this.deadlineMs = Number.POSITIVE_INFINITY
      return hasNews || isRequested
    }
    if (hasNews || this.deadlineMs === Number.POSITIVE_INFINITY) {
      this.#intervalMs = REQUEST_MS_MIN
      this.deadlineMs = nowMs + this.#intervalMs
      return hasNews || isRequested
    }
    if (nowMs < this.deadlineMs) return isRequested
    this.asks = true
    this.#intervalMs = Math.min(2 * this.#intervalMs, STATUS_MS)
    this.deadlineMs = nowMs + this.#intervalMs
    return true
  }

  /**
   * Whether to send the number up to which all members hold this one's stream. Up to packet `lastSafe` it is sent whenever it has risen.
   * Beyond that it is sent on request: a safe message of another sender may depend on those packets.
   */
  isStableDue(stable: number, lastSafe: number): boolean {
    const { isStableWanted } = this
    this.isStableWanted = false
    const upTo = earlier(stable, lastSafe)
    if (distance(upTo, this.#sentUpTo) <= 0) return isStableWanted
    this.#sentUpTo = upTo
    return true
  }
}

/** A measured round trip counts as at most this many times the known one. */
const OUTLIER = 4

/** Returns the stamps in the status messages of other members, and measures round trips with its own stamps that come back. */
class Echoes {
  readonly #self: number
  /** By rank: the last stamp, and when it arrived. */
  readonly #stamps: Float64Array
  readonly #stampedAtMs: Float64Array

  constructor(members: number, self: number) {
    this.#self = self
    this.#stamps = new Float64Array(members)
    this.#stampedAtMs = new Float64Array(members)
  }

  stamped(rank: number, stamp: number, nowMs: number): void {
    this.#stamps[rank] = stamp
    this.#stampedAtMs[rank] = nowMs
  }

  returned(echoes: readonly tutti.Echo.$Properties[], roundTrip: RoundTrip, nowMs: number): void {
    for (const { rank, stamp, held } of echoes) {
      if (rank !== this.#self) continue
      const roundTripMs = nowMs - (stamp ?? 0) - (held ?? 0)
      // NaN fails both comparisons. A longer time is that of a process that stalled, not of a network.
      if (!(roundTripMs >= 0 && roundTripMs <= STATUS_MS)) continue
      // Timeouts are a multiple of the group's round trip, so the weight of one outlier is limited. A network that has become slower shows
      // that more than once.
      roundTrip.measured(Math.min(roundTripMs, OUTLIER * roundTrip.groupMs))
    }
  }

  /** The echoes for the next status. */
  take(nowMs: number): tutti.Echo.$Properties[] {
    const echoes: tutti.Echo.$Properties[] = []
    for (let rank = 0; rank < this.#stamps.length; rank++) {
      if (this.#stampedAtMs[rank] === 0) continue
      echoes.push({ rank, stamp: this.#stamps[rank], held: nowMs - this.#stampedAtMs[rank] })
      this.#stampedAtMs[rank] = 0
    }
    return echoes
  }
}
