/** Below this many removed entries, compacting the array costs more than keeping their slots. */
const TAKEN_MIN = 1_024

/** A queue that takes constant time at any length, which `Array.prototype.shift` does not. */
export class Fifo<Entry> {
  #entries: (Entry | undefined)[] = []
  #head = 0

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

  takeAll(): Entry[] {
    const all = this.#entries.slice(this.#head) as Entry[]
    this.#entries = []
    this.#head = 0
    return all
  }
}
