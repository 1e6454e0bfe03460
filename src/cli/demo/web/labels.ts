// This file also runs in the browser.
import { BOLD, type Point, widthOf } from './shapes.js'

interface Box {
  readonly left: number
  readonly right: number
  readonly top: number
  readonly bottom: number
}

/** Marks arrive from left to right, so only the latest boxes can be in the way. */
const BOXES_MAX = 128

/** Finds room for labels, so that none covers another label or a symbol. */
export class Labels {
  readonly #boxes: Box[] = []

  /** Keeps labels away from a symbol. */
  reserve({ x, y }: Point, halfWidth: number, halfHeight: number): void {
    this.#boxes.push({ left: x - halfWidth, right: x + halfWidth, top: y - halfHeight, bottom: y + halfHeight })
    if (this.#boxes.length > BOXES_MAX) this.#boxes.shift()
  }

  /** Reserves and returns the first of these centres at which the text overlaps nothing. */
  place(text: string, size: number, centres: readonly Point[]): Point | undefined {
    const [halfWidth, halfHeight] = [widthOf(text, size * BOLD) / 2, size / 2]
    const centre = centres.find(({ x, y }) =>
      this.#boxes.every(
        ({ left, right, top, bottom }) =>
          x + halfWidth <= left || x - halfWidth >= right || y + halfHeight <= top || y - halfHeight >= bottom,
      ),
    )
    if (centre !== undefined) this.reserve(centre, halfWidth, halfHeight)
    return centre
  }
}
