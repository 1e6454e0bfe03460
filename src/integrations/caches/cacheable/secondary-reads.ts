import type { CacheableCache } from './cache.js'
import { around } from './interception.js'

interface Read {
  isOutdated: boolean
}

/**
 * Keeps a slow read of the secondary store from undoing a change:
 *
 * 1. This cache asks the secondary store, which sends the old value.
 * 2. Another cache changes the key, and the change reaches this cache's primary store.
 * 3. The old value arrives, and cacheable copies it into the primary store.
 */
export class SecondaryReads {
  readonly #cache: CacheableCache
  /** The reads that are under way, by key. */
  readonly #reads = new Map<string, Set<Read>>()

  constructor(cache: CacheableCache) {
    this.#cache = cache
    around(cache, 'getRaw', (call, key) => this.#read([key], call))
    around(cache, 'getManyRaw', (call, keys) => this.#read(keys, call))
    cache.onHook('BEFORE_SECONDARY_SETS_PRIMARY', (copy: { readonly key: string; ttl: unknown }) => {
      // With this ttl, cacheable deletes the key from the primary store.
      if ([...(this.#reads.get(copy.key) ?? [])].some(read => read.isOutdated)) copy.ttl = 0
    })
  }

  /** @param key  undefined if any key may have changed */
  onChange(key?: string): void {
    for (const reads of key === undefined ? this.#reads.values() : [this.#reads.get(key) ?? []])
      for (const read of reads) read.isOutdated = true
  }

  #read(keys: readonly string[], call: () => Promise<unknown>): Promise<unknown> {
    if (this.#cache.secondary === undefined) return call()
    const reads = [...keys].map(key => ({ key, isOutdated: false }))
    for (const read of reads) this.#reads.getOrInsertComputed(read.key, () => new Set()).add(read)
    return call().finally(() => {
      for (const read of reads) {
        const ofKey = this.#reads.get(read.key)!
        if (ofKey.delete(read) && ofKey.size === 0) this.#reads.delete(read.key)
      }
    })
  }
}
