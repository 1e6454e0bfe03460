import type { ClockPort } from '../../base/ports.js'
import type { Member } from '../../base/types.js'
import { type EntryTimer, Timers } from './map-timers.js'
import { StateSize } from './state-size.js'
import type { StoredValue } from './stored-value.js'

/** Neither an entry nor its value is ever changed in place, so a snapshot can share them with the map. */
export interface MapEntry {
  readonly value: StoredValue
  /** The version of the state that wrote the entry. */
  readonly index: number
  /** What the `ValueCache` has of the value. It is no part of the state. */
  copy: unknown
  readonly timer?: EntryTimer | undefined
  /** Only an ephemeral entry has an owner. */
  readonly owner?: Member | undefined
  /** Its position among its owner's entries at this member. It is no part of the state, and does change. */
  place?: number
}

export const entryOf = (value: StoredValue, index: number, timer?: EntryTimer, owner?: Member): MapEntry =>
  timer || owner ? { value, index, copy: undefined, timer, owner, place: 0 } : { value, index, copy: undefined }

/** Entries with their keys, in parallel arrays. */
interface EntryList {
  readonly keys: string[]
  readonly entries: MapEntry[]
}

/** The entries that `clear` or a view has removed in one step. */
export interface Removal extends MapCapture {
  readonly cause: 'write' | 'left'
}

/** A map as it was at one time. */
export interface MapCapture extends EntryList {
  readonly size: number
  /** The arrays may also have entries that were removed before. */
  isRemoved(entry: MapEntry): boolean
}

/** What a change has done to one key. */
export interface MapEffect {
  readonly key: string
  /** Undefined if the entry was removed. */
  readonly entry: MapEntry | undefined
  readonly previous: MapEntry | undefined
  readonly cause: 'write' | 'expired'
}

export type MapClock = Pick<ClockPort, 'now'>

/** How many entries a view purges at once. */
const PURGED_MAX = 1_024
/** What a timer, and what an owner, adds to the memory of an entry. */
const TIMER_BYTES = 192
const OWNER_BYTES = 48

export const lifetimeBytes = ({ timer, owner }: MapEntry): number =>
  (timer ? TIMER_BYTES : 0) + (owner ? OWNER_BYTES : 0)

/**
 * The state of a map. Change it with `write` and the methods that remove, which keep the timers and the owners in step.
 *
 * Deleting all entries of an owner could outlast the failure timeout, at every member at once. So a view only *hides*
 * them from all reads, and they are *purged* bit by bit. No result depends on how far a member has got with that.
 */
export class MapEntries extends Map<string, MapEntry> {
  /** It includes the hidden entries. */
  memory = new StateSize()
  /** Undefined in a Byzantine group. */
  readonly clock: MapClock | undefined
  readonly timers = new Timers()
  /** By incarnation: a member's ephemeral entries. A Set would be rehashed in the same turn as this Map. */
  readonly owned = new Map<string, EntryList>()
  lastTimerId = 0
  /** Some entry has had a timer or an owner. This stays true, because an expiry may still be on its way. */
  hasLifetimes = false
  /** Collects the effects for the application's map, which empties it. Undefined if nobody asks for them. */
  effects: MapEffect[] | undefined
  /** Collected while `effects` are. */
  readonly removals: Removal[] = []
  /** The entries of former owners, of which the first `unpurged` may still be stored. */
  #departed: (EntryList & { unpurged: number })[] = []
  #hiddenCount = 0

  constructor(clock?: MapClock) {
    super()
    this.clock = clock
  }

  override get size(): number {
    return super.size - this.#hiddenCount
  }

  override get(key: string): MapEntry | undefined {
    const entry = super.get(key)
    return entry !== undefined && this.#isHidden(entry) ? undefined : entry
  }

  override has(key: string): boolean {
    return this.get(key) !== undefined
  }

  override keys(): MapIterator<string> {
    return this.hasLifetimes ? this.#visible(([key]) => key) : super.keys()
  }

  override values(): MapIterator<MapEntry> {
    return this.hasLifetimes ? this.#visible(([, entry]) => entry) : super.values()
  }

  override entries(): MapIterator<[string, MapEntry]> {
    return this.hasLifetimes ? this.#visible(pair => pair) : super.entries()
  }

  override [Symbol.iterator](): MapIterator<[string, MapEntry]> {
    return this.entries()
  }

  override forEach(each: (entry: MapEntry, key: string, map: this) => void): void {
    for (const [key, entry] of this) each(entry, key, this)
  }

  /** V8 copies the two arrays without running the iterators, which is many times faster than any loop. */
  capture(): MapCapture {
    const departed = [...this.#departed]
    const isRemoved = (entry: MapEntry): boolean =>
      entry.owner !== undefined && departed.some(({ entries }) => entries[entry.place!] === entry)
    return { keys: [...super.keys()], entries: [...super.values()], size: this.size, isRemoved }
  }

  write(key: string, entry: MapEntry): void {
    // This bounds the memory where no application purges, as at a witness.
    if (this.#departed.length > 0) this.purge(2)
    const previous = this.#previous(key)
    this.set(key, entry)
    this.#onChanged(key, entry, previous, 'write')
  }

  remove(key: string, cause: MapEffect['cause']): void {
    const previous = this.#previous(key)
    if (this.delete(key)) this.#onChanged(key, undefined, previous, cause)
  }

  removeAll(): void {
    if (this.effects !== undefined) this.removals.push({ ...this.capture(), cause: 'write' })
    this.clear()
    this.memory = new StateSize()
    this.timers.clear()
    this.owned.clear()
    this.#departed = []
    this.#hiddenCount = 0
  }

  /** Removes the entries of every owner that is not among these incarnations. */
  removeOrphans(present: ReadonlySet<string>): void {
    for (const [owner, list] of this.owned) {
      if (present.has(owner)) continue
      const size = list.keys.length
      this.owned.delete(owner)
      this.#departed.push({ ...list, unpurged: size })
      this.#hiddenCount += size
      if (this.effects !== undefined) this.removals.push({ ...list, size, isRemoved: () => false, cause: 'left' })
    }
    this.purge(PURGED_MAX)
  }

  /** Frees up to `count` hidden entries. Returns whether there may be more. */
  purge(count: number): boolean {
    for (let left = count; left > 0 && this.#departed.length > 0; left--) {
      const [list] = this.#departed
      this.#previous(list.keys[--list.unpurged])
      if (list.unpurged === 0) this.#departed.shift()
    }
    return this.#departed.length > 0
  }

  #isHidden(entry: MapEntry): boolean {
    if (this.#hiddenCount === 0 || entry.owner === undefined) return false
    return this.owned.get(entry.owner.incarnation)?.entries[entry.place!] !== entry
  }

  *#visible<Item>(select: (pair: [string, MapEntry]) => Item): Generator<Item, undefined> {
    for (const pair of super.entries()) if (!this.#isHidden(pair[1])) yield select(pair)
  }

  /** Like `get`, but purges a hidden entry, so that its successor has the same position at every member. */
  #previous(key: string): MapEntry | undefined {
    const entry = super.get(key)
    if (entry === undefined || !this.#isHidden(entry)) return entry
    this.delete(key)
    this.#count(key, entry, -1)
    this.#hiddenCount--
    if (entry.timer) this.timers.delete(entry.timer)
    return undefined
  }

  #onChanged(
    key: string,
    entry: MapEntry | undefined,
    previous: MapEntry | undefined,
    cause: MapEffect['cause'],
  ): void {
    this.effects?.push({ key, entry, previous, cause })
    if (entry !== undefined) this.#count(key, entry, 1)
    if (previous !== undefined) this.#count(key, previous, -1)
    if (entry?.timer !== previous?.timer) {
      if (previous?.timer) this.timers.delete(previous.timer)
      if (entry?.timer) this.timers.add(entry.timer)
      this.hasLifetimes = true
    }
    // In this order, a new version takes the place of the previous one.
    if (entry?.owner) this.#list(key, entry, entry.owner)
    if (previous?.owner) this.#unlist(previous.place!, previous.owner)
  }

  #count(key: string, entry: MapEntry, times: 1 | -1): void {
    this.memory.count(key, entry.value, times)
    this.memory.heapBytes += times * lifetimeBytes(entry)
  }

  #list(key: string, entry: MapEntry, { incarnation }: Member): void {
    if (!this.owned.has(incarnation)) this.owned.set(incarnation, { keys: [], entries: [] })
    const { keys, entries } = this.owned.get(incarnation)!
    entry.place = keys.length
    keys.push(key)
    entries.push(entry)
    this.hasLifetimes = true
  }

  /** The owner's last entry fills the gap. */
  #unlist(place: number, { incarnation }: Member): void {
    const { keys, entries } = this.owned.get(incarnation)!
    const key = keys.pop()!
    const last = entries.pop()!
    if (keys.length === 0) this.owned.delete(incarnation)
    if (place === keys.length) return
    keys[place] = key
    entries[place] = last
    last.place = place
  }
}
