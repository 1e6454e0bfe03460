// The snapshot of a map is one packed Map of its entries. Both directions work in slices, so that a large map does not stall the event loop.
import { STATE } from '../msgpack/index.js'
import { Reader, Truncated } from '../msgpack/reader.js'
import { Extension } from '../msgpack/types.js'
import { Writer } from '../msgpack/writer.js'
import type { SnapshotDecoder } from '../replica/options.js'

/** Neither an entry nor its value is ever changed in place, so a snapshot can share them with the map. */
export interface MapEntry<V = unknown> {
  readonly value: V
  /** The version of the state that wrote the entry. */
  readonly index: number
}

export type MapEntries<V = unknown> = Map<string, MapEntry<V>>

const SLICE_BYTES = 128 * 1_024
const EMPTY = new Uint8Array()

/** The map as it is at this call. The parts are encoded when they are read; the first ones of a large map are empty. */
export function snapshotMap(map: MapEntries): Iterable<Uint8Array> {
  const keys = [...map.keys()]
  const entries = [...map.values()]
  return { [Symbol.iterator]: () => partsOf(keys, entries) }
}

function* partsOf(keys: readonly string[], entries: readonly MapEntry[]): Generator<Uint8Array> {
  const writer = new Writer()
  /** Writes all pairs, and pauses whenever the writer holds a slice. */
  function* slices(): Generator<void> {
    writer.arrayHeader(keys.length)
    for (let i = 0; i < keys.length; i++) {
      if (writer.length >= SLICE_BYTES) {
        yield
        writer.reset()
      }
      // Release 0.1 accepts the key `undefined`, and could not read its tag.
      writer.write([keys[i] ?? null, entries[i]], STATE)
    }
  }
  // The size comes first. Encoding twice costs time, but keeping the bytes would cost as much memory as the map.
  let size = 0
  for (const _ of slices()) {
    size += writer.length
    yield EMPTY
  }
  size += writer.length
  writer.reset()
  writer.extensionHeader(Extension.map, size)
  for (const _ of slices()) yield writer.bytes()
  yield writer.bytes()
}

export class MapDecoder implements SnapshotDecoder<MapEntries> {
  readonly #entries: MapEntries = new Map()
  #header: { readonly count: number; readonly end: number } | undefined
  #count = 0
  #receivedBytes = 0
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  /** An incomplete entry is read again when its bytes have doubled, so that a large one takes linear time. */
  #retryBytes = 0

  write(part: Uint8Array): void {
    this.#receivedBytes += part.length
    this.#pendingBytes += part.length
    const isDue = this.#pendingBytes > this.#retryBytes
    this.#pending.push(isDue ? part : new Uint8Array(part))
    if (isDue) this.#decode()
  }

  end(): MapEntries {
    this.#decode()
    if (this.#count !== this.#header?.count || this.#receivedBytes !== this.#header.end || this.#pendingBytes > 0)
      throw new Error('the snapshot of the map has a wrong size')
    return this.#entries
  }

  #decode(): void {
    const bytes = Buffer.concat(this.#pending)
    const reader = new Reader(bytes, 'exact')
    let done = 0
    try {
      this.#header ??= reader.mapHeader()
      for (done = reader.offset; this.#count < this.#header.count; done = reader.offset) this.#add(reader.read())
    } catch (error) {
      if (!(error instanceof Truncated)) throw error
    }
    this.#pending = [bytes.subarray(done)]
    this.#pendingBytes = bytes.length - done
    this.#retryBytes = 2 * this.#pendingBytes
  }

  #add(pair: unknown): void {
    if (!Array.isArray(pair) || pair.length !== 2 || !isEntry(pair[1]))
      throw new TypeError('this is not the snapshot of a replicated map')
    this.#entries.set(pair[0], { value: pair[1].value, index: pair[1].index })
    this.#count++
  }
}

function isEntry(entry: Partial<MapEntry> | null): boolean {
  return typeof entry?.index === 'number' && Object.keys(entry).length === ('value' in entry ? 2 : 1)
}
