import type { Transaction } from './types.js'

/**
 * T12: the `prepare` handlers of one resource start in the total order, each after the commits decided before it have
 * succeeded. Commits start at once, and no `prepare` waits for another one to end.
 */
export class HandlerOrder {
  /** Oldest first: a waiting `prepare` with the function that starts it, or null for an unfinished commit. */
  readonly #queue = new Map<Transaction, (() => void) | null>()

  /** The transaction whose commit holds up the others. */
  get first(): Transaction | undefined {
    return this.#queue.keys().next().value
  }

  addPrepare(tx: Transaction, start: () => void): void {
    if (this.#queue.size === 0) start()
    else this.#queue.set(tx, start)
  }

  addCommit(tx: Transaction): void {
    this.#queue.set(tx, null)
  }

  /** Takes back a `prepare`. Returns false if it has started. */
  withdraw(tx: Transaction): boolean {
    return this.#queue.get(tx) !== null && this.#queue.delete(tx)
  }

  endCommit(tx: Transaction): void {
    if (!this.#queue.delete(tx)) return
    for (const [next, start] of this.#queue) {
      if (start === null) return
      this.#queue.delete(next)
      start()
    }
  }
}
