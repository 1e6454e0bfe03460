import type { Measurement } from './flight.js'

/** Host stalls are capped at this length. The queue should not grow to cover longer ones. */
export const STALL_MS_MAX = 50

/** The round-trip statistics of a path. */
export class PathEstimate {
  /** The minimum round trip, which is taken to include no queueing. */
  leastMs = Number.POSITIVE_INFINITY
  /** The network delay of the last round, and the smoothed round trip including host delay; 0 until measured. */
  delayMs = 0
  roundTripMs = 0
  /** The smoothed length of event-loop stalls at the sender and its receivers. */
  stallMs = 0
  /** Whether the delay comes from processes that cannot read fast enough, rather than from the network. */
  isCpuBound = false

  updateMin(ms: number): void {
    this.leastMs = Math.min(this.leastMs, ms)
  }

  /** Records the time that all receivers together took to answer a request. */
  addSample(ms: number): void {
    this.updateMin(ms)
    this.roundTripMs = this.roundTripMs === 0 ? ms : this.roundTripMs + (ms - this.roundTripMs) / 8
  }

  /** Called after `addSample`. */
  endRound({ delayMs, stallMs }: Measurement): void {
    this.delayMs = Math.max(delayMs, this.leastMs)
    const riseMs = Math.min(stallMs, STALL_MS_MAX) - this.stallMs
    this.stallMs += riseMs / (riseMs > 0 ? 4 : 16)
  }

  onBottleneck(isCpuBound: boolean): void {
    this.isCpuBound = isCpuBound
  }
}
