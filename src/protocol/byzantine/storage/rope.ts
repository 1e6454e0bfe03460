/** Consecutive bytes in several arrays. A checkpoint shares its largest ones with the replicated states. */
export class Rope {
  readonly chunks: readonly Uint8Array[]
  readonly length: number
  /** By chunk. */
  readonly #starts: number[] = []

  constructor(chunks: readonly Uint8Array[]) {
    let length = 0
    for (const chunk of chunks) {
      this.#starts.push(length)
      length += chunk.length
    }
    this.chunks = chunks
    this.length = length
  }

  /** A view if the bytes lie in one chunk, and otherwise a copy. */
  subarray(begin = 0, end = this.length): Uint8Array {
    const stop = Math.min(end, this.length)
    const views: Uint8Array[] = []
    for (let i = this.#indexOf(begin); this.#starts[i] < stop; i++)
      views.push(this.chunks[i].subarray(Math.max(0, begin - this.#starts[i]), stop - this.#starts[i]))
    return views.length === 1 ? views[0] : Buffer.concat(views)
  }

  /** The last chunk that starts at or before that offset. */
  #indexOf(offset: number): number {
    let low = 0
    for (let high = this.#starts.length; high - low > 1;) {
      const middle = (low + high) >>> 1
      if (this.#starts[middle] <= offset) low = middle
      else high = middle
    }
    return low
  }
}

/** What can be sent in DATA packets. */
export type PacketContent = Uint8Array | Rope
