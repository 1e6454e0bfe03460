/** How long acknowledgements of bulk packets are delayed. */
const BULK_DELAY_MS = 2

/**
 * Delays order runs and reports on safe packets, like TCP's delayed ACK. They usually leave at the end of the turn. But
 * a full link delivers packets one by one, and acknowledging each would take much of its bandwidth.
 */
export class DelayedAck {
  deadlineMs = Number.POSITIVE_INFINITY
  #isPending = false
  #isUrgent = false

  /** Schedules the acknowledgement of a packet. @param isBulk  it has the flag BULK */
  schedule(isBulk: boolean): void {
    this.#isPending = true
    if (!isBulk) this.#isUrgent = true
  }

  /** Whether acknowledgements are still delayed. If not, the caller must send all pending ones. */
  isDelaying(nowMs: number): boolean {
    if (!this.#isPending) return false
    if (!this.#isUrgent && nowMs < this.deadlineMs) {
      this.deadlineMs = Math.min(this.deadlineMs, nowMs + BULK_DELAY_MS)
      return true
    }
    this.#isPending = this.#isUrgent = false
    this.deadlineMs = Number.POSITIVE_INFINITY
    return false
  }
}
