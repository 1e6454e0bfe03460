import { STATUS_MS } from '../../../wire/timing.js'
import type { RoundTime } from '../../multicast/round-time.js'

/**
 * Decides when a member asks about the safe packets that wait there. An answer needs no sync, so the
 * later intervals begin with a few round trips, and double.
 */
export class AskTimer {
  /** Infinite while no packet waits. */
  deadlineMs = Number.POSITIVE_INFINITY
  /** The number of requests since the wait began. */
  asks = 0
  /** The estimate for the current wait. */
  #time: RoundTime | undefined
  readonly #msMin: () => number
  #sinceMs = 0
  #firstMs = 0
  /** The fate of this wait's requests: the last one is open, all were answered, or one was not. */
  #answers: 'open' | 'all' | 'lost' = 'all'

  /** @param msMin  returns the least time before a request */
  constructor(msMin: () => number) {
    this.#msMin = msMin
  }

  /** A safe packet has been delivered, which ends the wait. */
  onDelivered(nowMs: number): void {
    if (this.#answers === 'lost') this.#time!.onLoss()
    else if (this.deadlineMs !== Number.POSITIVE_INFINITY) this.#time!.addSample(nowMs - this.#sinceMs, this.#firstMs)
    this.stop()
  }

  onAnswer(): void {
    if (this.#answers === 'open') this.#answers = 'all'
  }

  stop(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
    this.asks = 0
    this.#answers = 'all'
  }

  /** A packet waits. Returns whether to ask now. @param time  another one than before begins a new wait */
  poll(nowMs: number, time: RoundTime): boolean {
    if (time !== this.#time) this.stop()
    if (this.deadlineMs === Number.POSITIVE_INFINITY) {
      this.#time = time
      this.#sinceMs = nowMs
      this.#firstMs = time.timeoutMs(this.#msMin())
      this.deadlineMs = nowMs + this.#firstMs
    }
    if (nowMs < this.deadlineMs) return false
    this.#answers = this.#answers === 'all' ? 'open' : 'lost'
    this.deadlineMs = nowMs + Math.min(this.#msMin() * 2 ** this.asks++, STATUS_MS)
    return true
  }
}
