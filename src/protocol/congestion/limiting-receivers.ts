import { distance, earlier, later, plus } from '../../wire/seqno.js'
import type { Topology } from '../../wire/topology.js'
import type { FlowControl } from '../multicast/flow-control.js'
import type { LowWater } from '../multicast/stability.js'
import type { Flight, ReportDetails, SentPackets } from './flight.js'
import { UNTIMED } from './host-delay.js'

/** When a sender slows down, every polled receiver reports that directly. More of them would swamp it. */
export const POLLED_MEMBERS_MAX = 300
/** With three polls in a flow-control window, one lost answer does not close it. */
const POLLS_PER_WINDOW = 3
const POLL_MS_MAX = 250
/** Answers to older polls are not timed. */
const POLLS_KEPT = 16
/**
 * A receiver becomes limiting if it answers this much later than the limiting ones, or loses twice as much plus this.
 */
const LATER_MS = 2
const MORE_LOSS = 0.01
/** It also does if one NACK requests this many packets, and twice what the limiting ones lose in NACK_SPAN packets. */
const OVERFLOW_PACKETS = 8
const NACK_SPAN = 100
/**
 * It also does if it is this many packets behind them. The sender then waits, until it has been silent for BACKLOG_MS
 * (limiting.test.ts).
 */
const BACKLOG_PACKETS = 16
const BACKLOG_MS = 250
/** The share of a delay that still counts at the next poll. A slow port has no queue just after a back-off. */
const LATE_DECAY = 0.75
/** Loss rates are averaged over about this many packets. */
const LOSS_PACKETS = 1_000
const STALE_PACKETS = 2 ** 24

interface PolledStream {
  readonly window: SentPackets
  readonly flow: FlowControl
  readonly received: LowWater
}

interface Poll {
  readonly seq: number
  sentMs: number
  /** The shortest round trip of an answer. */
  leastMs: number
}

/**
 * The few receivers of a large view that answer each request, like NORM's current limiting receiver (RFC 5740): the one
 * with the longest delay, and one that loses clearly more. The `Flight` takes their progress for everybody's. The
 * others answer only polls, which serve flow control and show whether one of them has become worse.
 *
 * Overlooking the bottleneck floods its port. So a receiver is added on suspicion, and removed only by its own reports
 * (limiting-receivers.test.ts).
 */
export class LimitingReceivers {
  /** Undefined until the second poll: every receiver answers. */
  ranks: number[] | undefined
  readonly #flight: Flight
  readonly #stream: PolledStream
  readonly #topology: Topology
  readonly #self: number
  readonly #fixed: (() => number[]) | undefined
  /** Limiting receivers that have not answered a poll as such. Nothing shows yet that they can be spared. */
  readonly #untried = new Set<number>()
  readonly #backlogs = new Map<number, { readonly seenBytes: number; readonly atMs: number }>()
  #announced: number[] | undefined
  readonly #polls: Poll[] = []
  /** The stream's `packedBytes` at the last poll and at the last request. */
  #polledBytes = 0
  #requestedBytes = 0
  #turnAtMs = 0
  /** What has happened in this turn. */
  #hasPolled = false
  #hasAnswers = false
  /**
   * These four are by source: each receiver, and then each again for the reports of its section. `#lateMs` is how long
   * after the first source it has answered polls.
   */
  readonly #lateMs: Float64Array
  readonly #lossRates: Float64Array
  readonly #seen: Int32Array
  readonly #missed: Int32Array
  /** By receiver: the losses that the flight has been told of. */
  readonly #counted: Int32Array

  /** @param fixed  returns the receivers that set the rate whatever the others report */
  constructor(flight: Flight, stream: PolledStream, topology: Topology, self: number, fixed?: () => number[]) {
    const { size } = topology
    this.#flight = flight
    this.#stream = stream
    this.#topology = topology
    this.#self = self
    this.#fixed = fixed
    this.#lateMs = new Float64Array(2 * size)
    this.#lossRates = new Float64Array(2 * size)
    this.#seen = new Int32Array(2 * size).fill(stream.window.last)
    this.#missed = new Int32Array(2 * size)
    this.#counted = new Int32Array(size)
  }

  /** The next packet requests a report. Returns whether it asks everybody, because the request after it is too late. */
  decidePoll(): boolean {
    const { window, flow } = this.#stream
    const nextBytes = 2 * window.packedBytes - this.#requestedBytes
    this.#requestedBytes = window.packedBytes
    const isOld = this.#turnAtMs - (this.#polls.at(-1)?.sentMs ?? Number.NEGATIVE_INFINITY) >= POLL_MS_MAX
    if (!isOld && nextBytes - this.#polledBytes <= flow.windowBytes / POLLS_PER_WINDOW) return false
    this.#polledBytes = window.packedBytes
    this.#hasPolled = true
    if (
      this.#polls.push({ seq: plus(window.last, 1), sentMs: Number.NaN, leastMs: Number.POSITIVE_INFINITY }) >
      POLLS_KEPT
    )
      this.#polls.shift()
    return true
  }

  /** See `Flight.onReport`. */
  onReport(receiver: number, seen: number, details: ReportDetails | undefined, promptAtMs: number): void {
    const flight = this.#flight
    if (receiver === this.#self) return flight.onReport(receiver, seen, details, promptAtMs)
    const { size } = this.#topology
    const source = details?.section ? size + receiver : receiver
    seen = earlier(seen, this.#stream.window.last)
    const packets = distance(seen, this.#seen[source])
    if (packets <= 0) return
    const lost = Math.max(0, distance(details?.missed ?? this.#missed[source], this.#missed[source]))
    this.#seen[source] = seen
    // A member of a section may not report by itself until the numbers have wrapped.
    this.#seen[receiver] = later(this.#seen[receiver], plus(seen, -STALE_PACKETS))
    this.#missed[source] = plus(this.#missed[source], lost)
    if (source === receiver) this.#noteBacklog(receiver, seen)
    const { ranks } = this
    const isLimiting = ranks?.includes(receiver)
    const lossRate = Math.min(1, lost / packets)
    this.#lossRates[source] -= (lossRate - this.#lossRates[source]) * Math.expm1(-packets / LOSS_PACKETS)
    const poll = this.#polls.findLast(({ seq }) => distance(seen, seq) >= 0 && distance(seen, seq) < packets)
    if (poll !== undefined && promptAtMs !== UNTIMED) this.#time(source, poll, details, promptAtMs)
    this.#hasAnswers ||= !isLimiting
    if (isLimiting === false) return
    // The first report of a new limiting receiver also covers packets of earlier rounds.
    this.#counted[receiver] += Math.round(lossRate * Math.max(0, distance(seen, flight.seen.of(receiver))))
    flight.onReport(
      receiver,
      seen,
      { missed: this.#counted[receiver], behind: details?.behind, held: details?.held },
      promptAtMs,
    )
    if (ranks === undefined) return
    flight.onSeenByAll(ranks.reduce((least, rank) => earlier(least, flight.seen.of(rank)), seen))
  }

  #noteBacklog(receiver: number, seen: number): void {
    if (this.ranks === undefined || this.#fixed !== undefined) return
    if (distance(this.#flight.seen.of(receiver), seen) < BACKLOG_PACKETS) return void this.#backlogs.delete(receiver)
    this.#add([receiver])
    this.#backlogs.set(receiver, { seenBytes: this.#stream.window.bytesUpTo(seen), atMs: this.#turnAtMs })
  }

  /** How many bytes have reached the receivers that are behind what the flight assumes, or Infinity. */
  get seenBytesMax(): number {
    let bytes = Number.POSITIVE_INFINITY
    for (const [receiver, { seenBytes, atMs }] of this.#backlogs) {
      // Its section or the sequencer may have reported for it.
      const hasCaughtUp = distance(this.#stream.received.of(receiver), this.#flight.seen.of(receiver)) >= 0
      if (hasCaughtUp || this.#turnAtMs - atMs > BACKLOG_MS) this.#backlogs.delete(receiver)
      else bytes = Math.min(bytes, seenBytes)
    }
    return bytes
  }

  #time(source: number, poll: Poll, details: ReportDetails | undefined, promptAtMs: number): void {
    // The answer of a section has passed two ports, and may have queued at both. Halving it keeps latency low when one
    // follower's link is ten times slower than the others (`followers-slow`).
    const ms = (promptAtMs - poll.sentMs - Math.max(0, details?.held ?? 0)) / (details?.section ? 2 : 1)
    if (!(ms >= 0)) return
    poll.leastMs = Math.min(poll.leastMs, ms)
    this.#lateMs[source] = Math.max(ms - poll.leastMs, LATE_DECAY * this.#lateMs[source])
    this.#untried.delete(source)
  }

  /** A receiver requests that many packets. An overflowing port may drop the polls that would reveal it. */
  onNack(receiver: number, packets: number): void {
    if (this.ranks === undefined || this.#fixed !== undefined) return
    if (packets >= OVERFLOW_PACKETS + 2 * NACK_SPAN * highest(this.#lossRates, this.ranks)) this.#add([receiver])
  }

  /** Returns the ranks if they must be announced: when they change, and with each poll, since that may be lost. */
  endTurn(nowMs: number): number[] | undefined {
    const hasPolled = this.#hasPolled
    this.#turnAtMs = nowMs
    if (hasPolled) for (const poll of this.#polls) poll.sentMs ||= nowMs
    if (hasPolled || this.#hasAnswers) this.#choose(hasPolled)
    this.#hasPolled = this.#hasAnswers = false
    if (!hasPolled && this.ranks === this.#announced) return undefined
    this.#announced = this.ranks
    return this.ranks
  }

  #choose(hasPolled: boolean): void {
    if (this.ranks === undefined) {
      if (this.#polls.length < 2 || distance(this.#flight.seen.min, this.#polls[1].seq) < 0) return
      this.ranks = this.#fixed?.() ?? []
      this.#flight.isSampled = true
    }
    if (this.#fixed !== undefined) {
      if (hasPolled) this.ranks = this.#fixed()
      return
    }
    if (hasPolled) this.#prune()
    this.#addWorst(this.#lateMs, highest(this.#lateMs, this.#sources()) + LATER_MS)
    this.#addWorst(this.#lossRates, 2 * highest(this.#lossRates, this.#sources()) + MORE_LOSS)
  }

  /** Where the figures of the limiting receivers are. Until one has been tried, those of its section stand for it. */
  #sources(): number[] {
    const { hasFollowers, size } = this.#topology
    return this.ranks!.map(rank => (hasFollowers && this.#untried.has(rank) ? size + rank : rank))
  }

  /** Adds the receiver or section with the highest value, if that exceeds `bar`. */
  #addWorst(bySource: Float64Array, bar: number): void {
    const topology = this.#topology
    const values = topology.hasFollowers ? bySource.subarray(topology.size) : bySource.subarray(0, topology.size)
    const others = [...values.keys()].filter(rank => rank !== this.#self)
    const worst = worstOf(values, others)
    if (values[worst] <= bar) return
    this.#add(topology.hasFollowers ? others.filter(rank => topology.headOf(rank) === topology.headOf(worst)) : [worst])
  }

  #add(ranks: number[]): void {
    const added = ranks.filter(rank => !this.ranks!.includes(rank))
    for (const rank of added) this.#untried.add(rank)
    if (added.length > 0) this.ranks = [...this.ranks!, ...added]
  }

  #prune(): void {
    const tried = this.ranks!.filter(rank => !this.#untried.has(rank))
    if (tried.length < 2) return
    const [slowest, lossiest] = [worstOf(this.#lateMs, tried), worstOf(this.#lossRates, tried)]
    const losesMore = this.#lossRates[lossiest] > 2 * this.#lossRates[slowest]
    this.ranks = [slowest, ...(losesMore ? [lossiest] : []), ...this.#untried]
  }
}

const worstOf = (values: Float64Array, ranks: readonly number[]): number =>
  ranks.reduce((worst, rank) => (values[rank] > values[worst] ? rank : worst))

const highest = (values: Float64Array, ranks: readonly number[]): number =>
  ranks.length === 0 ? Number.NEGATIVE_INFINITY : values[worstOf(values, ranks)]
