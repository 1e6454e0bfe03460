import { OFF_HEAP_OVERHEAD_BYTES, OffHeapBytes } from './stored-bytes.js'

/** A key's share of a Map that has just doubled. */
export const SLOT_BYTES = 56
const ENTRY_BYTES = 48 + SLOT_BYTES
/** The header of a string, and its padding. */
const STRING_BYTES = 20

/** The memory that states take. */
export class StateSize {
  heapBytes = 0
  /** Large values. They lie outside the heap, but count against it, so that one flag limits the process. */
  largeBytes = 0
  /** Binary data outside the heap, which only the container or the host limits. */
  binaryBytes = 0

  get bytes(): number {
    return this.heapBytes + this.largeBytes + this.binaryBytes
  }

  /** @param times  1 for an entry that is added, and -1 for one that is removed */
  count(key: unknown, stored: unknown, times: 1 | -1): void {
    this.heapBytes += times * (ENTRY_BYTES + heapBytesOf(key) + heapBytesOf(stored))
    if (!(stored instanceof OffHeapBytes)) return
    this.largeBytes += times * (stored.length - stored.binaryBytes)
    this.binaryBytes += times * stored.binaryBytes
  }

  add({ heapBytes, largeBytes, binaryBytes }: StateSize): this {
    this.heapBytes += heapBytes
    this.largeBytes += largeBytes
    this.binaryBytes += binaryBytes
    return this
  }
}

const heapBytesOf = (value: unknown): number =>
  typeof value === 'string' ? STRING_BYTES + value.length : value instanceof OffHeapBytes ? OFF_HEAP_OVERHEAD_BYTES : 0
