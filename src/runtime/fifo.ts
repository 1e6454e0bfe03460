/** Below this many removed entries, compacting the array costs more than keeping their slots. */
const TAKEN_MIN = 1_024

/** A queue that takes constant time at any length, which `Array.prototype.shift` does not. */
export class Fifo<Entry> {
  #entries: (Entry | undefined)[]
  #head = 0

  constructor(entries: Entry[] = []) {
    this.#entries = entries
  }

  get size(): number {
    return this.#entries.length - this.#head
  }

  get first(): Entry | undefined {
    return this.size > 0 ? this.#entries[this.#head] : undefined
  }

  push(entry: Entry): void {
    this.#entries.push(entry)
  }

  shift(): Entry | undefined {
    if (this.size === 0) return undefined
    const entry = this.#entries[this.#head]
    this.#entries[this.#head++] = undefined
    if (this.#head >= TAKEN_MIN && this.#head >= this.size) {
      this.#entries = this.#entries.slice(this.#head)
      this.#head = 0
    }
    return entry
  }

  /** Removes an entry that is in the queue, in linear time. Returns the one before it. */
  remove(entry: Entry): Entry | undefined {
    const at = this.#entries.indexOf(entry, this.#head)
    this.#entries.splice(at, 1)
    return this.#entries[at - 1]
  }

  findLast(matches: (entry: Entry) => boolean): Entry | undefined {
    for (let at = this.#entries.length - 1; at >= this.#head; at--)
      if (matches(this.#entries[at]!)) return this.#entries[at]
    return undefined
  }

  /** Returns the first `count` entries, and leaves them in the queue. */
  peek(count = this.size): Entry[] {
    return this.#entries.slice(this.#head, this.#head + count) as Entry[]
  }

  takeAll(): Entry[] {
    const all = this.peek()
    this.#entries = []
    this.#head = 0
    return all
  }
}
