import type { Deferred } from '../../base/async.js'
import { deferred } from '../../base/async.js'
import { Fifo } from '../../runtime/fifo.js'
import { TURN_STEPS } from '../../runtime/turn-budget.js'
import type { Slices } from '../msgpack/slices.js'
import { stepsOf } from './machine.js'
import type { Pace } from './pause-announcer.js'

/** The share of a turn's budget that one slice takes. */
const SLICE_STEPS = TURN_STEPS / 8
/** Memory that a held change needs besides its bytes. */
const CHANGE_BYTES = 256

/** Yields what its next step costs, or what that waits for. */
type Task = Iterator<number | Promise<void>, void>

/**
 * Holds changes back while a snapshot or a digest reads a state over several turns. One queue serves all custom states,
 * and the tables that grant rights. So the application sees them in the total order, only later: a lock is not granted
 * before the last holder's writes are applied. Nothing in the queue waits for another member.
 */
export class ChangeHold {
  readonly #pace: Pace
  readonly #bytesMax: number
  readonly #tasks = new Fifo<Task>()
  #bytes = 0
  #isStepping = false

  constructor(pace: Pace, bytesMax: number) {
    this.#pace = pace
    this.#bytesMax = bytesMax
  }

  get isActive(): boolean {
    return this.#tasks.size > 0
  }

  /** Calls `act` after the changes so far, and before later ones. @param change  the one that `act` applies */
  inOrder(act: () => void, change?: Uint8Array): void {
    if (!this.isActive) return act()
    const bytes = change === undefined ? 0 : change.length + CHANGE_BYTES
    this.#bytes += bytes
    this.#tasks.push(this.#acting(act, bytes, change === undefined ? 1 : stepsOf(change)))
  }

  /** Calls `act` when the changes so far may count as read. */
  whenReady(act: () => void): void {
    if (this.#bytes > this.#bytesMax) this.inOrder(act)
    else act()
  }

  /** Runs the slices after the changes so far, and before later ones. @param expectedMs  about how long they take */
  read<Result>(slices: Slices<Result>, expectedMs: number): Promise<Result> {
    const result = deferred<Result>()
    this.#tasks.push(this.#reading(slices, expectedMs, result))
    if (this.#tasks.size === 1) void this.#advance()
    return result.promise
  }

  /** Ends the hold in this turn. */
  flush(): void {
    while (this.isActive && !this.#isStepping) this.#step()
  }

  *#acting(act: () => void, bytes: number, steps: number): Task {
    yield steps
    this.#bytes -= bytes
    act()
  }

  *#reading<Result>(slices: Slices<Result>, expectedMs: number, result: Deferred<Result>): Task {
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
