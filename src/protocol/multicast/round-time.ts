import { STATUS_MS } from '../../wire/timing.js'

/** So many late waits in a row double the timeout. Fewer may be losses, which are no reason to ask later. */
const LATE_WAITS_A_DOUBLING = 4
/**
 * The losses of other members lengthen some waits too. So the timeout is at most this many times the shortest recent
 * wait, or BOUND_MS_MIN.
 */
const BOUND_WAITS = 3
const BOUND_MS_MIN = 20
/** Weight with which a longer wait raises the shortest one. */
const LEAST_SHARE = 1 / 16

/**
 * Estimates how long a member waits for a confirmation when nothing is lost, as in RFC 6298. That time includes syncs
 * to disk and the queues of a loaded group, so it can be many round trips. A member that asked sooner would add to the
 * load.
 */
export class RoundTime {
  #smoothedMs: number
  #variationMs = 0
  #leastMs = 0
  #lateWaits = 0

  /** @param initialMs  the estimate before the first measurement */
  constructor(initialMs = 0) {
    this.#smoothedMs = initialMs
  }

  /** How long to wait before asking. */
  timeoutMs(msMin: number): number {
    const usualMs = this.#smoothedMs + Math.max(this.#smoothedMs, 4 * this.#variationMs)
    const measuredMs = Math.min(usualMs, Math.max(BOUND_MS_MIN, BOUND_WAITS * this.#leastMs))
    const doublings = Math.floor(this.#lateWaits / LATE_WAITS_A_DOUBLING)
    return Math.max(msMin, Math.min(Math.max(msMin, measuredMs) * 2 ** doublings, STATUS_MS))
  }

  /** A wait has ended that was late because of a loss. */
  onLoss(): void {
    this.#lateWaits = 0
  }

  /** Any other wait has ended after `ms`. One beyond its timeout is no measurement (Karn's rule). */
  addSample(ms: number, timeoutMs: number): void {
    if (ms >= timeoutMs) return void this.#lateWaits++
    // The estimate was too low to measure anything.
    if (this.#lateWaits >= LATE_WAITS_A_DOUBLING) this.#smoothedMs = this.#leastMs = ms
    this.#leastMs = Math.min(ms, this.#leastMs + (ms - this.#leastMs) * LEAST_SHARE)
    const errorMs = ms - this.#smoothedMs
    this.#variationMs += (Math.abs(errorMs) - this.#variationMs) / 4
    this.#smoothedMs += errorMs / 8
    this.#lateWaits = 0
  }
}
