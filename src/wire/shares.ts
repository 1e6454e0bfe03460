import { LRUCache } from 'lru-cache'
import type { Endpoint } from '../base/types.js'
import { keyOf } from './endpoints.js'

const ENDPOINTS_MAX = 64

interface Table<Key> {
  has(key: Key): boolean
  delete(key: Key): boolean
}

/** Limits the entries of each endpoint in a bounded table, so that one endpoint cannot displace those of the others. */
export class Shares<Key> {
  readonly #table: Table<Key>
  readonly #entriesMax: number
  /** By endpoint, the oldest first. */
  readonly #keys = new LRUCache<string, Key[]>({ max: ENDPOINTS_MAX })

  /** @param entriesMax  of one endpoint */
  constructor(table: Table<Key>, entriesMax: number) {
    this.#table = table
    this.#entriesMax = entriesMax
  }

  /**
   * The table is about to get an entry of `from`. If the share of that endpoint is full, its oldest entry is deleted.
   */
  claim(from: Endpoint, key: Key): void {
    const keys = this.#keys.get(keyOf(from))?.filter(each => this.#table.has(each)) ?? []
    if (keys.push(key) > this.#entriesMax) this.#table.delete(keys.shift()!)
    this.#keys.set(keyOf(from), keys)
  }
}
