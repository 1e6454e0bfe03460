/** Finds the items whose prefix a key has, with one look-up for each distinct length of the prefixes. */
export class PrefixIndex<Item> {
  /** By length of the prefix, and then by prefix. */
  readonly #items = new Map<number, Map<string, Set<Item>>>()

  add(prefix: string, item: Item): void {
    const peers = this.#items.get(prefix.length) ?? new Map<string, Set<Item>>()
    this.#items.set(prefix.length, peers.set(prefix, (peers.get(prefix) ?? new Set<Item>()).add(item)))
  }

  delete(prefix: string, item: Item): void {
    const peers = this.#items.get(prefix.length)
    const items = peers?.get(prefix)
    if (!items?.delete(item) || items.size > 0) return
    peers!.delete(prefix)
    if (peers!.size === 0) this.#items.delete(prefix.length)
  }

  /** One set for each prefix of the key that has items. */
  matching(key: string): ReadonlySet<Item>[] {
    const text = String(key)
    const found: Set<Item>[] = []
    for (const [length, peers] of this.#items) {
      const items = peers.get(text.slice(0, length))
      if (items !== undefined) found.push(items)
    }
    return found
  }
}
