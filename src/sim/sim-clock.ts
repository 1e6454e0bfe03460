import type { ClockPort } from '../base/ports.js'

const TICK_MS = 1

/** The process that a clock belongs to. */
export interface ClockHost {
  readonly nowMs: number
  defer(turn: () => void): void
  /** Called when the time of the next turn may have changed. */
  reschedule(): void
}

/**
 * The clock of one process: simulated time plus an offset, because the clocks of two hosts differ. Its timer behaves as
 * in Node: it fires on a later tick of 1 ms than the one in which it was armed, and late if the process did not run.
 */
export class SimClock implements ClockPort {
  readonly #host: ClockHost
  readonly #offsetMs: number
  #fire: (() => void) | undefined
  /** When the timer fires, in simulated time. Infinity if none is armed. */
  fireAtMs = Infinity
  /** How far the host's time of day is ahead of simulated time. */
  aheadMs = 0
  /** How long the host was suspended so far. */
  #suspendedMs = 0
  #lastMs = 0

  /** @param offsetMs  a multiple of 1/1024, so that sums are exact and no timer fires early by rounding */
  constructor(host: ClockHost, offsetMs: number) {
    this.#host = host
    this.#offsetMs = offsetMs
  }

  now(): number {
    // Code of the application also runs while the host is suspended.
    this.#lastMs = Math.max(this.#lastMs, this.#host.nowMs + this.#offsetMs - this.#suspendedMs)
    return this.#lastMs
  }

  /** Stops the clock for as long as the host is suspended. */
  suspend(ms: number): void {
    this.#suspendedMs += ms
    this.fireAtMs += ms
  }

  timeOfDay(): number {
    return this.#host.nowMs + this.aheadMs
  }

  defer(turn: () => void): void {
    this.#host.defer(turn)
  }

  arm(atMs: number, fire: () => void): void {
    const tick = Math.floor(Math.max(atMs, this.now()) / TICK_MS) * TICK_MS + TICK_MS
    this.fireAtMs = tick - this.#offsetMs + this.#suspendedMs
    this.#fire = fire
    this.#host.reschedule()
  }

  disarm(): void {
    this.#fire = undefined
    this.fireAtMs = Infinity
  }

  /** Fires the timer, which must be due. The callback may arm it again. */
  fire(): void {
    const fire = this.#fire
    this.disarm()
    fire?.()
  }
}
