import { createHash, type Hash } from 'node:crypto'

interface Part {
  readonly first: number
  last: number
  readonly hash: Hash
}

/** A part of the total order: its first and last index, and a hash over its messages. */
export interface Stretch {
  readonly first: number
  readonly last: number
  readonly sha256: string
}

/**
 * The messages that one member delivered in total order, by view, because a member may have been in only some views.
 */
export class DemoSequence {
  readonly #parts = new Map<number, Part>()
  #next: number | undefined
  /** Describes the first gap or repetition in the indices. */
  fault: string | undefined

  add(view: number, index: number, from: string, data: string): void {
    if (this.#next !== undefined && index !== this.#next)
      this.fault ??= `index ${index} in view ${view}, after ${this.#next - 1}`
    this.#next = index + 1
    const part = this.#parts.getOrInsertComputed(view, () => ({
      first: index,
      last: index,
      hash: createHash('sha256'),
    }))
    part.last = index
    part.hash.update(`${index} ${from} ${data}\n`)
  }

  /** Called after an exclusion, when the next message may have any later index. */
  interrupt(): void {
    this.#next = undefined
  }

  get views(): number[] {
    return [...this.#parts.keys()].sort((a, b) => a - b)
  }

  /** The messages of these views, or undefined if the member delivered none. */
  stretch(views: readonly number[]): Stretch | undefined {
    const parts = views.map(view => this.#parts.get(view)).filter(part => part !== undefined)
    if (parts.length === 0) return undefined
    const all = createHash('sha256')
    for (const { hash } of parts) all.update(hash.copy().digest())
    return { first: parts[0].first, last: parts[parts.length - 1].last, sha256: all.digest('hex') }
  }
}
