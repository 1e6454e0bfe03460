/** The memory that the keys of one cache may take. */
export const KEY_BYTES_MAX = 64 * 1_048_576

/** The memory that a key takes besides its characters. */
const ENTRY_BYTES = 96
/** Expired keys stay while all keys take less than this. */
const PRUNE_BYTES_MIN = 65_536

/** A program in JavaScript may pass a number as a key. */
const bytesOf = (key: string): number => String(key).length + ENTRY_BYTES

/**
 * The keys that a cache may hold. cacheable lets an adapter delete a key, but neither list nor clear the cache.
 * Nor does it tell when an entry expires or is displaced.
 */
export class CachedKeys {
  /** When each key expires, by the cache's clock. The key that was set longest ago comes first. */
  #expiries = new Map<string, number>()
  #bytes = 0
  #pruneAtBytes = PRUNE_BYTES_MIN

  /** Returns the keys that it has forgotten to make room. The caller must evict them. */
  add(key: string, ttlMs: unknown, nowMs: number): string[] {
    this.delete(key)
    this.#expiries.set(key, typeof ttlMs === 'number' && ttlMs > 0 ? nowMs + ttlMs : Number.POSITIVE_INFINITY)
    this.#bytes += bytesOf(key)
    return this.#bytes > this.#pruneAtBytes ? this.#prune(nowMs) : []
  }

  delete(key: string): void {
    if (this.#expiries.delete(key)) this.#bytes -= bytesOf(key)
  }

  /** Forgets all keys, and returns them. */
  takeAll(): Iterable<string> {
    const keys = this.#expiries.keys()
    this.#expiries = new Map()
    this.#bytes = 0
    return keys
  }

  #prune(nowMs: number): string[] {
    for (const [key, expiryMs] of this.#expiries) if (expiryMs < nowMs) this.delete(key)
    const forgotten: string[] = []
    for (const key of this.#expiries.keys()) {
      // The free eighth keeps these loops rare.
      if (this.#bytes <= (KEY_BYTES_MAX * 7) / 8) break
      this.delete(key)
      forgotten.push(key)
    }
    this.#pruneAtBytes = Math.min(KEY_BYTES_MAX, Math.max(PRUNE_BYTES_MIN, 2 * this.#bytes))
    return forgotten
  }
}
