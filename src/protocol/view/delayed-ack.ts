import type { RunSpacing } from './run-spacing.js'

/** How long acknowledgements of bulk packets are delayed. */
const BULK_DELAY_MS = 2

const NONE = 0
const BULKY = 1
const SPACED = 2
const URGENT = 3

/**
 * Delays order runs and reports on safe packets, like TCP's delayed ACK. They usually leave at the end of the turn. But
 * a full link delivers packets one by one, and acknowledging each would take much of its bandwidth.
 */
export class DelayedAck {
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #spacing: RunSpacing | undefined
  /** The most urgent of the packets that `continueDelay` has not seen yet. */
  #urgency = NONE

  constructor(spacing?: RunSpacing) {
    this.#spacing = spacing
  }

  /** Schedules the acknowledgement of a packet. @param isBulk  it has the flag BULK */
  schedule(isBulk: boolean, isSafeRun: boolean): void {
    this.#urgency = Math.max(this.#urgency, isBulk ? BULKY : isSafeRun && this.#spacing ? SPACED : URGENT)
  }

  /** Returns whether acknowledgements stay delayed. If not, the delay ends, and the caller must send them all. */
  continueDelay(nowMs: number): boolean {
    if (this.#urgency !== NONE) this.deadlineMs = Math.min(this.deadlineMs, this.#dueAtMs(nowMs))
    this.#urgency = NONE
    if (nowMs < this.deadlineMs) return this.deadlineMs !== Number.POSITIVE_INFINITY
    this.#spacing?.onSent(nowMs)
    this.deadlineMs = Number.POSITIVE_INFINITY
    return false
  }

  #dueAtMs(nowMs: number): number {
    if (this.#urgency === SPACED) return this.#spacing!.onPacket(nowMs)
    return this.#urgency === BULKY ? nowMs + BULK_DELAY_MS : nowMs
  }
}
