import { AsyncLocalStorage } from 'node:async_hooks'

/** Enabling a storage costs too much to do for each run, so it stays enabled for this long after the last one. */
const IDLE_MS = 500

/**
 * An `AsyncLocalStorage` that is enabled only while some code needs it. Before Node.js 24, an enabled storage slows
 * down every promise of the process.
 */
export class OnDemandStorage<Value> {
  readonly #storage = new AsyncLocalStorage<Value>()
  #running = 0

  get current(): Value | undefined {
    return this.#storage.getStore()
  }

  /** Calls `act` with that value. `end` must follow when the work of `act` has ended. */
  begin<Result>(value: Value, act: () => Result): Result {
    this.#running++
    return this.#storage.run(value, act)
  }

  end(timers: { schedule(ms: number, fire: () => void): void }): void {
    this.#running--
    timers.schedule(IDLE_MS, this.disableIfIdle)
  }

  readonly disableIfIdle = (): void => {
    if (this.#running === 0) this.#storage.disable()
  }
}
