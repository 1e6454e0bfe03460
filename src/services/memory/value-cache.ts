import { LRUCache } from 'lru-cache'
import type { MapEntry } from '../machines/map-entries.js'
import { isPacked, loadValue } from '../machines/stored-value.js'

/** For a member that cannot measure its heap. */
export const CACHE_BYTES_DEFAULT = 64 << 20
/** The cache's own bookkeeping for one copy. */
const RECORD_BYTES = 128
/** A copy is large if it takes this share of the limit for small ones. A few of them would displace each other. */
const LARGE = 0.1
/** Decoding a value of this size takes milliseconds, which is reported once it has happened this often. */
const COSTLY_BYTES = 1 << 20
const DECODINGS_MAX = 10

/**
 * The decoded values of a member's maps. The application gets a copy, made at the first read. If it changes that,
 * snapshots and updates still see what was written.
 */
export class ValueCache {
  readonly #entries = new LRUCache<MapEntry, MapEntry>({ maxSize: Number.MAX_SAFE_INTEGER })
  /** The sizes of the large copies, and their sum. */
  readonly #large = new Map<MapEntry, number>()
  #largeBytes = 0
  #smallBytesMax = CACHE_BYTES_DEFAULT
  #bytesMax = CACHE_BYTES_DEFAULT
  /** How often each costly value has been decoded. Undefined after the report. */
  #decodings: WeakMap<MapEntry, number> | undefined = new WeakMap()
  readonly #onThrashing: (bytes: number) => void
  /** Noting a use costs more than the rest of a read, and matters only when evictions are near. */
  #isCrowded = false

  /** @param onThrashing  called once, with the size of a costly value that does not stay in the cache */
  constructor(onThrashing: (bytes: number) => void) {
    this.#onThrashing = onThrashing
  }

  /** A generous estimate. */
  get bytes(): number {
    return this.#entries.calculatedSize
  }

  /** @param freeBytes  what all copies together may take if some are large */
  limit(bytesMax: number, freeBytes: number): void {
    this.#smallBytesMax = Math.max(0, bytesMax)
    this.#bytesMax = Math.max(this.#smallBytesMax, freeBytes)
    // A copy that gives way for a while is no sign that the cache is too small.
    if (this.#exceeds(1)) this.#decodings &&= new WeakMap()
    this.#evict()
  }

  read<V>(entry: MapEntry): V {
    if (entry.copy !== undefined) {
      if (this.#isCrowded) this.#entries.get(entry)
      return entry.copy as V
    }
    const { value } = entry
    if (!isPacked(value)) return value as V
    const copy = loadValue<V>(value)
    // The cache may outlast the entry's place in its map, and then holds the packed value too.
    const size = RECORD_BYTES + value.length + decodedBytes(copy)
    if (size >= COSTLY_BYTES) this.#countDecoding(entry, size)
    if (size > this.#bytesMax) return copy
    if (size > LARGE * this.#smallBytesMax) {
      this.#large.set(entry, size)
      this.#largeBytes += size
    }
    entry.copy = copy
    this.#entries.set(entry, entry, { size })
    this.#evict()
    return copy
  }

  /** The entry has left its map. */
  forget(entry: MapEntry): void {
    if (entry.copy === undefined || !this.#entries.has(entry)) return
    // To delete its last entry, lru-cache refills arrays that are as long as the cache has ever been.
    if (this.#entries.size === 1) this.#entries.pop()
    else this.#entries.delete(entry)
    this.#onRemoved(entry)
  }

  #evict(): void {
    while (this.#exceeds(1)) {
      const entry = this.#entries.pop()!
      entry.copy = undefined
      this.#onRemoved(entry)
    }
    this.#isCrowded = this.#exceeds(0.5)
  }

  #exceeds(share: number): boolean {
    return this.bytes > share * this.#bytesMax || this.bytes - this.#largeBytes > share * this.#smallBytesMax
  }

  #onRemoved(entry: MapEntry): void {
    if (this.#largeBytes === 0) return
    this.#largeBytes -= this.#large.get(entry) ?? 0
    this.#large.delete(entry)
  }

  #countDecoding(entry: MapEntry, bytes: number): void {
    const count = (this.#decodings?.get(entry) ?? 0) + 1
    this.#decodings?.set(entry, count)
    if (count < DECODINGS_MAX) return
    this.#decodings = undefined
    this.#onThrashing(bytes)
  }
}

/** Reads an entry that has left its map. */
export const readFormer = <V>({ copy, value }: MapEntry): V => (copy as V | undefined) ?? loadValue(value)

/** With the reference to the value. */
function decodedBytes(value: unknown): number {
  if (typeof value === 'string') return 32 + 2 * value.length
  if (typeof value !== 'object' || value === null) return 24
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return 256 + value.byteLength
  let bytes = 64
  if (Array.isArray(value)) for (const item of value) bytes += decodedBytes(item)
  else if (value instanceof Map || value instanceof Set) bytes += 192 + 32 * value.size + decodedBytes([...value])
  else if (value instanceof Date) bytes += 64
  else for (const key in value) bytes += 8 + key.length + decodedBytes((value as Record<string, unknown>)[key])
  return bytes
}
