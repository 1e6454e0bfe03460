/** One sample moves the estimate by at most as much as this many times the estimate, plus OUTLIER_MS, would. */
const OUTLIER = 3
const OUTLIER_MS = 2

/**
 * Measures by how much the round trips to each receiver zigzag: how far one lies outside of the range between its two
 * neighbours, on average. A queue that grows or drains adds nothing to that, and a single stall little.
 */
export class Jitter {
  /** By receiver. */
  readonly #meansMs: Float64Array
  readonly #lastMs: Float64Array
  readonly #beforeLastMs: Float64Array

  constructor(receivers: number) {
    this.#meansMs = new Float64Array(receivers)
    this.#lastMs = new Float64Array(receivers).fill(Number.NaN)
    this.#beforeLastMs = this.#lastMs.slice()
  }

  /** Of the worst receiver. Round trips that vary evenly within a range have a sixth of its width. */
  get ms(): number {
    return this.#meansMs.reduce((mostMs, ms) => Math.max(mostMs, ms), 0)
  }

  add(receiver: number, ms: number): void {
    const firstMs = this.#beforeLastMs[receiver]
    const middleMs = this.#lastMs[receiver]
    this.#beforeLastMs[receiver] = middleMs
    this.#lastMs[receiver] = ms
    if (Number.isNaN(firstMs)) return
    const meanMs = this.#meansMs[receiver]
    const outsideMs = Math.max(0, middleMs - Math.max(firstMs, ms), Math.min(firstMs, ms) - middleMs)
    this.#meansMs[receiver] += (Math.min(outsideMs, OUTLIER * meanMs + OUTLIER_MS) - meanMs) / 16
  }
}
