import { LRUCache } from 'lru-cache'
import type { MapEntry } from '../machines/map-entries.js'
import { isPacked, loadValue } from '../machines/stored-value.js'

/** For a member that cannot measure its heap. */
export const CACHE_BYTES_DEFAULT = 64 << 20
/** The cache's own bookkeeping for one copy. */
const RECORD_BYTES = 128

/**
 * The decoded values of a member's maps. The application gets a copy, made at the first read. If it changes that,
 * snapshots and updates still see what was written.
 */
export class ValueCache {
  readonly #entries = new LRUCache<MapEntry, MapEntry>({ maxSize: Number.MAX_SAFE_INTEGER })
  #bytesMax = CACHE_BYTES_DEFAULT
  /** Noting a use costs more than the rest of a read, and matters only when evictions are near. */
  #isCrowded = false

  /** A generous estimate. */
  get bytes(): number {
    return this.#entries.calculatedSize
  }

  limit(bytesMax: number): void {
    this.#bytesMax = Math.max(0, bytesMax)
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
    if (size > this.#bytesMax) return copy
    entry.copy = copy
    this.#entries.set(entry, entry, { size })
    this.#evict()
    return copy
  }

  /** The entry has left its map. */
  forget(entry: MapEntry): void {
    if (entry.copy !== undefined) this.#entries.delete(entry)
  }

  #evict(): void {
    while (this.bytes > this.#bytesMax) this.#entries.pop()!.copy = undefined
    this.#isCrowded = 2 * this.bytes > this.#bytesMax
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
