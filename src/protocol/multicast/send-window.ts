import { invariant } from '../../base/errors.js'
import type { Slab } from '../../base/slab.js'
import { PacketRing } from '../../wire/packet-ring.js'
import { plus } from '../../wire/seqno.js'

/**
 * The packets that this member has sent in one stream. Each stays until every receiver holds it. If this member is a
 * receiver too, its application must also have read it. The window also counts the bytes of the stream, for flow
 * control.
 */
export class SendWindow extends PacketRing {
  /** Bytes of all packets closed so far that count against the flow-control window. */
  packedBytes = 0
  readonly #bytesAfter: Float64Array

  /** @param firstSeq  number of the stream's first packet  @param capacity  packets, a power of two */
  constructor(firstSeq: number, capacity: number) {
    super(firstSeq, capacity)
    this.#bytesAfter = new Float64Array(capacity)
  }

  /** Adds the next packet, of which `counted` bytes count. The caller has checked that the ring has room. */
  push(slab: Slab, offset: number, counted: number): void {
    this.last = plus(this.last, 1)
    invariant(!this.isTaken(this.last), 'the send window has room for each new packet')
    this.packedBytes += counted
    this.put(this.last, slab, offset)
    slab.hold()
    this.#bytesAfter[this.last & (this.capacity - 1)] = this.packedBytes
  }

  /**
   * Counted bytes of the stream up to and including packet `seq`, which must be less than a whole ring behind the last
   * one.
   */
  bytesUpTo(seq: number): number {
    return this.#bytesAfter[seq & (this.capacity - 1)]
  }

  /** Releases every packet up to `seq`, which no receiver can request any more. */
  release(seq: number): void {
    this.releaseUpTo(seq, this.last)
  }
}
