/** Shorter than the interval of heartbeats, so that stamps keep in step with the clock. */
const STEP_MS = 128
/** How many steps are remembered. An older echo would extend no lease. */
const RING = 128

/**
 * The stamps of a member's heartbeats in one view, and when each was sent. They count the time since the view began, so
 * those of all members stay close, and an echo needs only their difference. No stamp is used twice: however late an
 * echo is, it cannot pass for that of a newer heartbeat.
 */
export class HeartbeatStamps {
  readonly #fromMs: number
  readonly #stamps = new Float64Array(RING).fill(Number.NaN)
  readonly #sentAtMs = new Float64Array(RING)
  #last = 0

  constructor(nowMs: number) {
    this.#fromMs = nowMs
  }

  next(nowMs: number): number {
    this.#last = Math.max(this.#last + 1, Math.floor((nowMs - this.#fromMs) / STEP_MS))
    this.#stamps[this.#last % RING] = this.#last
    this.#sentAtMs[this.#last % RING] = nowMs
    return this.#last
  }

  /** Undefined if the stamp is unknown, or too old. */
  sentAtMs(stamp: number): number | undefined {
    return this.#stamps[stamp % RING] === stamp ? this.#sentAtMs[stamp % RING] : undefined
  }
}
