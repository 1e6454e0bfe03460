import type { ClockPort } from '../../base/ports.js'
import { APPROXIMATE, type ChangeOrigin, type ReplicaOptions } from './contract.js'

/** A new window drops at most this many expired ones, so that the first request after a flood stays short. */
const EVICTIONS_MAX = 64
/** A dedicated server drops at most this many in one step. */
const PRUNED_MAX = 20_000

export type LimitKey = string | number

/** The hits of one key since `startMs`, which is by the clock of the server that started the window. */
export interface LimitWindow {
  readonly startMs: number
  hits: number
}

export type LimitWindows = Map<LimitKey, LimitWindow>

/** Hits of a key in the window that began at `startMs`. */
export type Hits = readonly [key: LimitKey, startMs: number, hits: number]

interface NewHits {
  readonly hits: readonly Hits[]
  readonly windowMs?: number
  /** The token of the last change that the sender had applied, if any. */
  readonly seen?: bigint | undefined
}

/** Either new hits, or a reset of one key. A reset without a key applies to all keys. */
export type LimitChange = NewHits | { readonly reset?: LimitKey }

interface Reset {
  readonly token: bigint
  /** Incarnation of the sender. */
  readonly from: string
  readonly atMs: number
}

type LimitClock = Pick<ClockPort, 'now' | 'timeOfDay'>

/** When the windows of one limit begin and end. */
export class WindowRules {
  windowMs = 60_000
  readonly #clock: LimitClock
  /** When this server first saw each window, by its monotonic clock. */
  readonly #seenAtMs = new WeakMap<LimitWindow, number>()
  /** The latest reset of each key, oldest first, for the length of a window. `undefined` stands for all keys. */
  readonly #resets = new Map<LimitKey | undefined, Reset>()
  readonly #oldestReset = new OldestEntry(this.#resets)
  readonly #oldestWindows = new WeakMap<LimitWindows, OldestEntry<LimitKey, LimitWindow>>()

  constructor(clock: LimitClock) {
    this.#clock = clock
  }

  /**
   * A window seems to begin in the future if a clock was ahead, or has been set back since. If that would more than
   * double its length, it runs from when this server first saw it. Smaller differences are left alone, so that the
   * servers agree.
   */
  endOf(window: LimitWindow): number {
    const monotonicMs = this.#clock.now()
    if (!this.#seenAtMs.has(window)) this.#seenAtMs.set(window, monotonicMs)
    const seenMs = this.#clock.timeOfDay() - Math.floor(monotonicMs - this.#seenAtMs.get(window)!)
    return (window.startMs > seenMs + this.windowMs ? seenMs : window.startMs) + this.windowMs
  }

  /**
   * Adds hits to the window of a key. Hits from a later window replace it, and hits from an earlier one are ignored.
   */
  add(windows: LimitWindows, [key, startMs, hits]: Hits): void {
    const windowMs = this.windowMs
    // Hits from a clock that is ahead must not end the windows of other keys.
    const beganMs = Math.min(startMs, this.#clock.timeOfDay())
    const window = windows.get(key)
    if (window !== undefined && startMs < window.startMs + windowMs && !this.#checkCutShort(window, startMs)) {
      if (startMs > window.startMs - windowMs) window.hits += hits
      return
    }
    this.evict(windows, beganMs, EVICTIONS_MAX)
    const next = { startMs, hits }
    this.#seenAtMs.set(next, this.#clock.now())
    windows.delete(key)
    windows.set(key, next)
  }

  /**
   * Returns whether a window that starts in the future has already run its full length, so that hits with another
   * start belong to the next window.
   */
  #checkCutShort(window: LimitWindow, startMs: number): boolean {
    if (startMs === window.startMs) return false
    const endMs = this.endOf(window)
    return endMs < window.startMs + this.windowMs && endMs <= this.#clock.timeOfDay()
  }

  apply(windows: LimitWindows, change: LimitChange, { token, from: { incarnation: from } }: ChangeOrigin): undefined {
    const nowMs = this.#clock.now()
    while (this.#resets.size > 0) {
      const [key, { atMs }] = this.#oldestReset.find()
      if (nowMs - atMs <= this.windowMs) break
      this.#resets.delete(key)
    }
    if ('hits' in change) {
      for (const hits of change.hits) if (!this.#isOvertaken(hits, change.seen, from)) this.add(windows, hits)
      return
    }
    forget(windows, change.reset)
    this.#resets.delete(change.reset)
    this.#resets.set(change.reset, { token, from, atMs: nowMs })
  }

  /** Whether another server has reset the key while these hits were on their way. */
  #isOvertaken([key]: Hits, seen: bigint | undefined, from: string): boolean {
    if (seen === undefined || this.#resets.size === 0) return false
    const resets = [this.#resets.get(key), this.#resets.get(undefined)]
    return resets.some(reset => reset !== undefined && reset.token > seen && reset.from !== from)
  }

  /** Drops windows that have ended by `nowMs`. The map is ordered by their start, so those come first. */
  evict(windows: LimitWindows, nowMs: number, countMax: number): void {
    const oldest = this.#oldestWindows.getOrInsertComputed(windows, () => new OldestEntry(windows))
    const sizeMin = Math.max(0, windows.size - countMax)
    while (windows.size > sizeMin) {
      const [key, window] = oldest.find()
      if (this.endOf(window) > nowMs) break
      windows.delete(key)
    }
  }
}

/** Drops the window of a key, or all windows. */
export function forget(windows: LimitWindows, key: LimitKey | undefined): void {
  if (key === undefined) windows.clear()
  else windows.delete(key)
}

export const windowsMachine = (rules: WindowRules): ReplicaOptions<LimitWindows, LimitChange> => ({
  [APPROXIMATE]: true,
  expendable: true,
  initial: () => new Map(),
  apply: (windows, change, origin) => rules.apply(windows, change, origin),
})

/** A dedicated server learns the length of the windows from the changes, and prunes none until then. */
export function servedWindowsMachine(clock: LimitClock): ReplicaOptions<LimitWindows, LimitChange> {
  const rules = new WindowRules(clock)
  let knowsLength = false
  return {
    ...windowsMachine(rules),
    apply(windows, change, origin) {
      if ('windowMs' in change && change.windowMs! >= 1) {
        rules.windowMs = change.windowMs!
        knowsLength = true
      }
      rules.apply(windows, change, origin)
    },
    prune(windows) {
      if (knowsLength) rules.evict(windows, clock.timeOfDay(), PRUNED_MAX)
    },
  }
}

/**
 * Finds the oldest entry of a map that loses entries at its front. A new iterator would pass the holes of all entries
 * that were deleted since V8 last rehashed the map, so this class keeps one iterator.
 *
 * To replace a value, the owner of the map must delete its key first.
 */
class OldestEntry<Key, Value extends object> {
  readonly #map: ReadonlyMap<Key, Value>
  readonly #later: MapIterator<[Key, Value]>
  #entry: [Key, Value] | undefined

  constructor(map: ReadonlyMap<Key, Value>) {
    this.#map = map
    this.#later = map.entries()
  }

  /** The map must not be empty, because an iterator that has reached the end misses all later entries. */
  find(): [Key, Value] {
    while (this.#entry === undefined || this.#map.get(this.#entry[0]) !== this.#entry[1])
      this.#entry = this.#later.next().value!
    return this.#entry
  }
}
