const WORDS = 256

/** Remembers which of the last 8,192 counters have arrived, in a ring of words (RFC 6479). */
export class ReplayWindow {
  readonly #seen = new Int32Array(WORDS)
  readonly #floor: number
  #topWord = 0

  /** @param floor  the lowest counter that it accepts */
  constructor(floor: number) {
    this.#floor = floor
  }

  /** One more than the highest counter that has arrived. */
  get end(): number {
    return Math.max(this.#floor, 32 * this.#topWord + 32 - Math.clz32(this.#seen[this.#topWord % WORDS]))
  }

  isFresh(counter: number): boolean {
    const word = counter >>> 5
    if (counter < this.#floor || word <= this.#topWord - WORDS) return false
    return word > this.#topWord || (this.#seen[word % WORDS] & (1 << counter)) === 0
  }

  /** Call it only for a fresh and authentic packet. */
  add(counter: number): void {
    const word = counter >>> 5
    for (let next = Math.max(this.#topWord, word - WORDS) + 1; next <= word; next++) this.#seen[next % WORDS] = 0
    if (word > this.#topWord) this.#topWord = word
    this.#seen[word % WORDS] |= 1 << counter
  }
}
