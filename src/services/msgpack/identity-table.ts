/** V8 rehashes a Map in one step when it grows, and refuses more than 2 ** 24 entries. */
const MAP_SIZE_MAX = 1 << 20

/** A Map with objects as keys, for any number of them. */
export class IdentityTable<Value> {
  size = 0
  readonly #maps: Map<object, Value>[] = []

  get(object: object): Value | undefined {
    for (let i = this.#maps.length - 1; i >= 0; i--) {
      const value = this.#maps[i].get(object)
      if (value !== undefined) return value
    }
    return undefined
  }

  /** Adds an object that the table lacks. */
  add(object: object, value: Value): void {
    if (this.size++ % MAP_SIZE_MAX === 0) this.#maps.push(new Map())
    this.#maps[this.#maps.length - 1].set(object, value)
  }
}
