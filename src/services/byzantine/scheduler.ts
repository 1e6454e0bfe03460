import type { TurnBudget } from '../../runtime/turn-budget.js'

/** Long work. Each step yields its cost: about the number of bytes that could have been encoded in its time. */
export type Steps<Result = void> = Generator<number, Result, void>

/** The cost of one step of the member's budget. */
const STEP_COST = 512

/** Runs long work in steps, so that the event loop is not stalled. Short work usually ends within `start`. */
export class Scheduler {
  readonly #budget: TurnBudget
  /** The task that runs next comes first. */
  readonly #tasks = new Set<Steps>()
  #phase: 'idle' | 'running' | 'waiting' = 'idle'

  constructor(budget: TurnBudget) {
    this.#budget = budget
  }

  start(task: Steps): void {
    this.#tasks.add(task)
    if (this.#phase === 'idle') this.#run()
  }

  /** Runs the rest of a task now. */
  finish(task: Steps): void {
    this.#tasks.delete(task)
    while (!task.next().done);
  }

  #run(): void {
    this.#phase = 'running'
    try {
      for (const task of this.#tasks) {
        this.#tasks.delete(task)
        const { done, value } = task.next()
        if (done) continue
        this.#tasks.add(task)
        if (!this.#budget.spend(value / STEP_COST)) continue
        this.#phase = 'waiting'
        return void this.#budget.renewed().then(() => this.#run())
      }
    } finally {
      if (this.#phase === 'running') this.#phase = 'idle'
    }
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
