import type { Delivery } from '../base/delivery.js'
import { Slab, SlabPool } from '../base/slab.js'

const SLAB_BYTES = 262_144
/** Free slabs that are kept: the windows of a few senders, which fill while the log syncs. */
const SLABS_MAX = 32

/**
 * Buffers messages until the log has written them. The slabs are pooled, because allocating for each message costs a
 * sixth of the throughput.
 */
export class LogMemory {
  readonly #pool = new SlabPool(SLAB_BYTES, SLABS_MAX, bytes => new Uint8Array(bytes))
  /** The slab that is being filled, and its first free byte. */
  #slab = new Slab(new Uint8Array(0), null)
  #at = 0
  /** The slabs of the copies since the last call of `takeUsed`. */
  #used: Slab[] = []

  constructor() {
    this.#slab.hold()
  }

  /** Copies messages, each after its length. */
  copy(delivery: Delivery): Uint8Array {
    const { bytes } = delivery
    if (this.#at + bytes > this.#slab.bytes.length) this.#next(bytes)
    const from = this.#at
    this.#at += bytes
    delivery.copyTo(this.#slab.bytes, from)
    if (this.#used.at(-1) !== this.#slab) {
      this.#slab.hold()
      this.#used.push(this.#slab)
    }
    return this.#slab.bytes.subarray(from, this.#at)
  }

  /** The caller releases these slabs when the copies are written. */
  takeUsed(): readonly Slab[] {
    const used = this.#used
    this.#used = []
    return used
  }

  #next(bytes: number): void {
    this.#slab.release()
    if (bytes <= SLAB_BYTES) this.#slab = this.#pool.take()
    else {
      this.#slab = new Slab(new Uint8Array(bytes), null)
      this.#slab.hold()
    }
    this.#at = 0
  }
}
