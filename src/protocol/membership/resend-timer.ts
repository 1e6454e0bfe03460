/** Times a frame that is sent at once and then again at intervals that double. */
export class ResendTimer {
  /** When to send next. */
  atMs: number
  readonly #minMs: number
  readonly #maxMs: number
  /** The next interval. */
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
    this.due(nowMs)
  }

  /** For a frame that was first sent elsewhere: runs the timer while `isNeeded`, and returns whether to resend now. */
  poll(isNeeded: boolean, nowMs: number): boolean {
    if (!isNeeded) this.stop()
    else if (this.atMs === Number.POSITIVE_INFINITY) this.onSent(nowMs)
    return this.due(nowMs)
  }

  stop(): void {
    this.atMs = Number.POSITIVE_INFINITY
  }

  /** Whether to send now. */
  due(nowMs: number): boolean {
    if (nowMs < this.atMs) return false
    this.atMs = nowMs + this.intervalMs
    this.intervalMs = Math.min(2 * this.intervalMs, this.#maxMs)
    return true
  }
}
