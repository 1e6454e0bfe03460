import { type Slab, SlabPool } from '../base/slab.js'
import type { Endpoint } from '../base/types.js'
import { TRAIN_BYTES_MAX, TRAIN_PACKETS_MAX } from '../wire/limits.js'

/**
 * Packets that have been read are removed from the array in batches of this size, because each removal moves all the
 * others.
 */
const READ_MAX = 256
const SLAB_BYTES = 2 * TRAIN_BYTES_MAX
const SLABS_MAX = 8
/** Overwrites memory that no reader holds, so that code that still uses it fails visibly. */
const SCRIBBLE = 0xdb

class ScribbledPool extends SlabPool {
  override put(slab: Slab): void {
    slab.bytes.fill(SCRIBBLE)
    super.put(slab)
  }
}

/** A packet to one receiver. Its bytes are in the sender's buffer. */
export interface BufferedPacket {
  readonly bytes: Uint8Array
  readonly offset: number
  readonly length: number
  readonly from: Endpoint
  readonly multicast: boolean
}

/** The receive buffer of one socket. Its size is bounded; packets that do not fit are dropped and counted. */
export class ReceiveBuffer {
  readonly #bytesMax: number
  #packets: BufferedPacket[] = []
  /** When each of them arrived. */
  readonly #arrivedAtMs: number[] = []
  #read = 0
  #bytes = 0
  readonly #pool = new ScribbledPool(SLAB_BYTES, SLABS_MAX, bytes => new Uint8Array(bytes))
  #slab: Slab | null = null
  #slabUsed = 0
  /** Number of dropped packets since the reader last set it to 0. */
  dropped = 0
  /** When the last packet that was taken had arrived. */
  lastArrivedAtMs = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get empty(): boolean {
    return this.#read === this.#packets.length
  }

  /** Returns false if the packet does not fit. */
  put(packet: BufferedPacket, nowMs: number): boolean {
    if (this.#bytes + packet.length > this.#bytesMax) {
      this.dropped++
      return false
    }
    this.#bytes += packet.length
    this.#packets.push(packet)
    this.#arrivedAtMs.push(nowMs)
    return true
  }

  /**
   * Removes and returns the next packet, or a train as a kernel with UDP_GRO returns it: successive packets of one
   * sender and one size, of which the last may be shorter.
   * @param joins  decides for each eligible packet whether it joins the train
   */
  take(joins: () => boolean): { bytes: Uint8Array; from: Endpoint; multicast: boolean; slab: Slab } {
    const first = this.#packets[this.#read]
    let end = this.#read + 1
    let length = first.length
    for (; end < this.#packets.length && end - this.#read < TRAIN_PACKETS_MAX; end++) {
      const next = this.#packets[end]
      if (next.from !== first.from || next.length > first.length || length + next.length > TRAIN_BYTES_MAX) break
      if (this.#packets[end - 1].length < first.length || !joins()) break
      length += next.length
    }
    // Each receiver gets its own copy, so that its changes do not affect the others.
    const bytes = this.#allocate(length)
    let at = 0
    for (let i = this.#read; i < end; i++) {
      const packet = this.#packets[i]
      bytes.set(packet.bytes.subarray(packet.offset, packet.offset + packet.length), at)
      at += packet.length
    }
    this.#bytes -= length
    this.#read = end
    this.lastArrivedAtMs = this.#arrivedAtMs[end - 1]
    if (this.empty || this.#read >= READ_MAX) {
      this.#packets.splice(0, this.#read)
      this.#arrivedAtMs.splice(0, this.#read)
      this.#read = 0
    }
    return { bytes, from: first.from, multicast: first.multicast, slab: this.#slab! }
  }

  // Uses slabs, because a new array for each packet would cost more than all other work here.
  #allocate(length: number): Uint8Array {
    if (this.#slab === null || this.#slabUsed + length > SLAB_BYTES) {
      this.#slab?.release()
      this.#slab = this.#pool.take()
      this.#slabUsed = 0
    }
    this.#slabUsed += length
    return this.#slab.bytes.subarray(this.#slabUsed - length, this.#slabUsed)
  }
}
