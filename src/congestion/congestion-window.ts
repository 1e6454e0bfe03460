import { Competition, type Load } from './competition.js'
import type { Measurement } from './flight.js'
import { RandomLoss } from './random-loss.js'

/** The smallest window of all streams together, and the smallest one of a single stream among many. */
const PACKETS_MIN = 8
const SHARED_PACKETS_MIN = 0.25
/** A sender lets queues grow to this delay, to a quarter of the round trip, or to the length of stalls. */
const QUEUE_MS = 4
const STALL_MS_MAX = 50
/** After a lasting queue above QUEUE_MS has overflowed, stalls justify none for so many rounds. */
const CAUTIOUS_ROUNDS = 32
/** If the smallest windows cause a longer queue, it may grow by this factor. */
const LEAST_QUEUE_MARGIN = 1.5
/** Bounds on the factor by which a stream's share of the link scales its target queue. */
const TOLERANCE_MIN = 0.8
const TOLERANCE_MAX = 1.5
/** A shorter delay cannot be told from the jitter of processes. */
const JITTER_MS = 1
/**
 * No queue drains to this part of its delay from one round to the next. If the delay falls that far in more than
 * ERRATIC_SHARE of the rounds, processes are stalling.
 */
const ERRATIC_FALL = 1 / 3
const ERRATIC_SHARE = 0.04
/** The part of the window that is left after a loss from congestion (RFC 9438), and the least after any round. */
const AFTER_LOSS = 0.7
const DECREASE_MAX = 0.5
/** Below this share of their last peak, window and rate are no cause of loss. */
const BACKED_OFF = 0.9
/** At a higher rate of random loss, reports are often missing. */
const LOSSY = 0.02
/** A queue that is still long after so many decreases belongs to other traffic. */
const FOREIGN_ROUNDS = 3
/** A sender adds nothing to a longer queue, whoever has filled it: heartbeats wait in it. */
const CONTESTED_MS_MAX = 150
/** If the smallest window has met such a delay for so many rounds, it is the path's. */
const NEW_PATH_ROUNDS = 8
/** Above gigabit Ethernet, processors limit a stream before a link does. */
const LINK_BYTES_PER_MS_MAX = 160_000
/**
 * At a lower rate, padding saves a processor next to nothing, and large bursts overflow the likely link of 100 Mbit/s.
 */
const BUSY_BYTES_PER_MS_MIN = 20_000

/** What a sender has learnt in one round trip. */
export interface RoundSample extends Measurement, Load {
  /** The sender had more to send than the window or its pace allowed. */
  readonly wasLimited: boolean
}

const goodputOf = ({ bytesPerMs, sent, lost }: RoundSample): number => bytesPerMs * (1 - lost / sent)

/**
 * How many bytes of a stream may be in the network: docs/internals/congestion-control.md. The window changes once in
 * each round trip. It shrinks when a queue exceeds QUEUE_MS, or when more is lost than random loss explains. It belongs
 * to a path, and so outlives the views.
 */
export class CongestionWindow {
  bytes: number
  /** The shortest round trip so far, which has no queue in it. */
  baseMs = Number.POSITIVE_INFINITY
  /** The delay of the last round, and the smoothed round trip with all stalls; 0: none was measured. */
  delayMs = 0
  roundTripMs = 0
  /** The least delay of the last three rounds. */
  lastingDelayMs = 0
  /** For how long the processes of the path tend to stall. The queue must last that long, or the link runs dry. */
  stallMs = 0
  /** The network limits the stream rather than a processor, so bytes on the wire are worth more than time. */
  isLinkLimited = false
  /** The delays are those of processes that have too much to read. */
  isBusy = false
  readonly #packetBytes: number
  readonly #randomLoss = new RandomLoss()
  #competition: Competition | null = null
  /** On a slow link, the queue that even the smallest windows cause. */
  #leastQueueMs = 0
  /** The window and the goodput at which congestion last lost packets; 0: it never did. */
  #peakBytes = 0
  #peakBytesPerMs = 0
  /** The packets of that round. */
  #peakSent = 0
  #peakLost = 0
  #isStarting = true
  #hasNewPath = false
  /** The losses of this round are those of the window before the last decrease. */
  #isRecovering = false
  /** How many of the CAUTIOUS_ROUNDS are left. */
  #cautiousRounds = 0
  /** Number of rounds in a row with a long queue, and the window and the delay of the first. */
  #longRounds = 0
  #yieldedBytes = 0
  #yieldedMs = 0
  /** The share of the recent rounds in which the delay fell by more than a queue can. */
  #fallShare = 0
  /** The part of an erratic delay that has not lasted, and so may be a stall. */
  #doubtfulMs = 0
  /** The shares of the recent rounds in which the network was the limit, and in which a busy process was. */
  #linkShare = 0
  #busyShare = 0

  constructor(initialBytes: number, packetBytes: number) {
    this.bytes = initialBytes
    this.#packetBytes = packetBytes
  }

  /** The round trip has once been as short as that. Such a figure is too old to count after a change of the path. */
  bound(ms: number): void {
    if (!this.#hasNewPath) this.baseMs = Math.min(this.baseMs, ms)
  }

  /** All receivers have answered a request after `ms`. */
  measured(ms: number): void {
    this.baseMs = Math.min(this.baseMs, ms)
    this.roundTripMs = this.roundTripMs === 0 ? ms : this.roundTripMs + (ms - this.roundTripMs) / 8
  }

  /** Ends a round, after `measured`. @param bytesMax  this stream's share of the receive buffers */
  adjust(round: RoundSample, bytesMax: number): void {
    const { sent, lost, streams, wasLimited } = round
    const hadQueue = this.#hasSureQueue
    this.#noteDelay(round)
    const isOverflow = !this.#isRecovering && this.#isCongestionLoss(round)
    const isCalm = !this.#isRecovering && !hadQueue && this.#hasBackedOff(round)
    this.#randomLoss.add(sent, lost, isCalm)
    this.#isRecovering = false
    if (isOverflow && this.lastingDelayMs - this.baseMs > QUEUE_MS) this.#cautiousRounds = CAUTIOUS_ROUNDS
    else if (this.#cautiousRounds > 0) this.#cautiousRounds--
    if (wasLimited) this.#judgeLink(round, isOverflow)
    let bytes = this.bytes
    if (this.#competition !== null && wasLimited) bytes = this.#compete(this.#competition, round, isOverflow)
    else if (isOverflow) bytes = this.#afterLoss(round)
    else if (wasLimited) bytes = this.#next(round)
    this.bytes = Math.max(this.#bytesMin(streams), Math.min(bytes, bytesMax))
  }

  get isCompeting(): boolean {
    return this.#competition !== null
  }

  /** The share of the packets that the path loses at random. */
  get lossRate(): number {
    return this.#randomLoss.rate
  }

  get isLossy(): boolean {
    return this.#randomLoss.rate > LOSSY
  }

  /** The delays come and go as no queue does, so processes stall, whether or not the requests have shown that. */
  get isErratic(): boolean {
    return this.#fallShare > ERRATIC_SHARE
  }

  #noteDelay(round: RoundSample): void {
    const delayMs = Math.max(round.delayMs, this.baseMs)
    const hasFallen = this.#hasQueue && delayMs < ERRATIC_FALL * this.delayMs
    this.#fallShare += ((hasFallen ? 1 : 0) - this.#fallShare) / 32
    this.delayMs = delayMs
    this.lastingDelayMs = Math.max(round.lastingDelayMs, this.baseMs)
    this.#doubtfulMs = this.isErratic ? Math.max(0, delayMs - round.lastingDelayMs) : 0
    const stallMs = Math.min(round.stallMs, STALL_MS_MAX)
    this.stallMs += (stallMs - this.stallMs) / (stallMs > this.stallMs ? 4 : 16)
  }

  #bytesMin(streams: number): number {
    return this.#packetBytes * Math.max(SHARED_PACKETS_MIN, PACKETS_MIN / streams)
  }

  get #queueMs(): number {
    return this.delayMs - this.baseMs
  }

  get #hasQueue(): boolean {
    return this.#queueMs > JITTER_MS
  }

  /**
   * The queue is longer than stalls explain. If stalls counted as a queue, no round would be calm enough to learn
   * random loss.
   */
  get #hasSureQueue(): boolean {
    return this.#queueMs - this.#doubtfulMs > Math.max(JITTER_MS, this.#excusedMs)
  }

  /**
   * The queue in which stalls let the window grow fast, and loss pass for random. Long stalls would excuse all that a
   * port can hold, and the sender would starve TCP. On a lossy path, TCP leaves the link empty anyway.
   */
  get #excusedMs(): number {
    return this.isLossy ? this.stallMs : Math.min(this.stallMs, QUEUE_MS)
  }

  /** The port cannot hold the queue that stalls call for. A sender that kept it full would lock other flows out. */
  get #isCautious(): boolean {
    return this.#cautiousRounds > 0 && !this.isLossy
  }

  get #targetMs(): number {
    return Math.max(this.#steadyTargetMs, this.#isCautious ? 0 : this.stallMs)
  }

  /** The target queue if no process stalls. */
  get #steadyTargetMs(): number {
    return Math.max(this.isBusy ? STALL_MS_MAX : QUEUE_MS, this.baseMs / 4, this.#leastQueueMs)
  }

  /** Whether more was lost than chance explains. Without a queue, a single packet never is. */
  #isCongestionLoss({ sent, lost }: RoundSample): boolean {
    return lost > this.#randomLoss.lostMax(sent) + (this.#hasSureQueue ? 0 : 1)
  }

  /**
   * A short queue overflows without a delay that could be measured. But the link is not full if the rate has fallen.
   */
  #hasBackedOff(round: RoundSample): boolean {
    if (this.#hasSureQueue || this.bytes >= BACKED_OFF * this.#peakBytes) return false
    return goodputOf(round) < BACKED_OFF * this.#peakBytesPerMs || this.bytes <= 2 * this.#bytesMin(round.streams)
  }

  /** Processors are the limit if the rate is beyond common links, or if processes fall behind and nothing overflows. */
  #judgeLink({ bytesPerMs, isBusy }: RoundSample, isOverflow: boolean): void {
    const isLink = bytesPerMs < (isBusy && !isOverflow ? BUSY_BYTES_PER_MS_MIN : LINK_BYTES_PER_MS_MAX)
    this.#linkShare += ((isLink ? 1 : 0) - this.#linkShare) / 8
    this.#busyShare += ((isBusy && !isOverflow ? 1 : 0) - this.#busyShare) / 8
    this.isLinkLimited = this.#linkShare > (this.isLinkLimited ? 0.2 : 0.5)
    this.isBusy = !this.isLinkLimited && this.#busyShare > 0.3
  }

  /** Light loss beside a queue drains the queue, but leaves what fills the path: it may still be random. */
  #afterLoss(round: RoundSample): number {
    const { sent, lost } = round
    const drained = this.#hasQueue ? (this.baseMs + JITTER_MS / 2) / this.delayMs : 0
    this.#peakBytes = this.bytes
    this.#peakBytesPerMs = goodputOf(round)
    this.#peakSent = sent
    this.#peakLost = lost
    return this.#decrease(Math.min(Math.max(AFTER_LOSS, drained), 1 - lost / sent))
  }

  /** The window after a round that used all of it, and lost no more than usual. */
  #next(round: RoundSample): number {
    const { streams } = round
    const { bytes, delayMs } = this
    const excessMs = this.#queueMs - this.#targetMs * this.#toleranceOf(round)
    if (excessMs <= 0) {
      this.#longRounds = 0
      this.#leastQueueMs = Math.min(this.#leastQueueMs, LEAST_QUEUE_MARGIN * 2 * this.#queueMs)
      return bytes + this.#increase(streams)
    }
    if (excessMs <= this.#doubtfulMs && !this.#isCautious) return bytes + this.#packetBytes
    if (this.#longRounds++ === 0) [this.#yieldedBytes, this.#yieldedMs] = [bytes, delayMs]
    const isExcessive = this.#queueMs >= CONTESTED_MS_MAX
    if (isExcessive && this.#longRounds >= NEW_PATH_ROUNDS && bytes <= this.#bytesMin(streams)) return this.#restart()
    if (this.#longRounds <= FOREIGN_ROUNDS || isExcessive) return this.#decrease(Math.min(0.9, 1 - excessMs / delayMs))
    this.#competition = new Competition()
    // The sender takes back what has not shortened the queue, and needs a window that can be halved.
    const takenBytes = this.#yieldedBytes * Math.min(1, delayMs / this.#yieldedMs) ** 2
    return Math.max(bytes, takenBytes, 2 * this.#bytesMin(streams))
  }

  /** A stream with less than its share tolerates a longer queue than the others, so these yield first. */
  #toleranceOf({ streams, bytesPerMs }: RoundSample): number {
    if (streams === 1) return 1
    const fairBytes = (bytesPerMs * this.delayMs) / streams
    return Math.max(TOLERANCE_MIN, Math.min(Math.sqrt(fairBytes / this.bytes), TOLERANCE_MAX))
  }

  #restart(): number {
    this.baseMs = this.delayMs
    this.#isStarting = this.#hasNewPath = true
    this.#peakBytes = this.#longRounds = 0
    return this.bytes
  }

  #compete(competition: Competition, round: RoundSample, isOverflow: boolean): number {
    const { sent, lost, streams } = round
    const isContested = competition.isProbing ? this.#hasQueue : this.#queueMs > this.#targetMs
    if (!isContested || this.#queueMs >= CONTESTED_MS_MAX) {
      this.#endCompetition()
      return isOverflow ? this.#afterLoss(round) : this.bytes
    }
    const wasProbing = competition.isProbing
    const bytes = this.bytes * competition.next({ ...round, delayMs: this.delayMs }, isOverflow ? lost / sent : 0)
    if (wasProbing && !competition.isProbing && competition.isQueueOwn) {
      if (this.bytes <= this.#bytesMin(streams)) this.#leastQueueMs = LEAST_QUEUE_MARGIN * this.#queueMs
      this.#endCompetition()
    }
    return bytes
  }

  #endCompetition(): void {
    this.#competition = null
    this.#longRounds = 0
  }

  /**
   * All streams together add a packet, like one TCP flow. They add more while the queue is short, except near a loss.
   */
  #increase(streams: number): number {
    const { bytes } = this
    let fastBytes = 0
    if (!this.#hasQueue) fastBytes = this.#isStarting ? bytes : bytes / 4
    else if (this.#queueMs < Math.max(this.#steadyTargetMs, this.#excusedMs) / 2) fastBytes = bytes / 8
    // What was lost before the sender knew the path's loss rate may have been random after all.
    if (this.#peakBytes > 0 && this.#peakLost > this.#randomLoss.lostMax(this.#peakSent))
      fastBytes = Math.min(fastBytes, Math.max(bytes / 32, Math.abs(bytes - this.#peakBytes) / 4))
    return Math.max(this.#packetBytes / streams, fastBytes)
  }

  #decrease(factor: number): number {
    this.#isStarting = false
    this.#isRecovering = true
    return Math.max(DECREASE_MAX, factor) * this.bytes
  }
}
