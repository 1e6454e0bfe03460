import { STATUS_MS } from '../../wire/timing.js'

/** So many late waits in a row double the timeout. Fewer may be losses, which are no reason to ask later. */
const LATE_WAITS_A_DOUBLING = 4

/**
 * Estimates how long a member waits for a confirmation when nothing is lost, as in RFC 6298. That time includes syncs
 * to disk and the queues of a loaded group, so it can be many round trips. A member that asked sooner would add to the
 * load.
 */
export class RoundTime {
  #smoothedMs: number
  #variationMs = 0
  #lateWaits = 0

  /** @param initialMs  the estimate before the first measurement */
  constructor(initialMs = 0) {
    this.#smoothedMs = initialMs
  }

  /** How long to wait before asking. */
  timeoutMs(msMin: number): number {
    const measuredMs = this.#smoothedMs + Math.max(this.#smoothedMs, 4 * this.#variationMs)
    const doublings = Math.floor(this.#lateWaits / LATE_WAITS_A_DOUBLING)
    return Math.max(msMin, Math.min(Math.max(msMin, measuredMs) * 2 ** doublings, STATUS_MS))
  }

  /** A wait has ended after `ms`. One that has outlasted its timeout is no measurement (Karn's rule). */
  addSample(ms: number, timeoutMs: number): void {
    if (ms >= timeoutMs) return void this.#lateWaits++
    // The estimate was too low to measure anything.
    if (this.#lateWaits >= LATE_WAITS_A_DOUBLING) this.#smoothedMs = ms
    const errorMs = ms - this.#smoothedMs
    this.#variationMs += (Math.abs(errorMs) - this.#variationMs) / 4
    this.#smoothedMs += errorMs / 8
    this.#lateWaits = 0
  }
}
