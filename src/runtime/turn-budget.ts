import type { ClockPort } from '../base/ports.js'
import { Fifo } from './fifo.js'

/** Far below any failure timeout, which leaves room for the protocol and the garbage collector. */
const TURN_MS = 10
/** Simulated time stands still within a turn, so there the number of steps ends it. */
export const TURN_STEPS = 4_096
/** Steps that fit into a turn this often are cheap, so the clock is read only at every eighth one from then on. */
const CHEAP_STEPS = 512

/**
 * The time that a member's loops over the application's data may take in one turn of the event loop, all of them
 * together. A member whose turn outlasts the failure timeout is excluded, and has to catch up all over again.
 *
 *     for (const entry of entries) {
 *       handle(entry)
 *       if (budget.spend()) await budget.renewed()
 *     }
 *
 * The time runs from the first step of a turn, so it includes what the application does between two steps.
 */
export class TurnBudget {
  /** The time of one of the last few steps. A busy loop can afford to read this for each message, unlike the clock. */
  steppedAtMs = 0
  readonly #clock: Pick<ClockPort, 'now'>
  readonly #nextTurn: () => Promise<void>
  readonly #waiting = new Fifo<() => void>()
  /** Undefined before the first step of a turn. */
  #deadlineMs: number | undefined
  #steps = 0

  constructor(clock: Pick<ClockPort, 'now'>, nextTurn: () => Promise<void>) {
    this.#clock = clock
    this.#nextTurn = nextTurn
  }

  /**
   * Counts work, and returns true if the loop must wait for `renewed`.
   * @param steps  a step is the work for one small entry or message
   */
  spend(steps = 1): boolean {
    this.#steps += steps
    if (steps === 1 && this.#steps > CHEAP_STEPS && this.#steps % 8 !== 0) return this.#steps > TURN_STEPS
    const nowMs = this.#clock.now()
    this.steppedAtMs = nowMs
    if (this.#deadlineMs === undefined) {
      this.#deadlineMs = nowMs + TURN_MS
      void this.#nextTurn().then(() => this.#renew())
    }
    if (nowMs >= this.#deadlineMs) this.#steps += TURN_STEPS + 1
    return this.#steps > TURN_STEPS
  }

  /** Resolves in a later turn that has time left, in the order of the calls, and even if the member has closed. */
  renewed(): Promise<void> {
    this.spend(0)
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  async #renew(): Promise<void> {
    this.#deadlineMs = undefined
    this.#steps = 0
    // One at a time: if a thousand loops resumed together, their first steps alone could outlast the budget.
    for (let left = this.#waiting.size; left > 0 && this.#waiting.size > 0 && !this.spend(); left--) {
      this.#waiting.shift()!()
      await undefined
    }
  }
}
