import { STATUS_MS } from '../../wire/timing.js'

/** Delay of the first probe while the window is open. Each probe wakes every receiver. */
export const FIRST_PROBE_MS = 10
/** Under steady traffic the next packet reveals a loss, so the probe waits for it, up to this time. */
const FEED_PROBE_MS_MAX = 50
/** That wait, as a multiple of the recent interval between packets. */
const FEED_INTERVALS = 1.5

/**
 * Finds lost packets at the end of a burst, which no later packet reveals. The sender sends its last packet number
 * until every receiver is known to have that packet (compare the tail loss probe of RFC 8985). The intervals double,
 * from at least a round trip up to STATUS_MS.
 */
export class TailProbe {
  deadlineMs = Number.POSITIVE_INFINITY
  /** The number of probes that have been due since the last packet, without the early ones. */
  count = 0
  /** Whether the probes are timed for a closed window. */
  isUrgent = false
  /** A NACK has arrived since the last packet. */
  #hasLost = false
  #stepMs = 1
  /** When packets were last sent, and the interval between the last two sends. */
  #sentAtMs = Number.NEGATIVE_INFINITY
  #intervalMs = Number.POSITIVE_INFINITY

  /** Whether the periodic reports should have confirmed the last packet by now. */
  isOverdue(nowMs: number): boolean {
    return nowMs - this.#sentAtMs > 2 * STATUS_MS
  }

  /**
   * The sender sent new packets, or has found its window closed.
   * @param isHeld  its window is closed, and the probe requests the reports that open it
   * @param reportsMs  how long these reports may take without a probe
   */
  onSent(nowMs: number, isHeld = false, reportsMs = 0, packets = 1): void {
    this.count = 0
    this.isUrgent = isHeld
    const feedMs = FEED_INTERVALS * Math.max(this.#intervalMs, nowMs - this.#sentAtMs)
    this.#intervalMs = nowMs - this.#sentAtMs
    this.#sentAtMs = nowMs
    // A policer cuts the tail off every train. If the next train revealed that, the repair would be cut off too.
    const mayBeCut = this.#hasLost && packets > 1
    this.#hasLost = false
    if (isHeld || mayBeCut) this.#stepMs = 1
    else this.#stepMs = feedMs > FEED_PROBE_MS_MAX ? FIRST_PROBE_MS : Math.max(FIRST_PROBE_MS, feedMs)
    this.deadlineMs = nowMs + Math.max(this.#stepMs, reportsMs)
  }

  /** Whether to send a tail probe now. */
  pollSend(nowMs: number, roundTripMs: number): boolean {
    if (nowMs < this.deadlineMs) return false
    if (this.#stepMs >= FIRST_PROBE_MS) this.count++
    this.#stepMs = Math.min(Math.max(2 * this.#stepMs, roundTripMs), STATUS_MS)
    this.deadlineMs = nowMs + this.#stepMs
    return true
  }

  stop(): void {
    this.isUrgent = false
    this.deadlineMs = Number.POSITIVE_INFINITY
  }

  onNack(): void {
    this.#hasLost = true
  }
}
