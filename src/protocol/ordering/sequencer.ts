/**
 * The packets in total order that rank 0 has received but not yet placed. It places the packets of one turn sender by
 * sender, so that it needs one run for each sender instead of one entry for each packet.
 */
export class Sequencer {
  /** Ranks with packets to place, in order of arrival, and the last such packet of each. */
  #ranks: number[] = []
  #lasts: number[] = []
  /** By rank: its index in `#ranks`, or -1. */
  readonly #places: Int32Array
  #isSafe = false

  constructor(members: number) {
    this.#places = new Int32Array(members).fill(-1)
  }

  get hasNews(): boolean {
    return this.#ranks.length > 0
  }

  /** Packet `seq` of `rank` was received in sequence. */
  note(rank: number, seq: number, isSafe: boolean): void {
    this.#isSafe ||= isSafe
    const place = this.#places[rank]
    if (place >= 0) {
      this.#lasts[place] = seq
      return
    }
    this.#places[rank] = this.#ranks.length
    this.#ranks.push(rank)
    this.#lasts.push(seq)
  }

  /** Removes and returns the next runs, at most `max`. */
  take(max: number): {
    readonly ranks: readonly number[]
    readonly lasts: readonly number[]
    readonly isSafe: boolean
  } {
    const ranks = this.#ranks.slice(0, max)
    const lasts = this.#lasts.slice(0, max)
    this.#ranks = this.#ranks.slice(max)
    this.#lasts = this.#lasts.slice(max)
    for (const rank of ranks) this.#places[rank] = -1
    for (const [place, rank] of this.#ranks.entries()) this.#places[rank] = place
    const isSafe = this.#isSafe
    if (this.#ranks.length === 0) this.#isSafe = false
    return { ranks, lasts, isSafe }
  }
}
