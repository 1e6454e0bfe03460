import { STATUS_MS } from '../../wire/timing.js'

/**
 * Estimates how long a member waits for a confirmation when nothing is lost, as in RFC 6298. That time includes syncs
 * to disk and the queues of a loaded group, so it can be many round trips. A member that asked sooner would add to the
 * load.
 */
export class RoundTime {
  #smoothedMs = 0
  #variationMs = 0

  /** How long to wait before asking. */
  timeoutMs(msMin: number): number {
    const measuredMs = this.#smoothedMs + Math.max(this.#smoothedMs, 4 * this.#variationMs)
    return Math.max(msMin, Math.min(measuredMs, STATUS_MS))
  }

  /**
   * A wait has ended after `ms`. It counts only up to its timeout, because a longer one may have been a loss or a
   * stall. In a slow group, each such wait raises the timeout by about three quarters.
   */
  addSample(ms: number, timeoutMs: number): void {
    const errorMs = Math.min(ms, timeoutMs) - this.#smoothedMs
    if (this.#smoothedMs === 0) {
      this.#smoothedMs = errorMs
      this.#variationMs = errorMs / 2
      return
    }
    this.#variationMs += (Math.abs(errorMs) - this.#variationMs) / 4
    this.#smoothedMs += errorMs / 8
  }
}
