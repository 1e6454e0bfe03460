import type { AdaptedBus } from '../../../recipes/bus/adapted-bus.js'
import { UNREAD_BYTES_MAX } from '../../../recipes/bus/backlog.js'
import type { CacheableCache, CacheEntry, Tags } from './cache.js'
import { SecondaryReads } from './secondary-reads.js'

/** The tag of each entry whose writer has not shared its tags. Every invalidation includes it. */
const UNKNOWN_TAGS = 'tutti:unknown'

/** A secondary store holds the tags of all caches. Without one, each cache has its own. */
export const hasOwnTags = ({ tags, secondary }: CacheableCache): boolean => tags.enabled && secondary === undefined

/** Applies the changes of all caches to the primary store of this one, and publishes nothing. */
export class LocalStore {
  readonly #bus: AdaptedBus
  readonly #cache: CacheableCache
  readonly #secondaryReads: SecondaryReads
  #applied: Promise<void> = Promise.resolve()
  #waitingBytes = 0
  #resume: (() => void) | undefined

  constructor(bus: AdaptedBus, cache: CacheableCache) {
    this.#bus = bus
    this.#cache = cache
    this.#secondaryReads = new SecondaryReads(cache)
  }

  /** Resolves when the store has applied all changes so far. */
  get applied(): Promise<void> {
    return this.#applied
  }

  set({ key, value, ttl, tags = [UNKNOWN_TAGS] }: CacheEntry, bytes: number): void {
    this.#secondaryReads.onChange(key)
    this.#enqueue(bytes, async () => {
      const cache = this.#cache
      // Keyv would replace a missing ttl by its default.
      const ttlMs = ttl ?? (cache.primary.ttl === undefined ? undefined : Number.POSITIVE_INFINITY)
      if (!(await cache.primary.set(key, value, ttlMs))) return this.#delete(key)
      if (!hasOwnTags(cache)) return
      if (tags.length === 0) await cache.tags.removeKeys([key])
      else await cache.tags.setKeyTags(key, tags, ttlMs === undefined ? {} : { ttl: ttlMs })
    })
  }

  delete(key: string, bytes: number): void {
    this.#secondaryReads.onChange(key)
    this.#enqueue(bytes, () => this.#delete(key))
  }

  /** Empties the store if it does not know the tags of its entries. */
  invalidate(invalid: readonly string[], bytes: number): void {
    if (!hasOwnTags(this.#cache)) return this.empty()
    const { tags } = this.#cache
    // The method of the object would publish the invalidation again.
    const { invalidateTags }: Tags = Object.getPrototypeOf(tags)
    this.#enqueue(bytes, () => invalidateTags.call(tags, [...invalid, UNKNOWN_TAGS]))
  }

  empty(): void {
    this.#secondaryReads.onChange()
    this.#enqueue(0, () => this.#cache.primary.clear())
  }

  /** Lets the bus deliver again, if it waits for this store. */
  readOn(): void {
    // Resuming delivers changes at once, which may pause the bus again.
    const resume = this.#resume
    this.#resume = undefined
    resume?.()
  }

  async #delete(key: string): Promise<void> {
    await this.#cache.primary.delete(key)
    if (hasOwnTags(this.#cache)) await this.#cache.tags.removeKeys([key])
  }

  /** The store gets one change at a time, or a fast change could overtake a slow one. */
  #enqueue(bytes: number, apply: () => Promise<unknown>): void {
    const onApplied = (): void => {
      this.#waitingBytes -= bytes
      if (this.#waitingBytes < UNREAD_BYTES_MAX) this.readOn()
    }
    this.#applied = this.#applied.then(apply).then(onApplied, error => {
      this.#bus.report('this cache may keep an old value', error)
      onApplied()
    })
    this.#waitingBytes += bytes
    if (this.#waitingBytes >= UNREAD_BYTES_MAX) this.#resume ??= this.#bus.pause()
  }
}
