import { STATUS_MS } from '../../wire/timing.js'

/** Delay of the first probe on a path that loses nothing. Each probe wakes every receiver. */
export const LOSSLESS_PROBE_MS = 10
/** Under steady traffic the next packet reveals a loss, so the probe waits for it, up to this time. */
const FEED_PROBE_MS_MAX = 50
/** That wait, as a multiple of the recent interval between packets. */
const FEED_INTERVALS = 1.5
/** How long a path counts as lossy after a NACK. */
export const LOSSY_MS = 10_000
/** How long a path counts as lossy after the first packet, which may arrive before its receiver knows the stream. */
export const UNTRIED_MS = 1_000

/**
 * Finds lost packets at the end of a burst, which no later packet reveals. The sender sends its last packet number
 * after 1, 2, 4, ... milliseconds, and at most STATUS_MS apart, until every receiver is known to have that packet
 * (compare the tail loss probe of RFC 8985). Without recent loss, the intervals begin at LOSSLESS_PROBE_MS, or
 * later in a steady feed.
 */
export class TailProbe {
  deadlineMs = Number.POSITIVE_INFINITY
  #stepMs = 1
  #lossyUntilMs: number | undefined
  /** When packets were last sent, and the interval between the last two sends. */
  #sentAtMs = Number.NEGATIVE_INFINITY
  #intervalMs = Number.POSITIVE_INFINITY

  get isStopped(): boolean {
    return this.deadlineMs === Number.POSITIVE_INFINITY
  }

  /**
   * The sender sent new packets.
   * @param isHeld  its window is closed, and the probe requests the reports that open it
   * @param reportsMs  how long these reports may take without a probe
   */
  onSent(nowMs: number, isHeld = false, reportsMs = 0): void {
    this.#lossyUntilMs ??= nowMs + UNTRIED_MS
    const feedMs = FEED_INTERVALS * Math.max(this.#intervalMs, nowMs - this.#sentAtMs)
    this.#intervalMs = nowMs - this.#sentAtMs
    this.#sentAtMs = nowMs
    if (isHeld || nowMs < this.#lossyUntilMs) this.#stepMs = 1
    else this.#stepMs = feedMs > FEED_PROBE_MS_MAX ? LOSSLESS_PROBE_MS : Math.max(LOSSLESS_PROBE_MS, feedMs)
    this.deadlineMs = nowMs + Math.max(this.#stepMs, reportsMs)
  }

  /** A receiver has requested packets. */
  onNack(nowMs: number): void {
    this.#lossyUntilMs = nowMs + LOSSY_MS
  }

  /** Whether to send a tail probe now. */
  due(nowMs: number): boolean {
    if (nowMs < this.deadlineMs) return false
    this.#stepMs = Math.min(2 * this.#stepMs, STATUS_MS)
    this.deadlineMs = nowMs + this.#stepMs
    return true
  }

  stop(): void {
    this.deadlineMs = Number.POSITIVE_INFINITY
  }
}
