// Rule T12 is defined in docs/internals/commit.md.

import { Fifo } from '../../runtime/fifo.js'

/** The place of a waiting `prepare`, or of an unfinished commit. */
export interface HandlerPlace {
  readonly id: string
  /** Starts the `prepare`. Undefined for a commit. */
  readonly start: (() => void) | undefined
  isOver: boolean
}

/**
 * T12: the `prepare` handlers of one resource start in the total order, each after the commits decided before it have
 * succeeded. Commits start at once, and no `prepare` waits for another one to end.
 */
export class HandlerOrder {
  readonly #places = new Fifo<HandlerPlace>()

  /** The commit that holds up the others. Undefined if a `prepare` can start. */
  get first(): HandlerPlace | undefined {
    return this.#places.first
  }

  add(id: string, start?: () => void): HandlerPlace {
    const place: HandlerPlace = { id, start, isOver: false }
    this.#places.push(place)
    return place
  }

  /** The commit has ended, or the `prepare` is withdrawn. */
  remove(place: HandlerPlace): void {
    place.isOver = true
    while (this.first !== undefined && (this.first.isOver || this.first.start !== undefined)) {
      const first = this.#places.shift()!
      if (first.isOver) continue
      first.isOver = true
      first.start!()
    }
  }
}
