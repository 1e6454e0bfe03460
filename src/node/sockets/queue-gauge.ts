/** A queue is long if its datagrams wait for this time. */
const LONG_MS = 20
/** Bounds on the number of datagrams that are expected to take that time: at about 20 and 600 Mbit/s. */
const LIMIT_MIN = 32
const LIMIT_MAX = 1_024
const FIRST_LIMIT = 128

/**
 * Tells whether a send queue is long, for a link of unknown speed. The age of its datagrams would tell that too late:
 * within 20 ms, a burst can add what a slow link needs a second for. So the gauge also limits their number. It learns
 * that limit from samples. A sample is all that the queue holds at one moment.
 */
export class QueueGauge {
  readonly #now: () => number
  #limit = FIRST_LIMIT
  #sampleSize = 0
  #sampledAtMs = 0
  /** The calls of `onDone` until the sample has left. */
  #remaining = 0

  constructor(now: () => number) {
    this.#now = now
  }

  /**
   * @param queued  the datagrams in the queue
   * @param pending  these, and those that have left but have not had their `onDone`
   */
  measure(queued: number, pending: number): 'short' | 'long' {
    if (queued === 0) return 'short'
    if (this.#remaining === 0) {
      this.#remaining = pending
      this.#sampleSize = queued
      this.#sampledAtMs = this.#now()
    }
    return queued >= this.#limit || this.#isSampleLate() ? 'long' : 'short'
  }

  /** The oldest pending datagram has left. */
  onDone(): void {
    if (this.#remaining === 0 || --this.#remaining > 0) return
    if (this.#isSampleLate()) this.#limit = Math.max(LIMIT_MIN, this.#limit / 2)
    else if (2 * this.#sampleSize >= this.#limit) this.#limit = Math.min(LIMIT_MAX, 2 * this.#limit)
  }

  #isSampleLate(): boolean {
    return this.#now() - this.#sampledAtMs >= LONG_MS
  }
}
