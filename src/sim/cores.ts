import type { SeededRandom } from './random.js'

/** Processors that all hosts share, and what work costs there on average. */
export interface Processors {
  readonly cores: number
  readonly turnMs: number
  /** For each kilobyte that a turn reads or sends. */
  readonly kilobyteMs: number
}

/** Runs the turns of all processes, one at a time on each core. */
export class SharedCores {
  readonly #costs: Processors
  readonly #freeAtMs: number[]

  constructor(processors: Processors) {
    const { cores, turnMs, kilobyteMs } = processors
    if (!Number.isInteger(cores) || cores < 1 || cores > 1_024)
      throw new RangeError(`processors.cores must be an integer from 1 to 1024, not ${cores}`)
    for (const [name, ms] of Object.entries({ turnMs, kilobyteMs }))
      if (!Number.isFinite(ms) || ms < 0) throw new RangeError(`processors.${name} must be at least 0, not ${ms}`)
    this.#costs = processors
    this.#freeAtMs = new Array(cores).fill(0)
  }

  get freeAtMs(): number {
    return Math.min(...this.#freeAtMs)
  }

  /** Takes a free core for a turn, whose duration is exponentially distributed. Returns when it ends. */
  run(bytes: number, random: SeededRandom, nowMs: number): number {
    const meanMs = this.#costs.turnMs + (this.#costs.kilobyteMs * bytes) / 1_000
    const endMs = nowMs - meanMs * Math.log(1 - random.fraction())
    this.#freeAtMs[this.#freeAtMs.indexOf(this.freeAtMs)] = endMs
    return endMs
  }
}
