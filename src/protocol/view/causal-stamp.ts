import { endVector, entriesFor, writeEntry } from '../../wire/causal-vector.js'
import type { CausalOrder } from '../ordering/causal.js'

/** By rank and in total: number of causal packets that this member has delivered. */
type Deliveries = Pick<CausalOrder, 'delivered' | 'deliveredCount'>

/**
 * Writes the causal vector of this member's packets: how many causal packets of each other member it has delivered. A
 * vector has only the differences to the one before.
 */
export class CausalStamp {
  readonly #causal: Deliveries
  readonly #self: number
  /** By rank and in total: the deliveries that earlier vectors have covered. */
  readonly #written: Float64Array
  #writtenTotal = 0

  constructor(causal: Deliveries, self: number) {
    this.#causal = causal
    this.#self = self
    this.#written = new Float64Array(causal.delivered.length)
  }

  /** This member has delivered more since its last vector. */
  get isStale(): boolean {
    const { deliveredCount, delivered } = this.#causal
    return deliveredCount - delivered[this.#self] !== this.#writtenTotal
  }

  /** Number of entries that the next vector needs. */
  get entries(): number {
    let entries = 0
    for (let rank = 0; rank < this.#written.length; rank++) entries += entriesFor(this.#rise(rank))
    return entries
  }

  /** Writes the first `entries` of the next vector. */
  write(b: Uint8Array, at: number, entries: number): void {
    endVector(b, at, entries)
    let entry = 0
    for (let rank = 0; rank < this.#written.length && entry < entries; rank++) {
      for (let rise = this.#rise(rank); rise > 0 && entry < entries; rise = this.#rise(rank)) {
        const count = writeEntry(b, at, entry++, rank, rise)
        this.#written[rank] += count
        this.#writtenTotal += count
      }
    }
  }

  #rise(rank: number): number {
    // Receivers know this member's own packets from their sequence.
    return rank === this.#self ? 0 : this.#causal.delivered[rank] - this.#written[rank]
  }
}
