import { aborted, onAbort } from '../../base/async.js'
import { onIteratorTaken, type Reader, traceBody } from '../../base/reader.js'
import type { TurnBudget } from '../../runtime/turn-budget.js'
import type { MapEntry } from '../../services/machines/map.js'
import { readFormer, type ValueCache } from '../../services/memory/value-cache.js'

/** Beyond this many unread events, a further change of a key is merged with its unread one. */
const UNMERGED_MAX = 1_024

/** Why an entry has changed. `sync`: the event stands for changes that the watcher does not get one by one. */
export type WatchCause = 'write' | 'expired' | 'left' | 'sync'

export type WatchEvent<V> =
  | {
      readonly type: 'set'
      readonly key: string
      readonly value: V
      /** Undefined if there was no entry. */
      readonly previous: V | undefined
      readonly cause: 'write' | 'sync'
    }
  | {
      readonly type: 'delete'
      readonly key: string
      readonly value: undefined
      readonly previous: V
      readonly cause: WatchCause
    }

/** The changes of a map. Leaving a `for await` loop ends it, and so does `using`. */
export interface MapWatcher<V> extends AsyncIterableIterator<WatchEvent<V>, undefined>, Disposable {
  return(): Promise<IteratorResult<WatchEvent<V>, undefined>>
}

export interface KeyChange {
  readonly key: string
  readonly entry: MapEntry | undefined
  readonly previous: MapEntry | undefined
  readonly cause: WatchCause
}

/** What a watcher needs of its member. */
interface WatcherHost {
  readonly clock: { now(): number }
  readonly budget: TurnBudget
  readonly backlogs: { onBehind(reader: Reader): void }
  readonly memory: { readonly cache: ValueCache }
}

interface Unread {
  change: KeyChange
  readonly mayPause: boolean
  before: Unread | undefined
  after: Unread | undefined
}

const DONE = { done: true, value: undefined } as const

/**
 * Besides UNMERGED_MAX events, it holds at most one for each key that the map has, or that its reader believes it to
 * have.
 */
export class Watcher<V> implements MapWatcher<V>, Reader {
  readonly kind = 'watcher'
  readonly subject: string
  readonly isCallback = false
  /** The number of calls of `next`. */
  progress = 0
  tookLastAtMs = 0
  readonly #clock: WatcherHost['clock']
  readonly #budget: TurnBudget
  readonly #backlogs: WatcherHost['backlogs']
  readonly #cache: ValueCache
  readonly #detach: () => void
  #first: Unread | undefined
  #last: Unread | undefined
  #count = 0
  /** By key: its last unread change. */
  readonly #latest = new Map<string, Unread>()
  readonly #readers: PromiseWithResolvers<IteratorResult<WatchEvent<V>, undefined>>[] = []
  /** Ends when the reader may continue. */
  #pause: Promise<void> | undefined
  #isIterated = false
  #isEnded = false
  /** The reader has reached the end, or has given up the rest. */
  #isRead = false
  /** Thrown once, after the unread events. */
  #error: Error | undefined

  /** @param ended  called when it takes no further changes */
  constructor(subject: string, host: WatcherHost, signal: AbortSignal | undefined, ended: () => void) {
    const { clock, budget, backlogs, memory } = host
    this.subject = subject
    this.#backlogs = backlogs
    this.#clock = clock
    this.#budget = budget
    this.#cache = memory.cache
    const forget = onAbort(signal, () => this.#stop(aborted(signal!)))
    this.#detach = () => {
      forget()
      ended()
    }
  }

  get isBehind(): boolean {
    return this.isBusy && !this.#isRead
  }

  get unread(): number {
    return this.#count
  }

  get backlog(): number {
    return this.#isEnded ? 0 : this.#count
  }

  get isBusy(): boolean {
    return this.#isIterated && this.progress > 0 && this.#readers.length === 0
  }

  /** @param mayPause  the reader may have to wait for another turn before it gets this change */
  push(change: KeyChange, mayPause: boolean): void {
    if (this.#isEnded) return
    const reader = this.#readers.shift()
    if (reader !== undefined) return reader.resolve(this.#handOut(change))
    const unread = this.#count < UNMERGED_MAX ? undefined : this.#latest.get(change.key)
    if (unread === undefined) return this.#append(change, mayPause)
    unread.change = { ...change, previous: unread.change.previous, cause: 'sync' }
    if (change.entry === undefined && unread.change.previous === undefined) this.#remove(unread)
  }

  /** The reader still gets the unread events. */
  end(error?: Error): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#error = error
    this.#detach()
    for (const { resolve, reject } of this.#readers.splice(0)) this.next().then(resolve, reject)
  }

  next(): Promise<IteratorResult<WatchEvent<V>, undefined>> {
    if (this.#first?.mayPause && this.#budget.spend()) {
      this.#pause ??= this.#budget.renewed().then(() => {
        this.#pause = undefined
      })
    }
    this.progress++
    const next = this.#pause?.then(() => this.#take()) ?? this.#take()
    return this.#count === 0 ? traceBody(this, next) : next
  }

  #handOut(change: KeyChange): IteratorYieldResult<WatchEvent<V>> {
    if (this.#count === 0) this.tookLastAtMs = this.#clock.now()
    return { done: false, value: eventOf(change, this.#cache) }
  }

  #take(): Promise<IteratorResult<WatchEvent<V>, undefined>> {
    const unread = this.#first
    if (unread !== undefined) {
      this.#remove(unread)
      return Promise.resolve(this.#handOut(unread.change))
    }
    if (this.#isEnded) {
      this.#isRead = true
      const error = this.#error
      this.#error = undefined
      return error === undefined ? Promise.resolve(DONE) : Promise.reject(error)
    }
    const reader = Promise.withResolvers<IteratorResult<WatchEvent<V>, undefined>>()
    this.#readers.push(reader)
    return reader.promise
  }

  return(): Promise<IteratorResult<WatchEvent<V>, undefined>> {
    this.#stop()
    return Promise.resolve(DONE)
  }

  [Symbol.asyncIterator](): this {
    this.#isIterated = true
    onIteratorTaken(this, () => this.progress)
    return this
  }

  [Symbol.dispose](): void {
    this.#stop()
  }

  #stop(error?: Error): void {
    while (this.#first !== undefined) this.#remove(this.#first)
    this.#isRead = true
    this.#error = undefined
    this.end(error)
  }

  #append(change: KeyChange, mayPause: boolean): void {
    const unread: Unread = { change, mayPause, before: this.#last, after: undefined }
    if (this.#last === undefined) this.#first = unread
    else this.#last.after = unread
    this.#last = unread
    this.#latest.set(change.key, unread)
    if (this.#count++ === 0) this.#backlogs.onBehind(this)
  }

  #remove(unread: Unread): void {
    const { change, before, after } = unread
    if (before === undefined) this.#first = after
    else before.after = after
    if (after === undefined) this.#last = before
    else after.before = before
    if (this.#latest.get(change.key) === unread) this.#latest.delete(change.key)
    this.#count--
  }
}

function eventOf<V>({ key, entry, previous, cause }: KeyChange, cache: ValueCache): WatchEvent<V> {
  const type = entry === undefined ? 'delete' : 'set'
  return {
    type,
    key,
    value: entry && cache.read<V>(entry),
    previous: previous && readFormer<V>(previous),
    cause,
  } as WatchEvent<V>
}
