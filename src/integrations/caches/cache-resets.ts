import type { AdaptedBus } from '../../recipes/bus/adapted-bus.js'
import { hasCode } from '../../recipes/reporter.js'

/** How long a reset waits before it tries the queue. */
const RETRY_MS = 100

/**
 * Handles the changes of a cache that could not be published. If one has found the queue full, the other caches keep an
 * old value. So a *reset* follows as soon as there is room, which empties them. It stands for any number of changes.
 */
export class CacheResets {
  readonly #bus: AdaptedBus
  /** The data of the resets that have not entered the queue, by topic. */
  readonly #due = new Map<string, unknown>()
  #isSending = false

  constructor(bus: AdaptedBus) {
    this.#bus = bus
  }

  /** @param topic  with `data`, the reset that makes up for the change */
  onFailed(error: unknown, topic: string, data: unknown): void {
    if (!hasCode(error, 'ERR_TUTTI_OVERFLOW')) return this.#bus.report('other caches may keep an old value', error)
    this.#due.set(topic, data)
    if (this.#isSending) return
    this.#bus.report('a change of a cache cannot be shared, so the other caches will be emptied', error)
    void this.#sendAll()
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    const internals = await this.#bus.internals()
    // A member that closes fails the messages in its queue, and so reports that the other caches lack changes.
    while (this.#due.size > 0 && internals?.lifecycle.isClosed === false) {
      await new Promise<void>(resolve => internals.after(RETRY_MS, resolve))
      for (const [topic, data] of [...this.#due]) {
        // A change that fails from now on may be later than this reset, and so needs another one.
        this.#due.delete(topic)
        const onLateFailure = (error: unknown): void => this.onFailed(error, topic, data)
        await this.#bus.publish(topic, data, { onLateFailure }).catch(onLateFailure)
      }
    }
    this.#isSending = false
  }
}
