import type { Round } from './controller.js'
import type { PathEstimate } from './path-estimate.js'

/** Backing off is futile if the delay persists at this fraction of the window, and the rate has fallen too. */
const FUTILE_WINDOW = 0.7
/**
 * With several streams, the rate must fall to this fraction. Their rates vary more, and a misjudgement would starve the
 * others, as when three members all send at full rate (`three`).
 */
const FUTILE_SHARED_RATE = 0.5
/**
 * The estimate expires after the window has been full for this time, clamped to these numbers of rounds. This matters
 * beside a TCP flow that takes seconds to fill a deep queue (`tcp-q1024`).
 */
const LIFETIME_MS = 1_000
const LIFETIME_ROUNDS_MIN = 32
const LIFETIME_ROUNDS_MAX = 256

/**
 * Estimates the delay that is not caused by this member's queue, but by cross traffic or a longer route. Backing off
 * tells them apart: it drains the sender's own queue at an unchanged rate, but under external delay it only lowers the
 * rate.
 *
 * The estimate may come to include the sender's own queue, for example when the other flow ends. It therefore expires,
 * and the sender backs off to measure again.
 */
export class ExternalDelay {
  /** The estimate, on top of the minimum round trip. */
  ms = 0
  /** The window before the current back-off began, or 0 if the sender is not backing off. */
  priorWindowBytes = 0
  /** The delivery rate before the current back-off began. */
  #priorBytesPerMs = 0
  #smoothedMs = 0
  /** The remaining fraction of the estimate's lifetime. */
  #life = 0
  /**
   * The estimate may reflect the sender's own burst, so it expires once the sender is not application-limited. This
   * keeps latency low for a sender on Wi-Fi that sends a copy to each receiver (`wifi-peers`).
   */
  #isTentative = false

  endRound({ wasLimited, wasAppLimited }: Round, { delayMs, leastMs }: PathEstimate): void {
    // When a TCP flow on the same port backs off, the estimate must fall before this stream has filled the room that
    // the flow leaves (`tcp`).
    this.#smoothedMs += (delayMs - this.#smoothedMs) / 2
    if (this.#isTentative && !wasAppLimited) this.#life = 0
    if (wasLimited)
      this.#life -= Math.max(1 / LIFETIME_ROUNDS_MAX, Math.min(delayMs / LIFETIME_MS, 1 / LIFETIME_ROUNDS_MIN))
    this.ms = this.#life > 0 ? Math.max(0, Math.min(this.ms, this.#smoothedMs - leastMs)) : 0
  }

  /** A round was above the target delay. The first such round begins a back-off, and is its baseline. */
  onExcessDelay({ bytesPerMs }: Round, windowBytes: number): void {
    this.priorWindowBytes = Math.max(this.priorWindowBytes, windowBytes)
    this.#priorBytesPerMs ||= bytesPerMs
  }

  /** Whether the current back-off has only lowered the rate. */
  isFutile({ bytesPerMs, streams, knowsAllStreams }: Round, windowBytes: number): boolean {
    const windowShare = windowBytes / this.priorWindowBytes
    // Under external delay the rate falls with the window; otherwise it stays. The threshold lies in between.
    const rateShare = streams === 1 ? Math.sqrt(windowShare) : FUTILE_SHARED_RATE
    // Streams that this member cannot see may have taken what it gave up. This keeps latency low when four members send
    // direct messages to the same receiver (`direct-four`).
    return knowsAllStreams && bytesPerMs < rateShare * this.#priorBytesPerMs && windowShare < FUTILE_WINDOW
  }

  endBackOff(): void {
    this.priorWindowBytes = this.#priorBytesPerMs = 0
  }

  /** Attributes all of `delayMs` above the minimum round trip to external causes. */
  accept(delayMs: number, { leastMs }: PathEstimate, isTentative = false): void {
    this.ms = delayMs - leastMs
    this.#isTentative = isTentative
    this.#smoothedMs = delayMs
    this.#life = 1
    this.endBackOff()
  }
}
