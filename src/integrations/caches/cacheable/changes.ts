import type { AdaptedBus } from '../../../recipes/bus/adapted-bus.js'
import { hasCode } from '../../../recipes/reporter.js'
import { CacheResets } from '../cache-resets.js'
import type { CacheEntry } from './cache.js'
import type { LocalStore } from './local-store.js'

/** The messages, by the end of their topic. A reset empties the caches, unless it names the tags to invalidate. */
interface Messages {
  set: { readonly data: CacheEntry }
  delete: { readonly data: { readonly key: string } }
  reset: { readonly tags: readonly string[] } | null
}

/**
 * Carries changes between the caches of one namespace. A cache applies its own changes again when they come back, so
 * that all caches apply them in the same order. Failures are reported, and no call rejects.
 */
export class CacheChanges {
  readonly #bus: AdaptedBus
  readonly #store: LocalStore
  readonly #resets: CacheResets
  #prefix = ''
  #subscriptions: (() => void)[] = []

  constructor(bus: AdaptedBus, store: LocalStore) {
    this.#bus = bus
    this.#store = store
    this.#resets = new CacheResets(bus)
  }

  /** Sends and receives the changes of this namespace from now on. */
  open(namespace: string | undefined): void {
    const store = this.#store
    const former = this.#subscriptions
    this.#prefix = namespace ? `${namespace}::cache:` : 'cache:'
    this.#subscriptions = [
      this.#listen('set', ({ data }, bytes) => store.set(data, bytes)),
      this.#listen('delete', ({ data }, bytes) => store.delete(data.key, bytes)),
      this.#listen('reset', (reset, bytes) => (reset ? store.invalidate(reset.tags, bytes) : store.empty())),
      this.#bus.onMissed(() => store.empty()),
    ]
    for (const end of former) end()
  }

  /** Stops receiving. */
  close(): void {
    for (const end of this.#subscriptions.splice(0)) end()
    this.#store.readOn()
  }

  async set(entry: CacheEntry): Promise<void> {
    // By the time a delayed change arrives, the others may have a newer value. So it evicts the key instead.
    const evict = (): Promise<void> => this.delete(entry.key)
    if (!this.#bus.hasQuorum()) return evict()
    return this.#publish('set', { data: entry }, evict, error => {
      if (hasCode(error, 'ERR_TUTTI_LEFT', 'ERR_TUTTI_OVERFLOW')) return this.#onFailed(error)
      this.#bus.report('a cached value cannot be shared, so its key is evicted', error)
      return evict()
    })
  }

  delete(key: string): Promise<void> {
    return this.#publish('delete', { data: { key } }, () => this.delete(key))
  }

  invalidate(tags: readonly string[]): Promise<void> {
    return this.#publish('reset', { tags }, () => this.invalidate(tags))
  }

  /** A cache that is cleared after its `disconnect` is only being shut down. */
  async clear(): Promise<void> {
    if (this.#subscriptions.length > 0) await this.#reset()
  }

  #reset(): Promise<void> {
    return this.#publish('reset', null, () => this.#reset())
  }

  #listen<Kind extends keyof Messages>(kind: Kind, take: (message: Messages[Kind], bytes: number) => void): () => void {
    return this.#bus.listen(this.#prefix + kind, (message, bytes) => take(message as Messages[Kind], bytes))
  }

  async #publish<Kind extends keyof Messages>(
    kind: Kind,
    message: Messages[Kind],
    lost: () => Promise<void>,
    onFailed = (error: unknown): Promise<void> => this.#onFailed(error),
  ): Promise<void> {
    await this.#bus.publish(this.#prefix + kind, message, { lost, onLateFailure: onFailed }).catch(onFailed)
    await this.#store.applied
  }

  async #onFailed(error: unknown): Promise<void> {
    this.#resets.onFailed(error, `${this.#prefix}reset`, null)
  }
}
