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
import type { SnapshotDecoder, WriterClock } from './contract.js'
import { entryOf, lifetimeBytes, type MapCapture, type MapEntries, type MapEntry } from './map-entries.js'
import { type EntryTimer, leftMsAt } from './map-timers.js'
import { SLOT_BYTES, StateSize } from './state-size.js'
import { isSameStored } from './stored-bytes.js'
import { readFields, storeValue, writeStored } from './stored-value.js'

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

/** Writes a `SavedEntry`. @param owners  the incarnations that earlier entries have introduced */
function writeEntry(
  writer: Writer,
  { value, index, timer, owner }: MapEntry,
  nowMs: number,
  owners: Set<string>,
): void {
  writer.objectHeader(1 + Number(value !== undefined) + Number(timer !== undefined) + Number(owner !== undefined))
  if (value !== undefined) {
    writer.key('value')
    writeStored(writer, value)
  }
  writer.key('index')
  writer.primitive(index)
  if (timer !== undefined) {
    writer.key('timer')
    writer.write([timer.id, timer.ttlMs, timer.untilMs, Math.ceil(timer.dueMs - nowMs)], STATE)
  }
  if (owner === undefined) return
  writer.key('owner')
  writer.write(owners.has(owner.incarnation) ? owner.incarnation : owner, STATE)
  owners.add(owner.incarnation)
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
      writer.arrayHeader(2)
      // Old logs can have the key `undefined`, which their snapshots record as null.
      writer.primitive(keys[i] ?? null)
      writeEntry(writer, entries[i], nowMs, owners)
    }
  }
  return collectionParts(Extension.map, writePairs, writer => preamble && writer.write(preamble, STATE))
}

export class MapDecoder implements SnapshotDecoder<MapEntries> {
  readonly memory = new StateSize()
  readonly #entries: MapEntries
  readonly #former: MapEntries | undefined
  readonly #formerKeys: Iterator<string> | undefined
  readonly #timeOfDayAt: WriterClock | undefined
  /** By incarnation. */
  readonly #owners = new Map<string, Member>()
  #header: { readonly count: number; readonly end: number } | undefined
  #count = 0
  #receivedBytes = 0
  readonly #parts = new PartReader(reader => this.#readItem(reader))

  /**
   * @param entries  an empty map, which the decoder fills
   * @param former  an outdated copy, with which the new one shares what has not changed
   * @param timeOfDayAt  only for a snapshot from the log
   */
  constructor(entries: MapEntries, former?: MapEntries, timeOfDayAt?: WriterClock) {
    this.#former = former
    this.#formerKeys = former?.keys()
    this.#timeOfDayAt = timeOfDayAt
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
    if (this.#header !== undefined) return this.#readPair(reader)
    if (reader.nextCode === PREAMBLE_TYPE) this.#begin(reader.read() as unknown[])
    this.#header = reader.mapHeader()
  }

  #begin([format, lastTimerId]: unknown[]): void {
    if (format !== FORMAT || typeof lastTimerId !== 'number' || this.#entries.clock === undefined) throw foreign()
    this.#entries.hasLifetimes = true
    this.#entries.lastTimerId = lastTimerId
    if (this.#timeOfDayAt && lastTimerId > 0) this.#entries.timers.markLogged(1, lastTimerId)
  }

  #readPair(reader: ValueReader): void {
    if (reader.arrayLength() !== 2) throw foreign()
    const key = reader.read(1) as string
    const saved = readFields(reader, 1) as SavedEntry
    if (!isEntry(saved, this.#entries.hasLifetimes)) throw foreign()
    this.#count++
    this.#add(key, saved)
  }

  #add(savedKey: string, { value, index, timer, owner }: SavedEntry): void {
    const stored = storeValue(value)
    const known = this.#former?.get(savedKey)
    const key = known === undefined ? savedKey : this.#formerKey(savedKey)
    const isShared = known !== undefined && isSameStored(known.value, stored)
    const entry = entryOf(
      isShared ? known.value : stored,
      index,
      timer && this.#timerOf(key, timer),
      this.#ownerOf(owner),
    )
    const isSame = isShared && known.index === index && lifetimeBytes(known) + lifetimeBytes(entry) === 0
    this.#entries.write(key, isSame ? known : entry)
    if (!isShared) this.memory.count(key, stored, 1)
    this.memory.heapBytes += lifetimeBytes(entry) + (isShared ? SLOT_BYTES : 0)
  }

  /** The former copy's own string for that key. Keys keep their order, unless they are deleted and added again. */
  #formerKey(key: string): string {
    for (let next = this.#formerKeys!.next(); !next.done; next = this.#formerKeys!.next())
      if (next.value === key) return next.value
    return key
  }

  /** The time of the transfer is not counted, so the timer ends late rather than early. */
  #timerOf(key: string, [id, ttlMs, untilMs, savedMs]: NonNullable<SavedEntry['timer']>): EntryTimer {
    const timeOfDayMs = this.#timeOfDayAt?.()
    const isLogged = timeOfDayMs !== undefined
    const leftMs = isLogged ? leftMsAt(timeOfDayMs, ttlMs, untilMs) : savedMs
    return { id, key, ttlMs, untilMs, dueMs: this.#entries.clock!.now() + leftMs, isLogged, heapIndex: 0 }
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
