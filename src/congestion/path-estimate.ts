import type { Measurement } from './flight.js'

/** A longer stall is a silence, which no queue should bridge. */
export const STALL_MS_MAX = 50

/** The times of a path. */
export class PathEstimate {
  /** The shortest round trip so far, which has no queue in it. */
  leastMs = Number.POSITIVE_INFINITY
  /** The delay of the last round, and the smoothed round trip with all stalls; 0: none was measured. */
  delayMs = 0
  roundTripMs = 0
  /** For how long the processes of the path tend to stall. */
  stallMs = 0
  /** The delays are those of processes that have too much to read. */
  isBusy = false

  /** The round trip has once been as short as that. */
  bound(ms: number): void {
    this.leastMs = Math.min(this.leastMs, ms)
  }

  /** All receivers have answered a request after `ms`. */
  measured(ms: number): void {
    this.bound(ms)
    this.roundTripMs = this.roundTripMs === 0 ? ms : this.roundTripMs + (ms - this.roundTripMs) / 8
  }

  /** Called after `measured`. */
  endRound({ delayMs, stallMs }: Measurement): void {
    this.delayMs = Math.max(delayMs, this.leastMs)
    const riseMs = Math.min(stallMs, STALL_MS_MAX) - this.stallMs
    this.stallMs += riseMs / (riseMs > 0 ? 4 : 16)
  }
}
