/** Samples are clamped to OUTLIER times the estimate, plus OUTLIER_MS or half of the round trip. */
const OUTLIER = 3
const OUTLIER_MS = 2
/** The mean covers more and more samples. A long path yields few, and the first ones must count. */
const SAMPLES_MIN = 4
const SAMPLES_MAX = 16

/**
 * Measures the jitter to each receiver, as the mean distance of a round-trip sample from the range spanned by the
 * previous and the next one. A queue that grows or drains adds nothing to that, and a single stall adds little.
 */
export class Jitter {
  /** By receiver. */
  readonly #meansMs: Float64Array
  readonly #samples: Uint8Array
  readonly #lastMs: Float64Array
  readonly #beforeLastMs: Float64Array

  constructor(receivers: number) {
    this.#meansMs = new Float64Array(receivers)
    this.#samples = new Uint8Array(receivers).fill(SAMPLES_MIN)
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
    const boundMs = OUTLIER * meanMs + Math.max(OUTLIER_MS, Math.min(firstMs, middleMs, ms) / 2)
    this.#meansMs[receiver] += (Math.min(outsideMs, boundMs) - meanMs) / this.#samples[receiver]
    if (this.#samples[receiver] < SAMPLES_MAX) this.#samples[receiver]++
  }
}
