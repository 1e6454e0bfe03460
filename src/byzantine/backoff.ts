const FIRST_MS = 15
const LAST_MS = 150

/** A resend timer whose interval doubles. */
export class Backoff {
  deadlineMs = Number.POSITIVE_INFINITY
  #intervalMs = FIRST_MS

  stop(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
    this.#intervalMs = FIRST_MS
  }

  restart(nowMs: number): void {
    this.#intervalMs = FIRST_MS
    this.deadlineMs = nowMs + FIRST_MS
  }

  /** Runs the timer while `isNeeded`. Returns true when it fires. */
  poll(isNeeded: boolean, nowMs: number): boolean {
    if (!isNeeded) this.stop()
    else if (this.deadlineMs === Number.POSITIVE_INFINITY) this.restart(nowMs)
    if (nowMs < this.deadlineMs) return false
    this.#intervalMs = Math.min(2 * this.#intervalMs, LAST_MS)
    this.deadlineMs = nowMs + this.#intervalMs
    return true
  }
}
