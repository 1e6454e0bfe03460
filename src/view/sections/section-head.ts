import { LowWater } from '../../multicast/stability.js'
import { FIRST_SEQ, plus } from '../../wire/seqno.js'

const BEFORE = plus(FIRST_SEQ, -1)

/** What the members of a section have of one stream, and what its origin has been told. */
interface Minimum {
  readonly received: LowWater
  readonly consumed: LowWater
  toldReceived: number
  toldConsumed: number
}

/** Collects the reports of one section, and passes the lowest numbers of each stream on to its origin. */
export class SectionHead {
  readonly #first: number
  readonly #last: number
  readonly #forward: (origin: number, received: number, consumed: number) => void
  /** By origin. */
  readonly #streams = new Map<number, Minimum>()
  readonly #due = new Set<number>()

  /** @param first  the lowest rank of the section  @param last  the highest one */
  constructor(first: number, last: number, forward: (origin: number, received: number, consumed: number) => void) {
    this.#first = first
    this.#last = last
    this.#forward = forward
  }

  /** A report of `member` on the stream of another member. @param isUrgent  the origin waits for it */
  add(member: number, origin: number, received: number, consumed: number, isUrgent: boolean): void {
    const minimum = this.#minimumOf(origin)
    // The origin does not report on its own stream, so it has no place.
    const place = member - this.#first - (this.#has(origin) && member > origin ? 1 : 0)
    minimum.received.raise(place, received)
    minimum.consumed.raise(place, consumed)
    const hasNews = minimum.received.min !== minimum.toldReceived || minimum.consumed.min !== minimum.toldConsumed
    if (isUrgent && hasNews) this.#due.add(origin)
  }

  /** Has the numbers of a stream passed on even if they are not new, because the last report may have been lost. */
  repeat(origin: number): void {
    if (this.#streams.has(origin)) this.#due.add(origin)
  }

  endTurn(): void {
    if (this.#due.size === 0) return
    for (const origin of this.#due) {
      const minimum = this.#streams.get(origin)!
      minimum.toldReceived = minimum.received.min
      minimum.toldConsumed = minimum.consumed.min
      this.#forward(origin, minimum.toldReceived, minimum.toldConsumed)
    }
    this.#due.clear()
  }

  #has(rank: number): boolean {
    return rank >= this.#first && rank <= this.#last
  }

  #minimumOf(origin: number): Minimum {
    let minimum = this.#streams.get(origin)
    if (minimum === undefined) {
      const reporters = this.#last - this.#first + (this.#has(origin) ? 0 : 1)
      const [received, consumed] = [new LowWater(reporters, BEFORE), new LowWater(reporters, BEFORE)]
      minimum = { received, consumed, toldReceived: BEFORE, toldConsumed: BEFORE }
      this.#streams.set(origin, minimum)
    }
    return minimum
  }
}
