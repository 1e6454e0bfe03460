/** Samples are clamped to OUTLIER times the estimate, plus OUTLIER_MS. */
const OUTLIER = 3
const OUTLIER_MS = 2

/**
 * Measures the jitter to each receiver, as the mean distance of a round-trip sample from the range spanned by the
 * previous and the next one. A queue that grows or drains adds nothing to that, and a single stall adds little.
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

  /** The jitter of the worst receiver. For uniformly distributed round trips, it is a sixth of their range. */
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
