/** By member and database. */
const queues = new Map<string, Turns>()

/** Lets parts take their locks one after another. Doing so in one order everywhere rules out deadlocks. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve()
  readonly #aborts = new Set<Promise<unknown>>()

  /** The queue that the transactions of all names share at one member. */
  static of(scope: string, database: string): Turns {
    const key = `${memberOf(scope)} ${database}`
    if (!queues.has(key)) queues.set(key, new Turns())
    return queues.get(key)!
  }

  /** `begun` resolves when all earlier turns have ended. A turn may end before that. */
  take(): { readonly begun: Promise<unknown>; readonly end: () => void } {
    const earlier = this.#last
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#last = earlier.then(() => promise)
    return { begun: earlier, end: resolve }
  }

  /**
   * Resolves when the pending aborts have finished. Until then, an aborted part would make later ones fail under
   * SERIALIZABLE or with NOWAIT.
   */
  get rolledBack(): Promise<unknown> {
    return Promise.allSettled(this.#aborts)
  }

  addAbort(abort: Promise<void>): Promise<void> {
    this.#aborts.add(abort)
    return abort.finally(() => this.#aborts.delete(abort))
  }
}

/** A scope is a JSON array of three names. This removes the second, which names the transactions. */
const memberOf = (scope: string): string => scope.replace(/^(\["(?:[^"\\]|\\.)*"),"(?:[^"\\]|\\.)*"/, '$1')
