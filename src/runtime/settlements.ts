import { Fifo } from './fifo.js'

const NOW = Promise.resolve()

interface Decided {
  /** Passes the result to the `SendOutcome`. */
  settle(): void
}

/** The sends that a turn has decided. One microtask settles them all, in the order of the decisions. */
export class Settlements {
  readonly #due = new Fifo<Decided>()
  #isScheduled = false

  get isEmpty(): boolean {
    return this.#due.size === 0
  }

  add(send: Decided): void {
    this.#due.push(send)
    if (!this.#isScheduled) this.#schedule()
  }

  #schedule(): void {
    this.#isScheduled = true
    // `queueMicrotask` would create an AsyncResource.
    void NOW.then(this.#settleAll)
  }

  readonly #settleAll = (): void => {
    try {
      while (this.#due.size > 0) this.#due.shift()!.settle()
    } finally {
      this.#isScheduled = false
      // An outcome has thrown, which must not leave the other calls pending.
      if (this.#due.size > 0) this.#schedule()
    }
  }
}
