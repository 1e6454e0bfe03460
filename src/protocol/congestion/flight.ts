import { invariant } from '../../base/errors.js'
import { distance, later, plus } from '../../wire/seqno.js'
import { LowWater } from '../multicast/stability.js'
import { UNTIMED } from './host-delay.js'
import { Jitter } from './jitter.js'
import { type SilencePolicy, SilentReceivers } from './silent-receivers.js'

/** Random loss at one receiver rarely exceeds twice the median of all receivers plus this many packets per round. */
const CHANCE_PACKETS = 2
/** Host delay beyond this counts as queueing, because heartbeats wait in the same sockets. */
const HOST_MS_MAX = 50
/**
 * A more recent request may have just missed the Wi-Fi beacon that woke a receiver from power saving. For example,
 * video frames go to a receiver whose access point holds its packets for up to 307 ms (`frames-doze`).
 */
const FRESH_MS = 5

/** The packets of a stream, as far as a `Flight` needs them. */
export interface SentPackets {
  readonly last: number
  readonly packedBytes: number
  bytesUpTo(seq: number): number
}

/** A packet that requests a report on its arrival. */
interface Request {
  readonly seq: number
  /** Total bytes retransmitted before this packet. */
  readonly repairedBytes: number
  sentMs: number
}

/** A silent receiver answered again at `atMs`, and took `drainMs` to answer the requests up to packet `upTo`. */
interface CatchUp {
  readonly atMs: number
  readonly upTo: number
  drainMs: number
}

/** What a receiver reports besides the packets that it has: see `Report` in proto/control.proto. */
export interface ReportDetails {
  readonly missed?: number | null | undefined
  readonly behind?: boolean | null | undefined
  readonly section?: boolean | null | undefined
  readonly held?: number | null | undefined
}

/** The measurements of one round trip, each taken at the worst receiver. */
export interface Measurement {
  /** The round-trip time in the network, and the longest time for which a host's event loop stalled. */
  readonly delayMs: number
  readonly stallMs: number
  /** Like `delayMs`, but without substituting the catch-up time for receivers that were silent. */
  readonly leastDelayMs: number
  /** As in `Jitter`. */
  readonly jitterMs: number
  /** The delay was measured while a process had stalled or had a backlog in its socket. */
  readonly isCpuBound: boolean
  /** In packets. */
  readonly sent: number
  readonly lost: number
  /** The bytes of these packets and of repairs, and for how long a report on them was outstanding. */
  readonly sentBytes: number
  readonly awaitedMs: number
}

/**
 * Tracks a stream's packets in flight. A packet has left the network once every receiver has seen it or a later one, so
 * a gap keeps nothing in flight. The receivers' reports also yield the delay and loss of each round.
 */
export class Flight {
  /** By receiver: the highest packet that it has seen. */
  readonly seen: LowWater
  /** A few receivers report for all, so there are no losses to compare theirs with. */
  isSampled = false
  readonly #packets: SentPackets
  /** The requests that some receiver has not answered, oldest first. */
  readonly #requests: Request[] = []
  readonly #silent = new SilentReceivers()
  #seenBytes: number
  #repairedBytes = 0
  #seenRepairedBytes = 0
  /** By receiver that has reported progress in this turn: what it had seen before. */
  #seenBefore = new Map<number, number>()
  /** By receiver: its shortest round trip in this round, or Infinity if it has answered no request. */
  readonly #delaysMs: Float64Array
  /** Like `#delaysMs`, without host delay and the waits caused by lost reports. */
  readonly #netDelaysMs: Float64Array
  /** The receivers that have answered again in this round after being silent. */
  readonly #catchUps = new Map<number, CatchUp>()
  readonly #jitter: Jitter
  /** By receiver: the shortest network round trip sampled in this turn, or Infinity. */
  readonly #samplesMs: Float64Array
  /** By receiver: the shortest network round trip ever sampled. */
  readonly #leastSamplesMs: Float64Array
  /** By receiver: for how long a section head has held back its last report. */
  readonly #heldMs: Float64Array
  /** By receiver: 1 if its last report said that it has a backlog in its socket. */
  readonly #isBehind: Uint8Array
  /** By receiver: 1 if either end had a backlog or had stalled when `#delaysMs` was sampled. */
  readonly #isCpuBound: Uint8Array
  /** By receiver: when it last answered a request. */
  readonly #answeredAtMs: Float64Array
  #answeredByAllAtMs = Number.NEGATIVE_INFINITY
  #awaitedMs = 0
  #stallMs = 0
  /** The receivers that have reported a loss in this turn. */
  readonly #lossReporters = new Set<number>()
  /** By receiver: how many packets it has missed, now and when the round began. */
  readonly #missed: Int32Array
  readonly #missedBefore: Int32Array
  /** The round covers the packets after `#roundFrom`, and ends when all have answered a request after `#roundUpTo`. */
  #roundFrom: number
  #roundFromBytes: number
  #roundUpTo: number
  #isRoundOver = false

  constructor(packets: SentPackets, receivers: number) {
    this.#packets = packets
    this.#seenBytes = this.#roundFromBytes = packets.packedBytes
    this.#roundFrom = this.#roundUpTo = packets.last
    this.seen = new LowWater(receivers, packets.last)
    this.#delaysMs = new Float64Array(receivers).fill(Number.POSITIVE_INFINITY)
    this.#netDelaysMs = this.#delaysMs.slice()
    this.#jitter = new Jitter(receivers)
    this.#samplesMs = this.#delaysMs.slice()
    this.#leastSamplesMs = this.#delaysMs.slice()
    this.#heldMs = new Float64Array(receivers)
    this.#isBehind = new Uint8Array(receivers)
    this.#isCpuBound = new Uint8Array(receivers)
    this.#answeredAtMs = new Float64Array(receivers)
    this.#missed = new Int32Array(receivers)
    this.#missedBefore = new Int32Array(receivers)
  }

  /** How many bytes of the stream every receiver has seen. */
  get seenBytes(): number {
    return this.#seenBytes
  }

  /** `seenBytes` plus the repairs that have arrived. */
  get arrivedBytes(): number {
    return this.#seenBytes + this.#seenRepairedBytes
  }

  /** Bytes of the repairs in flight. */
  get repairBytes(): number {
    return this.#repairedBytes - this.#seenRepairedBytes
  }

  /** The minimum network round trip to the farthest receiver, or Infinity until all have been sampled. */
  get baseMs(): number {
    return this.#leastSamplesMs.reduce((longestMs, ms) => Math.max(longestMs, ms), 0)
  }

  /**
   * The receivers that have not answered the oldest open request. If there is none, or a silent receiver keeps old
   * requests open, the receivers that have not reported the last packet.
   */
  get late(): number[] {
    const seq = (this.#silent.isEmpty ? this.#requests[0]?.seq : undefined) ?? this.#packets.last
    return [...this.#missed.keys()].filter(receiver => distance(seq, this.seen.of(receiver)) > 0)
  }

  /** When the oldest unanswered request was sent, or Infinity. */
  get unansweredSinceMs(): number {
    const sentMs = this.#requests[0]?.sentMs
    return sentMs === undefined || Number.isNaN(sentMs) ? Number.POSITIVE_INFINITY : sentMs
  }

  /** Whether a receiver is silent, or is still catching up after a silence. */
  get hasSilent(): boolean {
    return !this.#silent.isEmpty
  }

  /** How many bytes of the stream are no longer in flight, including an estimate for silent receivers. */
  drainedBytes(policy: SilencePolicy, nowMs: number): number {
    const { packedBytes } = this.#packets
    let drainedBytes = packedBytes
    for (let receiver = 0; receiver < this.#missed.length; receiver++) {
      const seenBytes = this.#packets.bytesUpTo(this.seen.of(receiver))
      const unansweredSinceMs = this.awaitedSinceMs(receiver, nowMs)
      const bytes = this.#silent.drainedBytesOf(receiver, seenBytes, packedBytes, unansweredSinceMs, policy, nowMs)
      drainedBytes = Math.min(drainedBytes, bytes)
    }
    return drainedBytes
  }

  /** Since when a report of that receiver has been outstanding. */
  awaitedSinceMs(receiver: number, nowMs: number): number {
    const request = this.#requests[this.#countUpTo(this.seen.of(receiver))]
    return Math.max(this.#answeredAtMs[receiver], request?.sentMs ?? nowMs)
  }

  /** Records that the next packet requests a report. */
  request(): void {
    this.#requests.push({ seq: plus(this.#packets.last, 1), repairedBytes: this.#repairedBytes, sentMs: Number.NaN })
  }

  onRepairSent(bytes: number): void {
    this.#repairedBytes += bytes
  }

  /** Stamps new requests with their send time. Returns whether there were any. */
  onSent(nowMs: number): boolean {
    const requests = this.#requests
    let i = requests.length
    while (i > 0 && Number.isNaN(requests[i - 1].sentMs)) requests[--i].sentMs = nowMs
    return i < requests.length
  }

  /** Records a receiver's report. @param promptAtMs  see `HostDelay.promptAtMs` */
  onReport(receiver: number, seen: number, details: ReportDetails | undefined, promptAtMs: number): void {
    const packets = this.#packets
    if (distance(seen, packets.last) > 0) seen = packets.last
    const before = this.seen.of(receiver)
    if (distance(seen, before) <= 0 || distance(packets.last, seen) < 0) return
    const missed = details?.missed
    if (missed != null && distance(missed, this.#missed[receiver]) > 0) {
      this.#missed[receiver] = missed
      this.#lossReporters.add(receiver)
    }
    const heldMs = details?.held ?? 0
    this.#isBehind[receiver] = details?.behind ? 1 : 0
    this.#heldMs[receiver] = heldMs > 0 ? heldMs : 0
    if (promptAtMs !== UNTIMED) this.#sample(receiver, before, seen, promptAtMs - this.#heldMs[receiver])
    if (this.#requests.length > 0 && !this.#seenBefore.has(receiver)) this.#seenBefore.set(receiver, before)
    if (!this.seen.raise(receiver, seen)) return
    invariant(distance(packets.last, this.seen.min) >= 0, 'only a packet that was sent leaves the network')
    this.#seenBytes = packets.bytesUpTo(this.seen.min)
    if (this.seen.min === packets.last) this.#seenRepairedBytes = this.#repairedBytes
  }

  /** Takes every receiver to have seen packet `seq`, whatever it has reported. */
  onSeenByAll(seq: number): void {
    if (distance(seq, this.seen.min) <= 0) return
    for (let receiver = 0; receiver < this.#missed.length; receiver++) this.onReport(receiver, seq, undefined, UNTIMED)
  }

  #sample(receiver: number, before: number, seen: number, answeredAtMs: number): void {
    const request = this.#requests[this.#countUpTo(seen) - 1]
    if (request === undefined || distance(request.seq, before) <= 0) return
    const ms = answeredAtMs - request.sentMs
    if (ms < this.#samplesMs[receiver]) this.#samplesMs[receiver] = ms
    // A step of the wall clock can make the host delay seem longer than the round trip.
    if (ms > 0 && ms < this.#leastSamplesMs[receiver]) this.#leastSamplesMs[receiver] = ms
  }

  /**
   * Evaluates the reports of a turn. Returns the round trip of a request that all have answered now, or NaN.
   * @param isBehind  the reports have waited among much data in this member's socket
   */
  evaluate(nowMs: number, isBehind = false): number {
    if (this.#seenBefore.size === 0) return Number.NaN
    for (const [receiver, before] of this.#seenBefore) this.#measure(receiver, before, nowMs, isBehind)
    // `clear` would allocate the new table in the old generation, in every turn.
    this.#seenBefore = new Map()
    if (this.#lossReporters.size > 0) this.#lossReporters.clear()
    const done = this.#requests.splice(0, this.#countUpTo(this.seen.min))
    const answered = done.at(-1)
    if (answered === undefined) return Number.NaN
    this.#awaitedMs += nowMs - Math.max(this.#answeredByAllAtMs, done[0].sentMs)
    this.#answeredByAllAtMs = nowMs
    this.#seenRepairedBytes = Math.max(this.#seenRepairedBytes, answered.repairedBytes)
    this.#isRoundOver = distance(answered.seq, this.#roundUpTo) > 0
    return nowMs - answered.sentMs
  }

  /**
   * Samples the delay to a receiver that has advanced from packet `before` in this turn. Not every host knows how long
   * a datagram has waited in its socket, so stalls are also inferred: a full link spaces requests out, and they are
   * answered one by one. If several are answered together although none was lost, a process has stalled, and only the
   * age of the next request counts as network delay.
   */
  #measure(receiver: number, before: number, nowMs: number, isBehind: boolean): void {
    const requests = this.#requests
    const from = this.#countUpTo(before)
    const to = this.#countUpTo(this.seen.of(receiver))
    if (to === from) return
    if (!this.#silent.isEmpty || this.#catchUps.size > 0) this.#timeCatchUp(receiver, before, nowMs)
    const hasStalled = to - from > 1 && !this.#lossReporters.has(receiver)
    const delayMs = nowMs - (requests[hasStalled ? to : to - 1]?.sentMs ?? nowMs)
    const silentMs = nowMs - Math.max(this.#answeredAtMs[receiver], requests[from].sentMs)
    const sampleMs = this.#samplesMs[receiver]
    this.#samplesMs[receiver] = Number.POSITIVE_INFINITY
    if (Number.isFinite(sampleMs)) {
      const heldMs = this.#heldMs[receiver]
      const hostMs = nowMs - requests[to - 1].sentMs - heldMs - sampleMs
      if (hasStalled) this.#stallMs = Math.max(this.#stallMs, silentMs - heldMs)
      // A host delay shorter than the queue does not leave the link idle, so it is not counted as a stall.
      else if (hostMs >= sampleMs) this.#stallMs = Math.max(this.#stallMs, Math.min(silentMs, hostMs))
      const netMs = Math.min(delayMs - heldMs, sampleMs + Math.max(0, hostMs - HOST_MS_MAX))
      this.#netDelaysMs[receiver] = Math.min(this.#netDelaysMs[receiver], netMs)
      this.#jitter.add(receiver, sampleMs)
    }
    this.#answeredAtMs[receiver] = nowMs
    if (delayMs >= this.#delaysMs[receiver]) return
    this.#delaysMs[receiver] = delayMs
    this.#isCpuBound[receiver] = isBehind || hasStalled ? 1 : this.#isBehind[receiver]
  }

  /**
   * Times how long a formerly silent receiver takes to catch up, and extends the round until it has. That time replaces
   * its stale round trips: a receiver that was paused catches up at once, and one behind a queue does not.
   */
  #timeCatchUp(receiver: number, before: number, nowMs: number): void {
    const seen = this.seen.of(receiver)
    const wasSilent = this.#silent.onAnswer(receiver, this.#packets.bytesUpTo(seen))
    const known = this.#catchUps.get(receiver)
    if (known !== undefined) {
      if (distance(known.upTo, before) > 0) known.drainMs = Math.min(nowMs - known.atMs, this.#samplesMs[receiver])
    } else if (wasSilent) {
      const upTo = this.#requests.findLast(({ sentMs }) => sentMs <= nowMs - FRESH_MS)?.seq ?? seen
      this.#catchUps.set(receiver, { atMs: nowMs, upTo, drainMs: 0 })
      this.#roundUpTo = later(this.#roundUpTo, plus(upTo, -1))
    }
  }

  /** Number of the open requests up to packet `seq`. Hundreds may wait for a silent receiver. */
  #countUpTo(seq: number): number {
    const requests = this.#requests
    let count = 0
    for (let end = requests.length; count < end;) {
      const middle = (count + end) >> 1
      if (distance(seq, requests[middle].seq) >= 0) count = middle + 1
      else end = middle
    }
    return count
  }

  /**
   * Returns the measurements of a completed round and begins the next one, or returns null.
   *
   * The wait for a report that replaces a lost one is not counted as delay (Karn's rule). Under heavy loss or in a
   * large group, nearly every round has such a wait, which would look like a queue that never drains
   * (random-loss.test.ts). It does count for a receiver that loses far more than the others, whose overflowing queue
   * may be dropping the requests (flight.test.ts).
   */
  takeRound(): Measurement | null {
    if (!this.#isRoundOver) return null
    const sent = distance(this.seen.min, this.#roundFrom)
    let [delayMs, leastDelayMs, lost, isCpuBound] = [0, 0, 0, true]
    const chanceMax = this.#lostByChanceMax()
    for (let receiver = 0; receiver < this.#missed.length; receiver++) {
      const missed = distance(this.#missed[receiver], this.#missedBefore[receiver])
      let ms = this.#netDelaysMs[receiver]
      if (Number.isFinite(ms)) leastDelayMs = Math.max(leastDelayMs, ms)
      ms = this.#catchUps.get(receiver)?.drainMs ?? ms
      if (missed > chanceMax && !Number.isFinite(ms)) ms = this.#delaysMs[receiver]
      if (Number.isFinite(ms) && ms > delayMs) [delayMs, isCpuBound] = [ms, this.#isCpuBound[receiver] === 1]
      lost = Math.max(lost, missed)
    }
    const sentBytes = this.arrivedBytes - this.#roundFromBytes
    const [stallMs, jitterMs, awaitedMs] = [this.#stallMs, this.#jitter.ms, this.#awaitedMs]
    this.#beginRound()
    return {
      delayMs,
      leastDelayMs,
      stallMs,
      jitterMs,
      isCpuBound,
      sent,
      lost: Math.min(lost, sent),
      sentBytes,
      awaitedMs,
    }
  }

  #beginRound(): void {
    this.#stallMs = this.#awaitedMs = 0
    this.#delaysMs.fill(Number.POSITIVE_INFINITY)
    this.#netDelaysMs.fill(Number.POSITIVE_INFINITY)
    if (this.#catchUps.size > 0) this.#catchUps.clear()
    this.#missedBefore.set(this.#missed)
    this.#isRoundOver = false
    this.#roundFrom = this.seen.min
    this.#roundFromBytes = this.arrivedBytes
    this.#roundUpTo = this.#packets.last
  }

  /** The most losses at one receiver in this round that are consistent with the other receivers' losses. */
  #lostByChanceMax(): number {
    if (this.isSampled) return Number.POSITIVE_INFINITY
    const losses = this.#missed.map((missed, receiver) => distance(missed, this.#missedBefore[receiver])).sort()
    return 2 * losses[losses.length >> 1] + CHANCE_PACKETS
  }
}
