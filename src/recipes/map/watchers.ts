import type { Group, TuttiError } from 'tutti'
import { checkSignal, throwIfAborted } from '../../base/async.js'
import type { Reader } from '../../base/reader.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import type { MapCapture, MapEffect, MapEntries, MapEntry, Removal } from '../../services/machines/map-entries.js'
import { isSameStored } from '../../services/machines/stored-bytes.js'
import { checkFlag, wrongOption } from '../arguments.js'
import { listenTo } from '../shared-listeners.js'
import { WATCH_OPTIONS, type WatchOptions } from './options.js'
import { type Job, SlicedQueue, STRIDE, visiting } from './sliced-queue.js'
import { type KeyChange, type MapWatcher, Watcher } from './watcher.js'

/** A watcher gets up to this many events of one job in one turn, so that its own copy is never seen half changed. */
const UNDIVIDED_MAX = 1_024

type Receiver = Pick<Watcher<unknown>, 'push' | 'end'>

/** A job that passes changes to `found`. */
type Search = (found: (change: KeyChange) => void) => Iterable<number>

/** By group: those of its maps that have watchers, which share one listener. */
const OF_GROUP = new WeakMap<Group, Set<MapWatchers>>()

/** The watchers of one map. Their events, beginnings and ends pass through one queue, which keeps them in order. */
export class MapWatchers {
  readonly #group: Group
  readonly #subject: string
  readonly #queue: SlicedQueue
  readonly #all = new Set<Receiver & Reader>()
  /** The watchers whose beginning the queue has reached. */
  readonly #index = new PrefixIndex<Receiver>()
  /**
   * Watchers that wait for the same initial entries. Others can join them until the map changes or the search begins.
   */
  #newcomers: PrefixIndex<Receiver> | undefined
  #isClosed = false
  #failure: TuttiError | undefined

  /** @param name  of the map's replicated state */
  constructor(group: Group, name: string) {
    this.#subject = `a watcher of the ${name}`
    this.#group = group
    this.#queue = new SlicedQueue(group.internals.budget)
  }

  get readers(): Reader[] {
    return [...this.#all]
  }

  add<V>(entries: MapEntries, options: WatchOptions): MapWatcher<V> {
    rejectUnknownOptions('map.watch', options, WATCH_OPTIONS)
    const { prefix = '', initial, signal } = options
    if (typeof prefix !== 'string') throw wrongOption('prefix', 'a string', prefix)
    checkFlag('initial', initial)
    checkSignal(signal)
    throwIfAborted(signal)
    const watcher = new Watcher<V>(this.#subject, this.#group.internals, signal, () => {
      this.#all.delete(watcher)
      this.#index.delete(prefix, watcher)
      if (this.#all.size === 0) watchedMapsOf(this.#group).delete(this)
    })
    this.#all.add(watcher)
    watchedMapsOf(this.#group).add(this)
    if (initial) this.#introduce(entries, prefix, watcher)
    const isOver = this.#isClosed || this.#group.signal.aborted
    this.#queue.after(() => {
      if (isOver) watcher.end(this.#failure)
      else if (this.#all.has(watcher)) this.#index.add(prefix, watcher)
    })
    return watcher
  }

  onChange(effects: readonly MapEffect[]): void {
    if (!this.#noteChange() || effects.length === 0) return
    if (effects.length === 1 && this.#pushAtOnce(effects[0])) return
    this.#enqueue(effects)
  }

  /** A method of its own, because V8 allocates for the closure as soon as its method is called. */
  #enqueue(effects: readonly MapEffect[]): void {
    const undividedMax = effects[0].cause === 'write' ? effects.length : UNDIVIDED_MAX
    this.#queue.add(
      distribute(this.#index, found => visiting(effects, found), undividedMax),
      effects.length,
    )
  }

  onRemoved(removal: Removal): void {
    if (!this.#noteChange()) return
    const { cause, keys } = removal
    const search: Search = found =>
      entriesIn(removal, (key, previous) => found({ key, entry: undefined, previous, cause }))
    this.#queue.add(distribute(this.#index, search), keys.length)
  }

  /** Reports the difference. It compares the values, because equal versions of two histories may differ. */
  onReplaced(before: MapEntries, state: MapEntries): void {
    if (!this.#noteChange()) return
    const [index, after] = [this.#index, state.capture()]
    function* search(found: (change: KeyChange) => void): Iterable<number> {
      const kept = new Set<MapEntry | undefined>()
      const written: KeyChange[] = []
      yield* entriesIn(after, (key, entry) => {
        if (index.matching(key).length === 0) return
        const previous = before.get(key)
        kept.add(previous)
        if (previous === undefined || !isSameStored(previous.value, entry.value))
          written.push({ key, entry, previous, cause: 'sync' })
      })
      yield* visiting(
        before,
        ([key, previous]) => kept.has(previous) || found({ key, entry: undefined, previous, cause: 'sync' }),
      )
      yield* visiting(written, found)
    }
    this.#queue.add(distribute(index, search), before.size + after.size)
  }

  close(error?: TuttiError): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#failure = failureOf(error)
    for (const watcher of this.#all) this.#queue.after(() => watcher.end(this.#failure))
  }

  /** Returns whether anyone watches. */
  #noteChange(): boolean {
    this.#newcomers = undefined
    return this.#all.size > 0
  }

  #introduce(entries: MapEntries, prefix: string, watcher: Receiver): void {
    if (this.#newcomers !== undefined) return this.#newcomers.add(prefix, watcher)
    const [newcomers, capture] = [new PrefixIndex<Receiver>(), entries.capture()]
    newcomers.add(prefix, watcher)
    this.#newcomers = newcomers
    const search: Search = found => {
      if (this.#newcomers === newcomers) this.#newcomers = undefined
      return entriesIn(capture, (key, entry) => found({ key, entry, previous: undefined, cause: 'sync' }))
    }
    this.#queue.add(distribute(newcomers, search), capture.keys.length)
  }

  /** The usual change has few watchers and nothing ahead of it, and needs no job. Returns false for any other. */
  #pushAtOnce(change: KeyChange): boolean {
    if (!this.#queue.isEmpty) return false
    const matches = this.#index.matching(change.key)
    if (matches.some(({ size }) => size >= STRIDE)) return false
    for (const watchers of matches) for (const watcher of watchers) watcher.push(change, false)
    return true
  }
}

const entriesIn = (
  { keys, entries, isRemoved }: MapCapture,
  visit: (key: string, entry: MapEntry) => void,
): Iterable<number> => visiting(entries, (entry, i) => isRemoved(entry) || visit(keys[i], entry))

/** Sorts the changes by prefix, and then serves one watcher after the other. */
function* distribute(index: PrefixIndex<Receiver>, search: Search, undividedMax = UNDIVIDED_MAX): Job {
  const shares = new Map<ReadonlySet<Receiver>, KeyChange[]>()
  yield* search(change => {
    for (const watchers of index.matching(change.key)) {
      if (shares.has(watchers)) shares.get(watchers)!.push(change)
      else shares.set(watchers, [change])
    }
  })
  let steps = 0
  for (const [watchers, changes] of shares) {
    for (const watcher of watchers) {
      if (changes.length > undividedMax) {
        yield* visiting(changes, change => watcher.push(change, true))
        continue
      }
      for (const change of changes) watcher.push(change, false)
      steps += changes.length
      if (steps < STRIDE) continue
      yield steps
      steps = 0
    }
  }
}

/** Undefined if the application has asked for the end. */
const failureOf = (error: TuttiError | undefined): TuttiError | undefined =>
  error?.code === 'ERR_TUTTI_LEFT' && error.cause === undefined ? undefined : error

/** The replicas of a Byzantine group do not report their end. */
function watchedMapsOf(group: Group): Set<MapWatchers> {
  const known = OF_GROUP.get(group)
  if (known !== undefined) return known
  const maps = new Set<MapWatchers>()
  OF_GROUP.set(group, maps)
  group.internals.readers.add(() => [...maps].flatMap(({ readers }) => readers))
  listenTo(group, 'left', () => {
    for (const watchers of maps) watchers.close()
  })
  return maps
}

/** Finds the items whose prefix a key has, with one look-up for each distinct length of the prefixes. */
class PrefixIndex<Item> {
  /** By length of the prefix, and then by prefix. */
  readonly #items = new Map<number, Map<string, Set<Item>>>()

  add(prefix: string, item: Item): void {
    const peers = this.#items.get(prefix.length) ?? new Map<string, Set<Item>>()
    this.#items.set(prefix.length, peers.set(prefix, (peers.get(prefix) ?? new Set<Item>()).add(item)))
  }

  delete(prefix: string, item: Item): void {
    const peers = this.#items.get(prefix.length)
    const items = peers?.get(prefix)
    if (!items?.delete(item) || items.size > 0) return
    peers!.delete(prefix)
    if (peers!.size === 0) this.#items.delete(prefix.length)
  }

  /** One set for each prefix of the key that has items. */
  matching(key: string): ReadonlySet<Item>[] {
    const text = String(key)
    const found: Set<Item>[] = []
    for (const [length, peers] of this.#items) {
      const items = peers.get(text.slice(0, length))
      if (items !== undefined) found.push(items)
    }
    return found
  }
}
