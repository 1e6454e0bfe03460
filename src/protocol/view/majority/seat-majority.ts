import { distance } from '../../../wire/seqno.js'
import type { AgreedView } from '../../../wire/view-codec.js'

/** The majorities of a view's seats, by rank. It agrees with `isSeatMajority`, but is fast enough for each packet. */
export class SeatMajority {
  /** Ranks of the members with a seat. */
  readonly ranks: readonly number[]
  /** The seats, and the former ones during a change. */
  readonly #lists: readonly { readonly ranks: readonly number[]; readonly size: number }[]

  constructor({ members, seats = [], formerSeats }: AgreedView) {
    this.#lists = (formerSeats === undefined ? [seats] : [seats, formerSeats]).map(list => ({
      ranks: list.map(({ id }) => members.findIndex(({ seat }) => seat === id)).filter(rank => rank >= 0),
      size: list.length,
    }))
    this.ranks = [...new Set(this.#lists.flatMap(({ ranks }) => ranks))]
  }

  /** Whether the members that pass the test hold a majority. */
  passes(test: (rank: number) => boolean): boolean {
    for (const { ranks, size } of this.#lists) {
      let count = 0
      for (const rank of ranks) if (test(rank)) count++
      if (2 * count <= size) return false
    }
    return true
  }

  /** The highest packet number that a majority has reached. All members have reached `floor`. */
  reached(markOf: (rank: number) => number, floor: number): number {
    let reached = floor
    for (const rank of this.ranks) {
      const mark = markOf(rank)
      if (distance(mark, reached) > 0 && this.passes(other => distance(markOf(other), mark) >= 0)) reached = mark
    }
    return reached
  }
}
