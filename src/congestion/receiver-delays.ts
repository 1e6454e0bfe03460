const NONE = Number.POSITIVE_INFINITY

/** The least delay of the network to each receiver, in this round and in the two before it. */
export class ReceiverDelays {
  #current: Float64Array
  #last: Float64Array
  #beforeLast: Float64Array

  constructor(receivers: number) {
    this.#current = new Float64Array(receivers).fill(NONE)
    this.#last = this.#current.slice()
    this.#beforeLast = this.#current.slice()
  }

  add(receiver: number, ms: number): void {
    if (ms < this.#current[receiver]) this.#current[receiver] = ms
  }

  /** Infinite: no report has measured it in this round. */
  of(receiver: number): number {
    return this.#current[receiver]
  }

  /** The least delay of the three rounds. A queue lasts that long, and a stall seldom does. */
  lastingOf(receiver: number): number {
    return Math.min(this.#current[receiver], this.#last[receiver], this.#beforeLast[receiver])
  }

  endRound(): void {
    const oldest = this.#beforeLast
    this.#beforeLast = this.#last
    this.#last = this.#current
    this.#current = oldest.fill(NONE)
  }
}
