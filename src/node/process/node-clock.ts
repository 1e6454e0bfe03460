import type { ClockPort } from '../../base/ports.js'
import { deferCall } from './end-of-turn.js'

/** Shorter waits, such as those of pacing and tail probes, need the timer's full precision. */
const LONG_WAIT_MS = 20

/** Node's clock, with one timer. Arming is cheap: it starts a new timer only for an earlier time. */
export class NodeClock implements ClockPort {
  #fire: (() => void) | undefined
  #atMs = Number.POSITIVE_INFINITY
  #timer: NodeJS.Timeout | undefined
  /** When #timer fires: never later than #atMs. */
  #timerAtMs = Number.POSITIVE_INFINITY

  now(): number {
    return performance.now()
  }

  timeOfDay(): number {
    return Date.now()
  }

  defer(turn: () => void): void {
    deferCall(turn)
  }

  arm(atMs: number, fire: () => void): void {
    this.#atMs = atMs
    this.#fire = fire
    if (atMs < this.#timerAtMs) this.#start()
  }

  disarm(): void {
    this.#fire = undefined
    this.#atMs = Number.POSITIVE_INFINITY
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#timerAtMs = Number.POSITIVE_INFINITY
  }

  #start(): void {
    clearTimeout(this.#timer)
    this.#timerAtMs = this.#atMs
    this.#timer = setTimeout(this.#tick, delayMs(this.#atMs - performance.now()))
  }

  readonly #tick = (): void => {
    this.#timer = undefined
    this.#timerAtMs = Number.POSITIVE_INFINITY
    const fire = this.#fire
    if (!fire) return
    // Node's timers have a resolution of 1 ms and can fire up to 1 ms early.
    if (performance.now() < this.#atMs) {
      this.#start()
      return
    }
    this.#fire = undefined
    this.#atMs = Number.POSITIVE_INFINITY
    fire()
  }
}

/** A valid delay for setTimeout: 1 to 2^31 - 1 ms. After a longer wait, `#tick` starts the timer again. */
function delayMs(wanted: number): number {
  // A timer that fires early wakes the process twice. In a long wait, one more millisecond is the lesser cost.
  return Math.min(Math.max(Math.ceil(wanted) + (wanted >= LONG_WAIT_MS ? 1 : 0), 1), 0x7fffffff)
}
