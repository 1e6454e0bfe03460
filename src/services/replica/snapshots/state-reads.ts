import { Fifo } from '../../../runtime/fifo.js'
import { TURN_STEPS } from '../../../runtime/turn-budget.js'
import type { Slices } from '../../msgpack/slices.js'
import type { Pace } from './pause-announcer.js'

/** The share of a turn's budget that one slice takes. */
const SLICE_STEPS = TURN_STEPS / 8

/** Yields what its next step costs, or what that waits for. */
type Task = Iterator<number | Promise<void>, void>

/**
 * Runs the snapshots and digests of custom states, one at a time and over several turns. A state must stand still
 * meanwhile, so `EventGate` is closed while one is active. No read waits for an event or for another member.
 */
export class StateReads {
  readonly #pace: Pace
  readonly #onEnd: () => void
  readonly #tasks = new Fifo<Task>()
  #isStepping = false

  constructor(pace: Pace, onEnd: () => void) {
    this.#pace = pace
    this.#onEnd = onEnd
  }

  get isActive(): boolean {
    return this.#tasks.size > 0
  }

  /** Runs the slices after the changes so far, and before later ones. @param expectedMs  about how long they take */
  read<Result>(slices: Slices<Result>, expectedMs: number): Promise<Result> {
    const result = Promise.withResolvers<Result>()
    this.#tasks.push(this.#reading(slices, expectedMs, result))
    if (this.#tasks.size === 1) void this.#advance()
    return result.promise
  }

  /** Ends all reads in this turn. */
  flush(): void {
    while (this.isActive && !this.#isStepping) this.#step()
  }

  *#reading<Result>(slices: Slices<Result>, expectedMs: number, result: PromiseWithResolvers<Result>): Task {
    const pause = this.#pace.pauses.announce(expectedMs)
    yield pause?.announced ?? 1
    try {
      let step = slices.next()
      for (; !step.done; step = slices.next()) yield SLICE_STEPS
      result.resolve(step.value)
    } catch (error) {
      result.reject(error)
    }
    pause?.end()
  }

  async #advance(): Promise<void> {
    const { budget } = this.#pace
    while (this.isActive) {
      const next = this.#step()
      if (typeof next === 'object') await next
      else if (next !== undefined && budget.spend(next)) await budget.renewed()
    }
    this.#onEnd()
  }

  #step(): number | Promise<void> | undefined {
    this.#isStepping = true
    try {
      const step = this.#tasks.first!.next()
      return step.done ? void this.#tasks.shift() : step.value
    } finally {
      this.#isStepping = false
    }
  }
}
