import { setMaxListeners } from 'node:events'

/** One life of a member: from its first view until the group excludes it, its lineage ends, or it begins to leave. */
export class Life {
  #controller = newController()
  #isOver = false

  /** Aborts when this life ends. The next life has another signal. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  /** Ends this life, and begins the next one. */
  renew(): void {
    this.#controller.abort()
    if (!this.#isOver) this.#controller = newController()
  }

  /** The member leaves, so there is no other life. */
  end(): void {
    this.#isOver = true
    this.#controller.abort()
  }
}

function newController(): AbortController {
  const controller = new AbortController()
  // Any number of locks and tasks can share the signal, and Node should not warn of a leak.
  setMaxListeners(0, controller.signal)
  return controller
}
