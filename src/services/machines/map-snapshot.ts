// The snapshot of a map is one packed Map of its entries, after a preamble if it has had lifetimes. Both directions
// work in slices, so that a large map does not stall the event loop.

import type { Member } from '../../base/types.js'
import { number, tupleOf } from '../formats.js'
import { STATE } from '../msgpack/index.js'
import { PartReader } from '../msgpack/part-reader.js'
import type { ValueReader } from '../msgpack/reader.js'
import type { Slices } from '../msgpack/slices.js'
import { collectionParts, SLICE_BYTES } from '../msgpack/slices.js'
import { Extension } from '../msgpack/types.js'
import type { Writer } from '../msgpack/writer.js'
import type { SnapshotDecoder } from '../replica/options.js'
import type { MapCapture, MapEntries, MapEntry } from './map-entries.js'
import { type EntryTimer, leftMsAt } from './map-timers.js'

/** The format of a map that has had lifetimes. Format 1 has no preamble. */
const FORMAT = 2
/** MessagePack's type of the preamble, an array of two. */
const PREAMBLE_TYPE = 0x92

/** An entry in a snapshot. */
interface SavedEntry {
  readonly value: unknown
  readonly index: number
  readonly timer?: readonly [id: number, ttlMs: number, untilMs: number, leftMs: number]
  /** The owner in full at its first entry, and only its incarnation at later ones. */
  readonly owner?: Member | string
}

/** The map as it is at this call. The parts are encoded when they are read; the first ones of a large map are empty. */
export function snapshotMap(map: MapEntries): Iterable<Uint8Array> {
  const capture = map.capture()
  const preamble = map.hasLifetimes ? [FORMAT, map.lastTimerId] : undefined
  const nowMs = map.clock?.now() ?? 0
  return { [Symbol.iterator]: () => partsOf(capture, preamble, nowMs) }
}

/** @param owners  the incarnations that earlier entries have introduced */
function saved(entry: MapEntry, nowMs: number, owners: Set<string>): SavedEntry {
  const { value, index, timer, owner } = entry
  if (timer === undefined && owner === undefined) return { value, index }
  const isKnown = owner !== undefined && owners.has(owner.incarnation)
  if (owner !== undefined) owners.add(owner.incarnation)
  return {
    value,
    index,
    ...(timer && { timer: [timer.id, timer.ttlMs, timer.untilMs, Math.ceil(timer.dueMs - nowMs)] }),
    ...(owner && { owner: isKnown ? owner.incarnation : owner }),
  }
}

function partsOf(
  { keys, entries, size: count, isRemoved }: MapCapture,
  preamble: readonly number[] | undefined,
  nowMs: number,
): Generator<Uint8Array> {
  function* writePairs(writer: Writer): Slices {
    const owners = new Set<string>()
    writer.arrayHeader(count)
    for (let i = 0; i < keys.length; i++) {
      if (count < keys.length && isRemoved(entries[i])) continue
      if (writer.length >= SLICE_BYTES) yield
      // Release 0.1 accepts the key `undefined`, and could not read its tag.
      writer.write([keys[i] ?? null, saved(entries[i], nowMs, owners)], STATE)
    }
  }
  return collectionParts(Extension.map, writePairs, writer => preamble && writer.write(preamble, STATE))
}

export class MapDecoder implements SnapshotDecoder<MapEntries> {
  readonly #entries: MapEntries
  readonly #isReplay: boolean
  /** By incarnation. */
  readonly #owners = new Map<string, Member>()
  #header: { readonly count: number; readonly end: number } | undefined
  #count = 0
  #receivedBytes = 0
  readonly #parts = new PartReader(reader => this.#readItem(reader))

  /**
   * @param entries  an empty map, which the decoder fills
   * @param isReplay  the snapshot is from the log
   */
  constructor(entries: MapEntries, isReplay = false) {
    this.#isReplay = isReplay
    this.#entries = entries
  }

  write(part: Uint8Array): void {
    this.#receivedBytes += part.length
    this.#parts.write(part)
  }

  end(): MapEntries {
    if (!this.#parts.end() || this.#count !== this.#header?.count || this.#receivedBytes !== this.#header.end)
      throw wrongSize()
    return this.#entries
  }

  #readItem(reader: ValueReader): void {
    if (this.#count === this.#header?.count) throw wrongSize()
    if (this.#header !== undefined) return this.#add(reader.read())
    if (reader.nextCode === PREAMBLE_TYPE) this.#begin(reader.read() as unknown[])
    this.#header = reader.mapHeader()
  }

  #begin([format, lastTimerId]: unknown[]): void {
    if (format !== FORMAT || typeof lastTimerId !== 'number' || this.#entries.clock === undefined) throw foreign()
    this.#entries.hasLifetimes = true
    this.#entries.lastTimerId = lastTimerId
  }

  #add(pair: unknown): void {
    const entries = this.#entries
    if (!Array.isArray(pair) || pair.length !== 2 || !isEntry(pair[1], entries.hasLifetimes)) throw foreign()
    const [key, { value, index, timer, owner }] = pair as [string, SavedEntry]
    this.#count++
    if (timer === undefined && owner === undefined) return void entries.set(key, { value, index })
    entries.write(key, {
      value,
      index,
      timer: timer && this.#timerOf(key, timer),
      owner: this.#ownerOf(owner),
      place: 0,
    })
  }

  /** The time of the transfer is not counted, so the timer ends late rather than early. */
  #timerOf(key: string, [id, ttlMs, untilMs, savedMs]: NonNullable<SavedEntry['timer']>): EntryTimer {
    const clock = this.#entries.clock!
    const leftMs = this.#isReplay ? leftMsAt(clock.timeOfDay(), ttlMs, untilMs) : savedMs
    return { id, key, ttlMs, untilMs, dueMs: clock.now() + leftMs, place: 0 }
  }

  #ownerOf(saved: SavedEntry['owner']): Member | undefined {
    if (saved === undefined) return undefined
    const owner = typeof saved === 'string' ? this.#owners.get(saved) : saved
    if (typeof owner?.incarnation !== 'string') throw foreign()
    this.#owners.set(owner.incarnation, owner)
    return owner
  }
}

const wrongSize = (): Error => new Error('the snapshot of the map has a wrong size')
const foreign = (): TypeError => new TypeError('this is not the snapshot of a replicated map')

const isTimer = tupleOf(number, number, number, number)

function isEntry(entry: Partial<SavedEntry> | null, hasLifetimes: boolean): boolean {
  if (typeof entry?.index !== 'number' || ('timer' in entry && !isTimer(entry.timer))) return false
  const lifetimeFields = hasLifetimes ? Number('timer' in entry) + Number('owner' in entry) : 0
  return Object.keys(entry).length === ('value' in entry ? 2 : 1) + lifetimeFields
}
