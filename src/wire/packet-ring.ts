import type { Slab } from '../base/slab.js'
import { distance, plus } from './seqno.js'

/**
 * The packets of one stream by sequence number: for each packet the slab that contains it, and its offset there. The
 * ring holds a slab for as long as it refers to a packet in it.
 */
export class PacketRing {
  /** Packets that the ring has room for, a power of two. */
  readonly capacity: number
  /** Highest number that is known to exist. */
  last: number
  /** Every packet up to this number has been released. */
  released: number
  readonly #mask: number
  readonly #slabs: (Slab | undefined)[]
  readonly #offsets: Int32Array

  /** @param firstSeq  number of the stream's first packet  @param capacity  packets, a power of two */
  constructor(firstSeq: number, capacity: number) {
    this.capacity = capacity
    this.last = plus(firstSeq, -1)
    this.released = this.last
    this.#mask = capacity - 1
    this.#slabs = new Array(capacity).fill(undefined)
    this.#offsets = new Int32Array(capacity)
  }

  has(seq: number): boolean {
    return distance(seq, this.released) > 0 && distance(this.last, seq) >= 0 && this.isTaken(seq)
  }

  bytesOf(seq: number): Uint8Array | undefined {
    return this.has(seq) ? this.slabOf(seq).bytes : undefined
  }

  /** The packet must be in the ring. */
  offsetOf(seq: number): number {
    return this.#offsets[seq & this.#mask]
  }

  /** The packet must be in the ring. */
  slabOf(seq: number): Slab {
    return this.#slabs[seq & this.#mask]!
  }

  /** Whether a packet is in the slot of number `seq`: that packet, or one that is a whole ring older. */
  protected isTaken(seq: number): boolean {
    return this.#slabs[seq & this.#mask] !== undefined
  }

  /** Puts packet `seq` into its slot. The caller holds the slab for the ring. */
  protected put(seq: number, slab: Slab, offset: number): void {
    const slot = seq & this.#mask
    this.#slabs[slot] = slab
    this.#offsets[slot] = offset
  }

  /** Releases every packet up to `seq`, but none after `received`, up to which the ring has all packets. */
  protected releaseUpTo(seq: number, received: number): void {
    while (distance(seq, this.released) > 0 && distance(received, this.released) > 0) {
      this.released = plus(this.released, 1)
      const slot = this.released & this.#mask
      this.#slabs[slot]!.release()
      this.#slabs[slot] = undefined
    }
  }
}
