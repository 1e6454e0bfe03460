import type { Round } from './controller.js'
import type { PathEstimate } from './path-estimate.js'

/** The sender has backed off in vain once its window and its rate have fallen to these parts. */
const VAIN_WINDOW = 0.7
const VAIN_RATE = 0.8
/** The rate of several streams varies more from round to round, and one that errs would crowd the others out. */
const VAIN_SHARED_RATE = 0.5
/** An estimate expires after this time in which the window was full, and within these bounds on its rounds. */
const LIFETIME_MS = 1_000
const LIFETIME_ROUNDS_MIN = 32
const LIFETIME_ROUNDS_MAX = 256

/**
 * The part of a delay that is not this member's queue: that of a TCP flow, of another group or of a longer route. A
 * smaller window tells them apart. It shortens the sender's own queue and leaves the rate, but on any other delay it
 * only lowers the rate.
 *
 * The estimate may come to include the sender's own queue, as when the other flow ends. So it expires, which makes the
 * sender back off and find out again.
 */
export class ForeignDelay {
  /** In addition to the least round trip. */
  ms = 0
  /** The window before the sender began to back off; 0: the delay is not too long. */
  yieldedBytes = 0
  /** The rate at that time. */
  #yieldedBytesPerMs = 0
  #smoothedMs = 0
  /** The part of the lifetime that is left. */
  #life = 0
  /** The estimate may be the queue of a single burst, so it ends as soon as the sender has a lasting backlog. */
  #isTentative = false

  endRound({ wasLimited, hasRested }: Round, { delayMs, leastMs }: PathEstimate): void {
    this.#smoothedMs += (delayMs - this.#smoothedMs) / 4
    if (this.#isTentative && !hasRested) this.#life = 0
    if (wasLimited)
      this.#life -= Math.max(1 / LIFETIME_ROUNDS_MAX, Math.min(delayMs / LIFETIME_MS, 1 / LIFETIME_ROUNDS_MIN))
    this.ms = this.#life > 0 ? Math.max(0, Math.min(this.ms, this.#smoothedMs - leastMs)) : 0
  }

  /** The delay of that round is too long. Returns whether backing off has lowered the rate instead. */
  isInVain({ bytesPerMs, streams, knowsAllStreams }: Round, windowBytes: number): boolean {
    this.yieldedBytes = Math.max(this.yieldedBytes, windowBytes)
    this.#yieldedBytesPerMs ||= bytesPerMs
    const windowShare = windowBytes / this.yieldedBytes
    // On a foreign delay the rate follows the window, and on the sender's own it stays. The bound lies between the two.
    const rateShare = streams === 1 ? Math.min(VAIN_RATE, Math.sqrt(windowShare)) : VAIN_SHARED_RATE
    return knowsAllStreams && bytesPerMs < rateShare * this.#yieldedBytesPerMs && windowShare < VAIN_WINDOW
  }

  /** The delay is no longer too long. */
  settle(): void {
    this.yieldedBytes = this.#yieldedBytesPerMs = 0
  }

  /** None of that delay is the sender's to shorten. */
  accept(delayMs: number, { leastMs }: PathEstimate, isTentative = false): void {
    this.ms = delayMs - leastMs
    this.#isTentative = isTentative
    this.#smoothedMs = delayMs
    this.#life = 1
    this.settle()
  }
}
