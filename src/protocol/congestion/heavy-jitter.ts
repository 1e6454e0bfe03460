import type { Round } from './controller.js'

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
