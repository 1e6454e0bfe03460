/**
 * Finds the oldest entry of a map that loses entries at its front. A new iterator would pass the holes of all entries
 * that were deleted since V8 last rehashed the map, so this class keeps one iterator.
 *
 * To replace a value, the owner of the map must delete its key first.
 */
export class OldestEntry<Key, Value extends object> {
  readonly #map: ReadonlyMap<Key, Value>
  readonly #later: MapIterator<[Key, Value]>
  #entry: [Key, Value] | undefined

  constructor(map: ReadonlyMap<Key, Value>) {
    this.#map = map
    this.#later = map.entries()
  }

  /** The map must not be empty, because an iterator that has reached the end misses all later entries. */
  find(): [Key, Value] {
    while (this.#entry === undefined || this.#map.get(this.#entry[0]) !== this.#entry[1])
      this.#entry = this.#later.next().value!
    return this.#entry
  }
}
