import { LRUCache } from 'lru-cache'
import type { MapEntry } from '../machines/map-entries.js'
import { isPacked, loadValue, packedLength } from '../machines/stored-value.js'
import { cloneDecoded, decodedBytes, freezeDecoded } from './decoded-values.js'

/** For a member that cannot measure its heap. */
export const CACHE_BYTES_DEFAULT = 64 << 20
/** The cache's own bookkeeping for one copy. */
const RECORD_BYTES = 128
/** A copy is large if it takes this share of the limit for small ones. A few of them would displace each other. */
const LARGE = 0.1
/** A value is small up to this size in its packed form. */
const SMALL_BYTES_MAX = 4_096
/** Decoding a value that takes this much memory is slow enough to notice. */
const COSTLY_BYTES = 256 << 10
/** Such a value is reported once it has been decoded this often, and that has produced this many bytes. */
const DECODINGS_MIN = 10
const DECODED_BYTES_MAX = 10 << 20

/** Takes the place of a copy. Most values of events and scans are read only once, and are not worth caching. */
const READ_ONCE = null

/** Why a value is decoded again and again: `read` never caches a large one, or the cache has no room for it. */
export type DecodingCause = 'copied' | 'no room'

/** A value that `peek` has handed out. Its bytes cannot be frozen, so `read` does not trust it. */
class Shared {
  readonly value: unknown

  constructor(value: unknown) {
    this.value = value
  }
}

/**
 * The decoded values of a member's maps. A copy in the cache is either `Shared`, or a *template*: a small value or a
 * string that no caller can change, and that `read` clones.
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
  readonly #onThrashing: (bytes: number, cause: DecodingCause) => void
  /** Noting a use costs more than the rest of a read, and matters only when evictions are near. */
  #isCrowded = false

  /** @param onThrashing  called once, with the size of a costly value that is decoded again and again */
  constructor(onThrashing: (bytes: number, cause: DecodingCause) => void) {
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

  /** A copy that belongs to the caller. */
  read<V>(entry: MapEntry): V {
    const { copy, value } = entry
    if (isTemplate(copy)) {
      if (this.#isCrowded) this.#entries.get(entry)
      return cloneDecoded(copy as V)
    }
    if (!isPacked(value)) return value as V
    const decoded = loadValue<V>(value)
    if (value.length > SMALL_BYTES_MAX && typeof decoded === 'object') this.#countDecoding(entry, decoded, 'copied')
    else if (copy === undefined) entry.copy = READ_ONCE
    else if (copy === READ_ONCE && this.#keep(entry, decoded, decoded)) return cloneDecoded(decoded)
    return decoded
  }

  /** The frozen value, which all callers share while it stays in the cache. */
  peek<V>(entry: MapEntry): V {
    const { copy, value } = entry
    if (copy instanceof Shared || typeof copy === 'string') {
      if (this.#isCrowded) this.#entries.get(entry)
      return (typeof copy === 'string' ? copy : copy.value) as V
    }
    if (!isPacked(value)) return value as V
    this.forget(entry)
    entry.copy = undefined
    const decoded = loadValue<V>(value)
    freezeDecoded(decoded)
    this.#keep(entry, decoded, typeof decoded === 'object' ? new Shared(decoded) : decoded)
    return decoded
  }

  /** Returns whether the cache has taken the copy. */
  #keep(entry: MapEntry, decoded: unknown, copy: unknown): boolean {
    // The cache may outlast the entry's place in its map, and then holds the packed value too.
    const size = RECORD_BYTES + packedLength(entry.value) + decodedBytes(decoded)
    if (size >= COSTLY_BYTES) this.#countDecoding(entry, decoded, 'no room')
    if (size > this.#bytesMax) return false
    if (size > LARGE * this.#smallBytesMax) {
      this.#large.set(entry, size)
      this.#largeBytes += size
    }
    entry.copy = copy
    this.#entries.set(entry, entry, { size })
    this.#evict()
    return true
  }

  /** The entry has left its map. */
  forget(entry: MapEntry): void {
    if (!isCached(entry.copy) || !this.#entries.has(entry)) return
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

  /** Measuring a value takes long, so this does it only now and then. */
  #countDecoding(entry: MapEntry, value: unknown, cause: DecodingCause): void {
    if (this.#decodings === undefined) return
    const count = (this.#decodings.get(entry) ?? 0) + 1
    this.#decodings.set(entry, count)
    if (count % DECODINGS_MIN !== 0) return
    const bytes = decodedBytes(value)
    if (bytes < COSTLY_BYTES || count * bytes < DECODED_BYTES_MAX) return
    this.#decodings = undefined
    this.#onThrashing(bytes, cause)
  }
}

/** A copy of its own of an entry that has left its map. */
export const readFormer = <V>({ copy, value }: MapEntry): V =>
  isTemplate(copy) ? cloneDecoded(copy as V) : loadValue(value)

const isCached = (copy: unknown): boolean => copy !== undefined && copy !== READ_ONCE

const isTemplate = (copy: unknown): boolean => isCached(copy) && !(copy instanceof Shared)
