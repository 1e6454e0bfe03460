import { Competition } from './competition.js'
import { RandomLoss } from './random-loss.js'

/** The smallest window of all streams together, and of each of many. Below the first, pacing sets the rate. */
export const PACKETS_MIN = 4
const SHARED_PACKETS_MIN = 0.25
/** A sender lets queues grow to this delay, or to a quarter of the round trip if that is longer. */
const QUEUE_MS = 4
/** A shorter delay cannot be told from the jitter of processes. */
const JITTER_MS = 1
/** What is left of the window after congestion has lost packets, as in RFC 9438; and after any round. */
const AFTER_LOSS = 0.7
const DECREASE_MAX = 0.5
/** A queue that is still long after so many decreases belongs to other traffic. */
const FOREIGN_ROUNDS = 3
/** A sender adds nothing to a longer queue, whoever has filled it: heartbeats wait in it. */
const CONTESTED_MS_MAX = 200
/** Above gigabit Ethernet, processors limit a stream before a link does. */
const LINK_BYTES_PER_MS_MAX = 150_000

/** What a sender has learnt in one round trip, about the receiver that fared worst. */
export interface Round {
  /** The round trip that the network has caused, without the stalls of processes. */
  readonly delayMs: number
  /** In packets. */
  readonly sent: number
  readonly lost: number
  /** The sender had more to send than the window or its pace allowed. */
  readonly wasLimited: boolean
  /** Number of streams that share the path, with this one. */
  readonly streams: number
}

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
  /** A link limits the stream rather than a processor, so bytes on the wire are worth more than time. */
  isLinkLimited = false
  readonly #packetBytes: number
  readonly #randomLoss = new RandomLoss()
  #competition: Competition | null = null
  /** The window at the last sign of congestion; 0: there was none. */
  #peakBytes = 0
  /** The losses of this round are those of the window before the last decrease. */
  #isRecovering = false
  /** Number of rounds in a row with a long queue, and the window before them. */
  #longRounds = 0
  #yieldedBytes = 0
  /** The share of the recent rounds with a sign of a full link. */
  #fullShare = 0

  constructor(initialBytes: number, packetBytes: number) {
    this.bytes = initialBytes
    this.#packetBytes = packetBytes
  }

  /** All receivers have answered a request after `ms`. */
  measured(ms: number): void {
    this.baseMs = Math.min(this.baseMs, ms)
    this.roundTripMs = this.roundTripMs === 0 ? ms : this.roundTripMs + (ms - this.roundTripMs) / 8
  }

  /** Ends a round, after `measured`. @param bytesMax  this stream's share of the receive buffers */
  adjust(round: Round, bytesMax: number): void {
    const { sent, lost, streams, wasLimited } = round
    const delayMs = Math.max(round.delayMs, this.baseMs)
    const hasQueue = delayMs - this.baseMs > JITTER_MS
    const isOverflow = !this.#isRecovering && this.#isCongestionLoss(round, hasQueue)
    const isCalm = !this.#isRecovering && !hasQueue && this.bytes < 0.9 * this.#peakBytes
    this.#randomLoss.add(sent, lost, isCalm)
    this.#isRecovering = false
    this.delayMs = delayMs
    if (wasLimited) this.#judgeLink(isOverflow || delayMs - this.baseMs > JITTER_MS / 2, streams)
    let bytes = this.bytes
    if (isOverflow) bytes = this.#decrease(Math.min(AFTER_LOSS, 1 - lost / sent))
    else if (wasLimited) bytes = this.#next(hasQueue, streams)
    const bytesMin = this.#packetBytes * Math.max(SHARED_PACKETS_MIN, PACKETS_MIN / streams)
    this.bytes = Math.max(bytesMin, Math.min(bytes, bytesMax))
  }

  /** With a queue, loss well above the random rate counts. Without one, it must also be more than chance explains. */
  #isCongestionLoss({ sent, lost }: Round, hasQueue: boolean): boolean {
    const expected = this.#randomLoss.expected(sent)
    return lost > 1.5 * expected + 3 * Math.sqrt(expected) + (hasQueue ? 0 : 1)
  }

  #judgeLink(isFull: boolean, streams: number): void {
    const isSlow = streams * this.bytes < LINK_BYTES_PER_MS_MAX * this.delayMs
    this.#fullShare += ((isFull && isSlow ? 1 : 0) - this.#fullShare) / 8
    this.isLinkLimited = this.#fullShare > (this.isLinkLimited ? 0.05 : 0.3)
  }

  /** The window after a round that used all of it, and lost no more than usual. */
  #next(hasQueue: boolean, streams: number): number {
    const { bytes, delayMs, baseMs } = this
    const excessMs = delayMs - baseMs - Math.max(QUEUE_MS, baseMs / 4)
    if (this.#competition !== null) {
      if (delayMs < CONTESTED_MS_MAX && (excessMs > 0 || (hasQueue && this.#competition.isProbing)))
        return bytes * this.#competition.next(delayMs, streams)
      this.#competition = null
      this.#longRounds = 0
    }
    if (excessMs <= 0) {
      this.#longRounds = 0
      return bytes + this.#increase(hasQueue, streams)
    }
    if (this.#longRounds++ === 0) this.#yieldedBytes = bytes
    if (this.#longRounds <= FOREIGN_ROUNDS || delayMs >= CONTESTED_MS_MAX)
      return this.#decrease(Math.min(0.9, 1 - excessMs / delayMs))
    this.#competition = new Competition()
    return Math.max(Math.min(this.#yieldedBytes, 2 * bytes), 2 * PACKETS_MIN * this.#packetBytes)
  }

  /** All streams together add a packet, like one TCP flow. Without a queue, they move faster far from the last peak. */
  #increase(hasQueue: boolean, streams: number): number {
    const stepBytes = this.#packetBytes / streams
    if (this.#peakBytes === 0) return hasQueue ? Math.max(stepBytes, this.bytes / 8) : this.bytes
    return hasQueue ? stepBytes : Math.max(stepBytes, Math.abs(this.bytes - this.#peakBytes) / 4)
  }

  #decrease(factor: number): number {
    this.#peakBytes = this.bytes
    this.#isRecovering = true
    if (this.#competition !== null) this.#competition = new Competition()
    return Math.max(DECREASE_MAX, factor) * this.bytes
  }
}
