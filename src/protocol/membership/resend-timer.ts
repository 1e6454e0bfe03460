/** The first interval is at least this many round trips. */
const ROUND_TRIPS = 1.5

/** Times a frame that is sent at once and then again at intervals that double. */
export class ResendTimer {
  /** When to send next. */
  atMs: number
  readonly #minMs: number
  readonly #maxMs: number
  /** The next interval on a short path. */
  intervalMs: number

  /** @param atMs  when to send first @param minMs  the first interval @param maxMs  the longest one */
  constructor(atMs: number, minMs: number, maxMs: number) {
    this.atMs = atMs
    this.#minMs = minMs
    this.#maxMs = maxMs
    this.intervalMs = minMs
  }

  /** The next frame is a new one: sends it at once. */
  restart(nowMs: number): void {
    this.atMs = nowMs
    this.intervalMs = this.#minMs
  }

  /** A new frame has just been sent. */
  onSent(nowMs: number): void {
    this.restart(nowMs)
    this.pollSend(nowMs)
  }

  /** For a frame that was first sent elsewhere: runs the timer while `isNeeded`, and returns whether to resend now. */
  pollResend(isNeeded: boolean, nowMs: number): boolean {
    if (!isNeeded) this.stop()
    else if (this.atMs === Number.POSITIVE_INFINITY) this.onSent(nowMs)
    return this.pollSend(nowMs)
  }

  stop(): void {
    this.atMs = Number.POSITIVE_INFINITY
  }

  /** Whether to send now. @param roundTripMs  stretches the intervals on a long path */
  pollSend(nowMs: number, roundTripMs = 0): boolean {
    if (nowMs < this.atMs) return false
    const stretch = Math.max(1, (ROUND_TRIPS * roundTripMs) / this.#minMs)
    this.atMs = nowMs + Math.min(stretch * this.intervalMs, this.#maxMs)
    this.intervalMs = Math.min(2 * this.intervalMs, this.#maxMs)
    return true
  }
}
