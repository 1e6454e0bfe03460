import type { StateBuilder } from './state-builder.js'

/**
 * The closed states that one pass through the log computes. The application may never have had them open together, so
 * a state is left to a later pass once the others take `bytesMax`. At least one always remains.
 */
export class BuilderBatch {
  readonly builders = new Map<string, StateBuilder>()
  readonly postponed = new Set<string>()
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Calls `step` with the builder of that state, if it is still in the batch. */
  feed(name: string, step: (builder: StateBuilder) => Promise<void> | void): Promise<void> | undefined {
    const builder = this.builders.get(name)
    if (builder === undefined) return undefined
    const before = builder.bytes
    if (this.#bytes - before > this.#bytesMax && this.builders.size > 1) {
      this.#bytes -= before
      this.builders.delete(name)
      this.postponed.add(name)
      return undefined
    }
    const count = (): undefined => {
      this.#bytes += builder.bytes - before
    }
    return step(builder)?.then(count) ?? count()
  }
}
