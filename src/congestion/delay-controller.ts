import type { Controller, Round } from './controller.js'
import { ForeignDelay } from './foreign-delay.js'
import { type PathEstimate, STALL_MS_MAX } from './path-estimate.js'
import { PolicerLimit } from './policer-limit.js'
import { RandomLoss } from './random-loss.js'

/** The smallest window of all streams together, and the smallest one of a single stream among many. */
const PACKETS_MIN = 8
const SHARED_PACKETS_MIN = 0.25
/** The delay to which a sender lets queues grow on a LAN. */
const QUEUE_MS = 4
/** Bounds on the factor by which a stream's share of the link scales its target queue. */
const TOLERANCE_MIN = 0.8
const TOLERANCE_MAX = 1.5
/** A shorter queue cannot be told from the noise of processes. */
const NOISE_MS = 1
/** A sender adds this part to a foreign delay. Flows share a link as they share its queue, so it gets about 40 %. */
const CLAIM = 0.3
/** A sender adds no such part beyond this delay, whoever has caused it: heartbeats wait in the same queue. */
const FOREIGN_MS_MAX = 150
/** Packets stay in order, so one that jitter delays holds up the next ones. So many times the jitter is no queue. */
const JITTERS = 6
/** The jitter that the bursts of several streams cause on any link. */
const SHARED_JITTER_MS = 0.3
/** The part of the window that is left after a loss from congestion (RFC 9438), and the least after any round. */
const AFTER_LOSS = 0.7
const DECREASE_MAX = 0.5
/** Below this share of their last peak, window and rate are no cause of loss. */
const BACKED_OFF = 0.9
/** The burst after such a stall can overflow a port, although the rate of the round is low. */
const BURST_STALL_MS = 8
/** At a higher rate of random loss, TCP leaves a link empty. */
const LOSSY = 0.02
/** Near its last peak, the window grows by itself in this time, and at least by this part in each round. */
const CREEP_MS = 300
const CREEP_MIN = 1 / 32

const goodputOf = ({ bytesPerMs, sent, lost }: Round): number => bytesPerMs * (1 - lost / sent)

/**
 * Fills the slowest link and keeps its queue short: docs/internals/congestion-control.md. The window shrinks when the
 * sender's own queue exceeds a target, or when more is lost than random loss explains.
 */
export class DelayController implements Controller {
  windowBytes: number
  readonly #packetBytes: number
  readonly #estimate: PathEstimate
  readonly #foreign = new ForeignDelay()
  readonly #randomLoss = new RandomLoss()
  readonly #policer = new PolicerLimit()
  /** The window and the goodput at which congestion last lost packets; 0: it never did. */
  #peakBytes = 0
  #peakBytesPerMs = 0
  /** The packets of that round. */
  #peakSent = 0
  #peakLost = 0
  #isStarting = true
  /** The next round still shows the window before the last decrease. */
  #isRecovering = false
  /** In the last round. */
  #hadQueue = false
  #wasLong = false

  constructor(initialBytes: number, packetBytes: number, estimate: PathEstimate) {
    this.windowBytes = initialBytes
    this.#packetBytes = packetBytes
    this.#estimate = estimate
  }

  get bytesPerMsMax(): number {
    return this.#policer.bytesPerMs
  }

  get randomLossRate(): number {
    return this.#randomLoss.rate
  }

  get hasForeignDelay(): boolean {
    return this.#foreign.ms > NOISE_MS
  }

  endRound(round: Round, bytesMax: number): boolean {
    const bytesMin = this.#bytesMin(round)
    const isRecovering = this.#isRecovering
    this.#isRecovering = false
    this.#judgeDelay(round)
    const isOverflow = this.#judgeLoss(round, isRecovering)
    this.#policer.endRound(round, round.leastDelayMs - this.#estimate.leastMs, this.windowBytes <= 2 * bytesMin)
    let bytes = this.windowBytes
    if (isOverflow) bytes = this.#afterLoss(round)
    else if (round.wasLimited) bytes = this.#afterDelay(round, isRecovering)
    // Flow control may hold a backlog back just before the window does.
    else if (!round.hasRested) bytes = Math.min(bytes, this.#afterDelay(round, isRecovering))
    // Under the limit for a policer, nothing else stops the window. It would flood the path once the policer has gone.
    const usableBytes = Math.min(bytesMax, 2 * this.bytesPerMsMax * Math.max(NOISE_MS, this.#estimate.delayMs))
    this.windowBytes = Math.max(bytesMin, Math.min(bytes, usableBytes))
    return isOverflow
  }

  #bytesMin({ streams }: Round): number {
    return this.#packetBytes * Math.max(SHARED_PACKETS_MIN, PACKETS_MIN / streams)
  }

  /** The delay that the streams of this member have caused. */
  get #queueMs(): number {
    return this.#estimate.delayMs - this.#estimate.leastMs - this.#foreign.ms
  }

  /**
   * The queue that the stalls of processes may feign. Long stalls would excuse all that a port can hold, and the sender
   * would starve TCP.
   */
  get #excusedMs(): number {
    const { stallMs } = this.#estimate
    return this.#randomLoss.rate > LOSSY ? stallMs : Math.min(stallMs, QUEUE_MS)
  }

  #judgeDelay(round: Round): void {
    this.#foreign.endRound(round, this.#estimate)
    // The only sender has caused no queue while nothing held it back.
    const wasLight = round.streams === 1 && round.hasRested
    const addedMs = round.leastDelayMs - this.#estimate.leastMs - this.#foreign.ms
    if (wasLight && addedMs > QUEUE_MS) this.#foreign.accept(round.leastDelayMs, this.#estimate, round.wasLimited)
  }

  /** Whether congestion has lost packets. Without a queue, a single packet is no sign of it. */
  #judgeLoss(round: Round, isRecovering: boolean): boolean {
    const { sent, lost } = round
    const hasQueue = this.#queueMs > Math.max(NOISE_MS, this.#excusedMs)
    const isAlone = round.streams === 1
    // The sender has not caused the loss of a calm round. Only another stream could fill a queue within that round.
    const isCalm = !isRecovering && !this.#hadQueue && (isAlone || !hasQueue) && this.#hasBackedOff(round)
    const isExcessive = lost > this.#randomLoss.lostMax(sent, isAlone) + (hasQueue ? 0 : 1)
    this.#randomLoss.add(sent, lost, isCalm)
    this.#hadQueue = hasQueue
    return isExcessive && !isRecovering && !(isCalm && isAlone && round.stallMs < BURST_STALL_MS)
  }

  /** A short queue overflows without a measurable delay. But the link is not full if the rate has fallen. */
  #hasBackedOff(round: Round): boolean {
    if (this.windowBytes >= BACKED_OFF * this.#peakBytes) return false
    return goodputOf(round) < BACKED_OFF * this.#peakBytesPerMs || this.windowBytes <= 2 * this.#bytesMin(round)
  }

  #afterLoss(round: Round): number {
    this.#peakBytes = this.windowBytes
    this.#peakBytesPerMs = goodputOf(round)
    this.#peakSent = round.sent
    this.#peakLost = round.lost
    const mayBeBurst = this.#mayBeBurst(round.streams === 1)
    return this.#decrease(mayBeBurst ? AFTER_LOSS : Math.min(AFTER_LOSS, 1 - round.lost / round.sent))
  }

  /** The window after a round that had a backlog, and lost no more than usual. */
  #afterDelay(round: Round, isRecovering: boolean): number {
    const bytes = this.windowBytes
    const { delayMs, stallMs } = this.#estimate
    const queueMs = this.#queueMs - this.#slackMs(round)
    const targetMs = this.#targetMs(round)
    // The queue must last as long as processes stall, or the link runs dry. But if the port cannot hold that much, a
    // sender that insists locks TCP out.
    const mayBeFull = round.streams === 1 && round.lost > 0 && this.#randomLoss.rate <= LOSSY
    const excessMs = mayBeFull
      ? this.#queueMs - 2 * targetMs
      : queueMs - Math.max(targetMs, stallMs) * this.#toleranceOf(round)
    const foreign = this.#foreign
    // A small window has few requests in each round, so a single stall can make the whole round seem long.
    const isDoubtful = !this.#wasLong && round.streams > 1 && round.jitterMs > NOISE_MS
    this.#wasLong = excessMs > 0
    if (excessMs <= 0) {
      foreign.settle()
      return bytes + this.#increase(round, queueMs, targetMs)
    }
    if (isRecovering || isDoubtful) return bytes
    const isInVain = foreign.isInVain(round, bytes)
    if (!isInVain && bytes > this.#bytesMin(round)) return this.#decrease(Math.min(0.9, 1 - excessMs / delayMs))
    const { yieldedBytes } = foreign
    foreign.accept(delayMs, this.#estimate)
    // The smallest window may itself fill a slow link. Otherwise the sender takes back what it has given up.
    return isInVain && foreign.ms < FOREIGN_MS_MAX ? yieldedBytes : bytes
  }

  /** A stream with less than its share tolerates a longer queue than the others, so these yield first. */
  #toleranceOf({ streams, bytesPerMs }: Round): number {
    if (streams === 1) return 1
    const fairBytes = (bytesPerMs * this.#estimate.delayMs) / streams
    return Math.max(TOLERANCE_MIN, Math.min(Math.sqrt(fairBytes / this.windowBytes), TOLERANCE_MAX))
  }

  /** The delay that jitter explains. Packets and the bursts of other streams make a queue zigzag too. */
  #slackMs({ streams, jitterMs, bytesPerMs }: Round): number {
    const netMs =
      jitterMs - (Math.max(1, streams / 2) * this.#packetBytes) / bytesPerMs - (streams > 1 ? SHARED_JITTER_MS : 0)
    return Math.max(0, JITTERS * netMs - this.#foreign.ms)
  }

  /** The queue that this member's streams aim at if no process stalls. */
  #targetMs({ streams }: Round): number {
    const { isBusy, leastMs } = this.#estimate
    const foreignMs = this.#foreign.ms
    const claimMs = Math.min((CLAIM * foreignMs) / streams, FOREIGN_MS_MAX - foreignMs)
    return Math.max(isBusy ? STALL_MS_MAX : QUEUE_MS - foreignMs, 2 * NOISE_MS, leastMs / 4, claimMs)
  }

  /** All streams together add a packet, like one TCP flow. A short queue allows more, except near a loss. */
  #increase({ streams, sentBytes, hasRested }: Round, queueMs: number, targetMs: number): number {
    const bytes = this.windowBytes
    let fastBytes = 0
    const shortMs = Math.max(targetMs - QUEUE_MS / 2, Math.max(targetMs, this.#excusedMs) / 2)
    if (this.#isStarting && queueMs < Math.min(shortMs, QUEUE_MS / 2)) fastBytes = hasRested ? sentBytes : bytes
    else if (queueMs < shortMs) fastBytes = bytes / (queueMs <= NOISE_MS ? 4 : 8)
    if (this.#isPeakReal(streams === 1)) {
      const creepBytes = bytes * Math.max(CREEP_MIN, this.#estimate.delayMs / CREEP_MS)
      fastBytes = Math.min(fastBytes, Math.max(creepBytes, Math.abs(bytes - this.#peakBytes) / 4))
    }
    return Math.max(this.#packetBytes / streams, fastBytes)
  }

  /** The last loss may have been a long random burst, or have come before the sender knew the path's loss rate. */
  #isPeakReal(isAlone: boolean): boolean {
    return !this.#mayBeBurst(isAlone) && this.#peakLost > this.#randomLoss.lostMax(this.#peakSent, isAlone)
  }

  #mayBeBurst(isAlone: boolean): boolean {
    return isAlone && this.#randomLoss.rate > LOSSY && this.#randomLoss.isBursty
  }

  #decrease(factor: number): number {
    this.#isStarting = false
    this.#isRecovering = true
    return Math.max(DECREASE_MAX, factor) * this.windowBytes
  }
}
