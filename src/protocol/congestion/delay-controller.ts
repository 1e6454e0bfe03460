import type { Controller, Round } from './controller.js'
import { ExternalDelay } from './external-delay.js'
import { type PathEstimate, STALL_MS_MAX } from './path-estimate.js'
import { PolicerLimit } from './policer-limit.js'
import { RandomLoss } from './random-loss.js'

/** The minimum window in packets: for all streams together, and for each one of many. */
const PACKETS_MIN = 8
const SHARED_PACKETS_MIN = 0.25
/** The target queueing delay on a LAN. */
const QUEUE_MS = 4
/** Queueing delay below this value cannot be distinguished from scheduling noise. */
const NOISE_MS = 1
/**
 * The target queue as a fraction of the external delay. Flows share a link as they share its queue, so this wins about
 * 40 % of the link.
 */
const QUEUE_SHARE = 0.3
/** The sender stops competing for the queue at this total delay, because heartbeats wait in the same queue. */
const EXTERNAL_MS_MAX = 150
/**
 * Delay up to this multiple of the jitter is not queueing: a delayed packet also holds up the ones behind it
 * (delay-controller.test.ts).
 */
const JITTERS = 6
/** The factor by which a feed's window grows under heavy jitter. */
const FEED_GROWTH = 1.5
/**
 * The jitter that the bursts of several streams cause on any link, as when three members all send at full rate
 * (`three`).
 */
const SHARED_JITTER_MS = 0.3
/** Multiplicative decrease: the factor after congestion loss (RFC 9438), and the smallest factor in any round. */
const AFTER_LOSS = 0.7
const DECREASE_MAX = 0.5
/** While window and goodput are below this fraction of their values at the last loss, the link is not full. */
const BACKED_OFF = 0.9
/** Above this rate of random loss, TCP cannot fill a link, so there is no need to yield to it. */
const LOSSY = 0.02
/**
 * The longest stalls of a host last about this many times the smoothed one. This matters for a sender with `peers`
 * whose receivers lose 5 % of the packets in bursts (`loss5-bursts-peers`).
 */
const STALL_SPREAD = 2
/**
 * Near its size at the last loss, the window grows by its own size per CREEP_MS, and by at least CREEP_MIN per round.
 * This matters beside a TCP flow in a deep queue (`tcp-q1024`, delay-controller.test.ts).
 */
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
  readonly #external = new ExternalDelay()
  readonly #randomLoss = new RandomLoss()
  readonly #heavyJitter = new HeavyJitter()
  readonly #share = new LinkShare()
  readonly #policer = new PolicerLimit()
  /** The window and the goodput in the last round with congestion loss, or 0 if there was none. */
  #peakBytes = 0
  #peakBytesPerMs = 0
  /** The packets sent and lost in that round. */
  #peakSent = 0
  #peakLost = 0
  #isSlowStart = true
  /** The window has just decreased, and the next round's measurements will still reflect the old one. */
  #isRecovering = false
  /** Whether the previous round had a queue. */
  #hadQueue = false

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

  get hasExternalDelay(): boolean {
    return this.#external.ms > NOISE_MS
  }

  endRound(round: Round, bytesMax: number): boolean {
    const bytesMin = this.#bytesMin(round)
    const isRecovering = this.#isRecovering
    this.#isRecovering = false
    const { priorWindowBytes } = this.#external
    const isJitter = this.#heavyJitter.endRound(round, this.#estimate.stallMs)
    this.#share.endRound(round)
    this.#updateExternalDelay(round, isJitter)
    const isOverflow = this.#detectCongestionLoss(round, isRecovering)
    this.#policer.endRound(round, round.leastDelayMs - this.#estimate.leastMs, this.windowBytes <= 2 * bytesMin)
    let bytes = this.windowBytes
    if (isOverflow) bytes = this.#afterLoss(round)
    else if (isJitter) bytes = round.wasLimited ? Math.max(FEED_GROWTH * bytes, priorWindowBytes) : bytes
    else if (round.wasLimited) bytes = this.#afterDelay(round, isRecovering)
    // A sender that flow control blocks can cause a queue without filling the window, which must still shrink
    // (delay-controller.test.ts).
    else if (!round.wasAppLimited) bytes = Math.min(bytes, this.#afterDelay(round, isRecovering))
    // Under a policer's cap, nothing else stops the window's growth. It would flood the path once the cap is lifted, as
    // when a policer limits one follower to a tenth of the link's rate (`policer-followers`).
    const usableBytes = Math.min(bytesMax, 2 * this.bytesPerMsMax * Math.max(NOISE_MS, this.#estimate.delayMs))
    this.windowBytes = Math.max(bytesMin, Math.min(bytes, usableBytes))
    return isOverflow
  }

  #bytesMin({ streams }: Round): number {
    return this.#packetBytes * Math.max(SHARED_PACKETS_MIN, PACKETS_MIN / streams)
  }

  /** The queueing delay that this member's streams have caused. */
  #queueMs(): number {
    return this.#estimate.delayMs - this.#estimate.leastMs - this.#external.ms
  }

  /**
   * Queueing delay up to this value is attributed to host stalls, not to congestion. It is capped, because long stalls
   * would otherwise hide a full port, and the sender would starve TCP (delay-controller.test.ts).
   */
  #stallAllowanceMs(streams: number): number {
    const { stallMs } = this.#estimate
    if (this.#randomLoss.rate <= LOSSY) return Math.min(stallMs, QUEUE_MS)
    // Several streams keep the link busy during each other's stalls.
    return streams === 1 ? STALL_SPREAD * stallMs : stallMs
  }

  #updateExternalDelay(round: Round, isJitter: boolean): void {
    this.#external.endRound(round, this.#estimate)
    // A sole sender that is application-limited causes no queue, so any added delay is external. An example is a light
    // feed with one receiver 100 ms away (`feed-far`).
    const wasLight = round.streams === 1 && round.wasAppLimited
    const addedMs = round.leastDelayMs - this.#estimate.leastMs - this.#external.ms
    if ((wasLight || isJitter) && addedMs > QUEUE_MS)
      this.#external.accept(round.leastDelayMs, this.#estimate, round.wasLimited)
  }

  /** Updates the estimate of random loss. Returns whether the round lost more than that explains. */
  #detectCongestionLoss(round: Round, isRecovering: boolean): boolean {
    const { sent, lost } = round
    const hasQueue = this.#queueMs() > Math.max(NOISE_MS, this.#stallAllowanceMs(round.streams))
    const isAlone = round.streams === 1
    const isUncongested = !isRecovering && this.#isUncongested(round, hasQueue)
    // Without a queue, one more lost packet is tolerated. This matters when four senders that stall now and then share
    // a shallow queue (`four-q32-stalls`).
    const isExcessive = lost > this.#randomLoss.lostMax(sent, isAlone) + (hasQueue ? 0 : 1)
    this.#randomLoss.add(sent, lost, isUncongested)
    this.#hadQueue = hasQueue
    // A sole sender ignores all loss of an uncongested round (delay-controller.test.ts).
    return isExcessive && !isRecovering && !(isUncongested && isAlone)
  }

  /** Whether a smaller window would not have avoided the losses of this round, which therefore count as random. */
  #isUncongested(round: Round, hasQueue: boolean): boolean {
    // Only another stream could have filled a queue within the round, as when four senders that stall now and then
    // share a shallow queue (`four-q32-stalls`).
    if (round.streams > 1) return !this.#hadQueue && !hasQueue && this.#hasBackedOff(round)
    // A window that loss holds at its minimum cannot back off to find out. This keeps latency low when bursts of
    // messages meet a policer whose bucket is smaller than one message (`bursts-policer`).
    if (!hasQueue && this.windowBytes <= this.#bytesMin(round) + this.#packetBytes) return true
    // On a path that is known to be lossy, the estimate would otherwise decay until chance causes the next back-off.
    // Such a path loses 5 % of the packets in bursts (`loss5-bursts-peers`), or has a policer that drops a part of each
    // video frame (latency in `frames-policer`).
    const isIdle = !hasQueue && this.#randomLoss.rate > LOSSY && this.#isBelowPeak(round)
    return !this.#hadQueue && (isIdle || this.#hasBackedOff(round))
  }

  /** Whether the link has spare capacity, judged by the rate: a shallow queue overflows without measurable delay. */
  #hasBackedOff(round: Round): boolean {
    if (this.windowBytes >= BACKED_OFF * this.#peakBytes) return false
    // A window near its minimum cannot lower the rate much further. This keeps latency low when a policer drops a part
    // of each video frame (`frames-policer`).
    return this.#isBelowPeak(round) || this.windowBytes <= 2 * this.#bytesMin(round)
  }

  #isBelowPeak(round: Round): boolean {
    return goodputOf(round) < BACKED_OFF * this.#peakBytesPerMs
  }

  #afterLoss(round: Round): number {
    this.#peakBytes = this.windowBytes
    this.#peakBytesPerMs = goodputOf(round)
    this.#peakSent = round.sent
    this.#peakLost = round.lost
    // Heavy loss shrinks the window further, as when four senders overflow a gigabit port (`four-1G`).
    const factor = Math.min(AFTER_LOSS, 1 - round.lost / round.sent)
    // A stream with less than its share gives up less. This evens out the rates of the four senders in that scenario.
    return this.#decrease(factor ** (1 / Math.max(1, this.#share.weight)))
  }

  /** The window after a round in which the sender had a backlog and no congestion loss. */
  #afterDelay(round: Round, isRecovering: boolean): number {
    const bytes = this.windowBytes
    const { delayMs, stallMs } = this.#estimate
    const queueMs = this.#queueMs() - this.#jitterAllowanceMs(round)
    const targetMs = this.#targetMs(round)
    // The queue must outlast host stalls, or the link goes idle. But if the port cannot hold that much, insisting on
    // such a queue starves TCP (delay-controller.test.ts).
    const mayBeFull = round.streams === 1 && round.lost > 0 && this.#randomLoss.rate <= LOSSY
    const excessMs = mayBeFull
      ? this.#queueMs() - 2 * targetMs
      : queueMs - Math.max(targetMs, stallMs, this.#stallAllowanceMs(round.streams)) * Math.sqrt(this.#share.weight)
    const external = this.#external
    if (excessMs <= 0) {
      external.endBackOff()
      return bytes + this.#increase(round, queueMs, targetMs)
    }
    if (isRecovering) return bytes
    external.onExcessDelay(round, bytes)
    const isFutile = external.isFutile(round, bytes)
    if (!isFutile && bytes > this.#bytesMin(round)) return this.#decrease(Math.min(0.9, 1 - excessMs / delayMs))
    const { priorWindowBytes } = external
    external.accept(delayMs, this.#estimate)
    // Restore the window if backing off was futile. Otherwise it is at its minimum, which may itself fill a slow link.
    return isFutile && external.ms < EXTERNAL_MS_MAX ? priorWindowBytes : bytes
  }

  /** The delay that jitter explains, without the jitter from packet serialization and from other streams' bursts. */
  #jitterAllowanceMs({ streams, jitterMs, bytesPerMs }: Round): number {
    // A request may wait behind a packet of every second stream. Taking that for jitter would raise the latency when
    // three members all send at full rate (`three`).
    const netMs =
      jitterMs - (Math.max(1, streams / 2) * this.#packetBytes) / bytesPerMs - (streams > 1 ? SHARED_JITTER_MS : 0)
    // Bursts of repairs add jitter in proportion to the window. Allowing for all of it would let both grow without end,
    // and with them the latency on a path that loses 5 % of the packets in bursts (`loss5-bursts`).
    const jitters = this.#mayBeBurst(streams === 1) ? JITTERS / 2 : JITTERS
    // The external delay may already include the jitter. Counting it twice would raise the latency when two groups send
    // at full rate on the same hosts (`two-groups`).
    return Math.max(0, jitters * netMs - this.#external.ms)
  }

  /** The target queueing delay of this member's streams, before any allowance for host stalls. */
  #targetMs({ streams }: Round): number {
    const { isCpuBound } = this.#estimate
    const externalMs = this.#external.ms
    const shareMs = Math.min((QUEUE_SHARE * externalMs) / streams, EXTERNAL_MS_MAX - externalMs)
    // External delay uses up a part of the target. This keeps latency low when one receiver's link is ten times slower
    // than the others (`slow`).
    return Math.max(isCpuBound ? STALL_MS_MAX : QUEUE_MS - externalMs, 2 * NOISE_MS, shareMs)
  }

  /** Additive increase: one packet for all streams together, like one TCP flow, and more while the queue is short. */
  #increase({ streams, sentBytes, wasAppLimited }: Round, queueMs: number, targetMs: number): number {
    const bytes = this.windowBytes
    let fastBytes = 0
    const shortMs = Math.max(targetMs - QUEUE_MS / 2, targetMs / 2)
    // In slow start, a feed's window grows by all that has arrived. This matters with a receiver 100 ms away
    // (`feed-far`). Later, a window grows twice as fast without a queue as with a short one. This keeps latency low
    // when a policer drops a part of each video frame (`frames-policer`).
    if (this.#isSlowStart && queueMs < Math.min(shortMs, QUEUE_MS / 2)) fastBytes = wasAppLimited ? sentBytes : bytes
    else if (queueMs < shortMs) fastBytes = bytes / (queueMs <= NOISE_MS ? 4 : 8)
    if (this.#wasLossCongestion(streams === 1)) {
      const creepBytes = bytes * Math.max(CREEP_MIN, this.#estimate.delayMs / CREEP_MS)
      fastBytes = Math.min(fastBytes, Math.max(creepBytes, Math.abs(bytes - this.#peakBytes) / 4))
    }
    const weightedBytes = Math.max(this.#packetBytes / streams, fastBytes) * this.#share.weight
    // The weight must not speed up slow start, whose last round already overflows a queue, as when four senders start
    // on gigabit links (`four-1G`).
    return Math.min(weightedBytes, Math.max(bytes, fastBytes))
  }

  /**
   * Whether the last decrease still looks like congestion, given what is now known about random loss. Otherwise a
   * chance loss would slow the window's growth on a path with 1 % loss and a round trip of 20 ms (`loss1-rtt20`).
   */
  #wasLossCongestion(isAlone: boolean): boolean {
    return !this.#mayBeBurst(isAlone) && this.#peakLost > this.#randomLoss.lostMax(this.#peakSent, isAlone)
  }

  /**
   * Whether the path loses random bursts, so that a loss says nothing about its capacity. For example, each receiver
   * loses 5 % of the packets, about ten in a row (`loss5-bursts-peers`).
   */
  #mayBeBurst(isAlone: boolean): boolean {
    return isAlone && this.#randomLoss.rate > LOSSY && this.#randomLoss.isBursty
  }

  #decrease(factor: number): number {
    this.#isSlowStart = false
    this.#isRecovering = true
    return Math.max(DECREASE_MAX, factor) * this.windowBytes
  }
}

/** The weight that earlier rounds keep after each new one. */
const SHARE_DECAY = 0.875
const WEIGHT_MIN = 0.25
const WEIGHT_MAX = 4

/**
 * Compares the rate of a stream with the mean of all streams on its path. Delay and loss alone do not even out the
 * rates when, say, three members all send at full rate (`three`): the reports to a small sender wait behind the data of
 * the large ones, and a large one takes overflows for random loss. But every member receives every stream, so each
 * knows its share.
 */
class LinkShare {
  /** 1 at an equal share. It scales the target queue and the window's growth, and softens the decrease after loss. */
  weight = 1
  #ownBytes = 0
  #meanBytes = 0

  endRound({ streams, knowsAllStreams, isByzantine, sentBytes, bytesPerMs, durationMs }: Round): void {
    if (streams === 1 || !knowsAllStreams || isByzantine || !Number.isFinite(durationMs)) {
      this.weight = 1
      return
    }
    this.#ownBytes = SHARE_DECAY * this.#ownBytes + sentBytes
    this.#meanBytes = SHARE_DECAY * this.#meanBytes + (bytesPerMs * durationMs) / streams
    this.weight = Math.max(WEIGHT_MIN, Math.min((this.#meanBytes / Math.max(1, this.#ownBytes)) ** 2, WEIGHT_MAX))
  }
}

const JITTER_MS_MIN = 2
/**
 * If packets keep their order, each waits for the slowest before it. The delay then stays near its peak, at up to this
 * many times the measured jitter.
 */
const JITTERS_MAX = 80
/**
 * Host stalls make a bulk sender look like a feed. A delay below this multiple of a stall may be its own queue. This
 * keeps latency low when the members stall for a third of the time, up to 30 ms at once (`one-stalls`).
 */
const QUEUE_STALLS = 4
/** A longer delay always counts as a queue, because heartbeats might wait in it. */
const DELAY_MS_MAX = 220
/** For this many rounds after it was application-limited, a sender may be a feed that is catching up. */
const FEED_ROUNDS = 16
/**
 * A full link delivers the same rate in each round, within this fraction. Recognizing that keeps latency low when a
 * sender with `peers` has one receiver on a slow link (`peers-slow`).
 */
const STEADY = 0.03

/**
 * Recognizes a feed whose delay may be all jitter. Backing off to find out would take seconds on such a path, and put
 * the feed behind at every receiver (classroom.test.ts).
 */
export class HeavyJitter {
  #roundsLeft = 0
  #lastBytesPerMs = 0

  /** Returns whether to ignore the delay of this round. @param stallMs  see `PathEstimate` */
  endRound({ jitterMs, delayMs, bytesPerMs, lost, wasAppLimited }: Round, stallMs: number): boolean {
    const isSteady = Math.abs(bytesPerMs - this.#lastBytesPerMs) < STEADY * bytesPerMs
    this.#lastBytesPerMs = bytesPerMs
    if (delayMs > DELAY_MS_MAX) this.#roundsLeft = 0
    else this.#roundsLeft = wasAppLimited ? FEED_ROUNDS : this.#roundsLeft - 1
    if (this.#roundsLeft <= 0 || lost > 0 || (isSteady && !wasAppLimited)) return false
    return delayMs >= QUEUE_STALLS * stallMs && jitterMs >= Math.max(JITTER_MS_MIN, delayMs / JITTERS_MAX)
  }
}
