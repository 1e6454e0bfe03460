import type { Exported, ExportStream } from 'tutti/export'
import { SeededRandom, type Simulation } from 'tutti/sim'

/** Refuses tokens that do not rise, as Redis does. A call takes some simulated time, before and after its effect. */
export class TestStream implements ExportStream {
  readonly name = 'test'
  readonly messages: Exported[] = []
  readonly #sim: Simulation
  readonly #random: SeededRandom
  /** A stream that is down answers no call until it is up again. */
  isDown = false
  failure: Error | undefined
  isLastExact = true
  /** Until the next call of `last`, an append does not find its predecessor. */
  #hasLost = false

  constructor(sim: Simulation, seed = 3) {
    this.#sim = sim
    this.#random = new SeededRandom(seed)
  }

  get texts(): string[] {
    return this.messages.map(({ data }) => Buffer.from(data).toString())
  }

  /** Loses all but the first messages, as in a restart from an older snapshot. */
  goBack(kept: number): void {
    this.messages.length = kept
    this.#hasLost = true
  }

  async last(): Promise<bigint> {
    await this.#delay()
    this.#hasLost = false
    const last = this.#last
    await this.#delay()
    return last
  }

  async append(messages: readonly Exported[]): Promise<number> {
    await this.#delay()
    if (this.failure !== undefined) throw this.failure
    if (this.#hasLost) return 0
    const later = messages.filter(({ token }) => token > this.#last)
    this.messages.push(...later)
    await this.#delay()
    return later.length === messages.length ? later.length : 0
  }

  get #last(): bigint {
    return this.messages.at(-1)?.token ?? 0n
  }

  async #delay(): Promise<void> {
    do await this.#sim.sleep(this.#random.next() % 10)
    while (this.isDown)
  }
}
