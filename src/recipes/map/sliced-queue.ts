import { Fifo } from '../../runtime/fifo.js'
import type { TurnBudget } from '../../runtime/turn-budget.js'

/** Work that yields wherever it may pause, each time with the number of steps that it has taken since. */
export type Job = Iterator<number, void>

/** A job takes about this many steps between two looks at the budget, so a small one never pauses. */
export const STRIDE = 64

/** Beyond this many entries in waiting jobs, the queue stops pausing, which slows down the writers. */
const BACKLOG_MAX = 4_000_000
/** A job itself takes about as much memory as its references to this many entries. */
const JOB_SIZE = 32

/** Runs jobs in their order, within the budget of each turn. In an empty queue a job begins at once. */
export class SlicedQueue {
  readonly #budget: TurnBudget
  readonly #jobs = new Fifo<{ readonly job: Job; readonly size: number }>()
  #backlog = 0
  #isRunning = false
  #isPaused = false

  constructor(budget: TurnBudget) {
    this.#budget = budget
  }

  get isEmpty(): boolean {
    return this.#jobs.size === 0
  }

  /** @param job  must not throw  @param entries  how many it keeps in memory */
  add(job: Job, entries: number): void {
    const size = JOB_SIZE + entries
    this.#jobs.push({ job, size })
    this.#backlog += size
    if (!this.#isRunning) this.#run()
  }

  /** Calls `action` behind the jobs that are in the queue. */
  after(action: () => void): void {
    this.add({ next: () => ({ done: true, value: action() }) }, 0)
  }

  #run(): void {
    this.#isRunning = true
    for (let first = this.#jobs.first; first !== undefined; first = this.#jobs.first) {
      if (this.#isPaused && this.#backlog - first.size <= BACKLOG_MAX) break
      const { done, value } = first.job.next()
      if (done) this.#backlog -= this.#jobs.shift()!.size
      if (!this.isEmpty && !this.#isPaused && this.#budget.spend(done ? 1 : value)) this.#pause()
    }
    this.#isRunning = false
  }

  #pause(): void {
    this.#isPaused = true
    void this.#budget.renewed().then(() => {
      this.#isPaused = false
      this.#run()
    })
  }
}

/** The job that calls `visit` for each item. */
export function* visiting<Item>(
  items: Iterable<Item>,
  visit: (item: Item, place: number) => void,
): Generator<number, void> {
  let place = 0
  for (const item of items) {
    visit(item, place)
    if (++place % STRIDE === 0) yield STRIDE
  }
}
