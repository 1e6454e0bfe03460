import type { ClockPort } from '../../base/ports.js'

/** Long work. Each step yields its cost: about the number of bytes that could have been encoded in its time. */
export type Steps<Result = void> = Generator<number, Result, void>

/** The work of one turn of the event loop. */
const TURN_COST = 2_097_152

/** Runs long work in steps, so that the event loop is not stalled. Short work usually ends within `start`. */
export class Scheduler {
  readonly #clock: ClockPort
  /** The task that runs next comes first. */
  readonly #tasks = new Set<Steps>()
  #spent = 0
  #isRunning = false

  constructor(clock: ClockPort) {
    this.#clock = clock
  }

  start(task: Steps): void {
    this.#tasks.add(task)
    this.#run()
  }

  /** Runs the rest of a task now. */
  finish(task: Steps): void {
    this.#tasks.delete(task)
    while (!task.next().done);
  }

  #run(): void {
    if (this.#isRunning || this.#spent >= TURN_COST) return
    this.#isRunning = true
    try {
      for (const task of this.#tasks) {
        this.#tasks.delete(task)
        const { done, value } = task.next()
        if (done) continue
        this.#tasks.add(task)
        this.#spent += value
        if (this.#spent >= TURN_COST) return this.#clock.defer(() => this.#resume())
      }
    } finally {
      this.#isRunning = false
    }
  }

  #resume(): void {
    this.#spent = 0
    this.#run()
  }
}

/** Runs the steps while they are needed. The result is undefined if they were not, or have thrown. */
export function* guarded<Result>(
  steps: Steps<Result>,
  isNeeded: () => boolean,
  failed: (cause: unknown) => void,
): Steps<Result | undefined> {
  try {
    while (isNeeded()) {
      const step = steps.next()
      if (step.done) return step.value
      yield step.value
    }
  } catch (cause) {
    failed(cause)
  }
  return undefined
}
