/** Bounds a plain collection, such as a replicated one, that has just gained an entry. */
export function evictOldest<Key>(entries: Map<Key, unknown> | Set<Key>, sizeMax: number): void {
  if (entries.size > sizeMax) entries.delete(entries.keys().next().value!)
}

/** A map that keeps only the entries that were set last. */
export class Recent<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set(key: Key, value: Value): this {
    this.delete(key)
    evictOldest(super.set(key, value), this.#sizeMax)
    return this
  }
}
