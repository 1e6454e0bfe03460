import type { ClockPort } from '../../base/ports.js'
import type { Scheduler, Steps } from './scheduler.js'

/**
 * A member starts with all messages since the last checkpoint at once. This queue feeds them to the table in steps, and
 * what follows them until it is empty. From then on, each input runs when it is added.
 */
export class ReplayQueue {
  /** Undefined while the table is up to date. */
  drained: Promise<void> | undefined
  readonly #scheduler: Scheduler
  readonly #clock: ClockPort
  readonly #inputs: { readonly cost: number; readonly run: () => void }[] = []
  #phase: 'unstarted' | 'first turn' | 'later' = 'unstarted'

  constructor(scheduler: Scheduler, clock: ClockPort) {
    this.#scheduler = scheduler
    this.#clock = clock
  }

  add(run: () => void, cost = 0): void {
    if (this.#phase === 'later' && this.drained === undefined) return run()
    if (this.#phase === 'unstarted') {
      this.#phase = 'first turn'
      this.#clock.defer(() => {
        this.#phase = 'later'
      })
    }
    this.#inputs.push({ cost, run })
    if (this.drained !== undefined) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.drained = promise
    this.#scheduler.start(this.#drain(resolve))
  }

  *#drain(done: () => void): Steps {
    for (let input = this.#inputs.shift(); input !== undefined; input = this.#inputs.shift()) {
      input.run()
      yield input.cost
    }
    this.drained = undefined
    done()
  }
}
