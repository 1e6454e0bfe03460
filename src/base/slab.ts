import { invariant } from './errors.js'

/**
 * A piece of memory for packets or messages, with a count of its holders. When the last holder releases it, the slab
 * returns to its pool and is written again. So a member under full load uses a few megabytes that stay in the
 * processor's cache, and the garbage collector has little to do.
 */
export class Slab {
  readonly bytes: Uint8Array
  readonly #pool: Pick<SlabPool, 'put'> | null
  #holds = 0
  #view: DataView | undefined

  /** @param pool  the pool that the slab returns to; null if it is never used again */
  constructor(bytes: Uint8Array, pool: Pick<SlabPool, 'put'> | null) {
    this.bytes = bytes
    this.#pool = pool
  }

  /** The same bytes. Reading a word through it takes one access instead of four, but creating it takes long. */
  get view(): DataView {
    this.#view ??= new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.length)
    return this.#view
  }

  /** @param times  number of `release` calls that will follow */
  hold(times = 1): void {
    this.#holds += times
  }

  release(): void {
    invariant(this.#holds > 0, 'a slab is released once for each hold')
    if (--this.#holds === 0) this.#pool?.put(this)
  }
}

/** Stands for memory that was allocated for one use and is never written again. */
export const NOT_REUSED = new Slab(new Uint8Array(0), null)

/** A pool of slabs of one size. */
export class SlabPool {
  readonly slabBytes: number
  readonly #slabsMax: number
  readonly #allocate: (bytes: number) => Uint8Array
  readonly #free: Slab[] = []

  /**
   * @param slabsMax  number of free slabs that the pool keeps at most
   * @param allocate  allocates memory, which need not be zeroed
   */
  constructor(slabBytes: number, slabsMax: number, allocate: (bytes: number) => Uint8Array) {
    this.slabBytes = slabBytes
    this.#slabsMax = slabsMax
    this.#allocate = allocate
  }

  /**
   * Returns a slab that the caller holds: the one released last, because it is most likely in the processor's cache.
   */
  take(): Slab {
    const slab = this.#free.pop() ?? new Slab(this.#allocate(this.slabBytes), this)
    slab.hold()
    return slab
  }

  put(slab: Slab): void {
    if (this.#free.length < this.#slabsMax) this.#free.push(slab)
  }
}

/** What a slab needs besides its bytes. */
const SLAB_OVERHEAD_BYTES = 256

interface FreeSlabs {
  readonly bySize: Map<number, Slab[]>
  bytes: number
}

/**
 * A pool of slabs of any size. It rounds sizes up by at most an eighth, so that similar ones can replace each other.
 * The garbage collector empties a pool that is not in use.
 */
export class SizeClassPool {
  readonly #freeBytesMax: number
  #free: WeakRef<FreeSlabs> | undefined

  constructor(freeBytesMax: number) {
    this.#freeBytesMax = freeBytesMax
  }

  /** Returns a slab of at least `bytes`, which the caller holds. */
  take(bytes: number): Slab {
    const step = 1 << Math.max(0, 28 - Math.clz32(bytes))
    const size = Math.ceil(bytes / step) * step
    const free = this.#free?.deref()
    let slab = free?.bySize.get(size)?.pop()
    if (slab === undefined) slab = new Slab(new Uint8Array(size), this)
    else free!.bytes -= size + SLAB_OVERHEAD_BYTES
    slab.hold()
    return slab
  }

  put(slab: Slab): void {
    const size = slab.bytes.length
    let free = this.#free?.deref()
    if (free === undefined) {
      free = { bySize: new Map(), bytes: 0 }
      this.#free = new WeakRef(free)
    }
    if (free.bytes + size > this.#freeBytesMax) return
    free.bytes += size + SLAB_OVERHEAD_BYTES
    if (free.bySize.has(size)) free.bySize.get(size)!.push(slab)
    else free.bySize.set(size, [slab])
  }
}
