import type { ClockPort } from '../../base/ports.js'
import { APPROXIMATE, type ReplicaOptions } from './contract.js'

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

/** Either new hits, or a reset of one key. A reset without a key applies to all keys. */
export type LimitChange = { readonly hits: readonly Hits[]; readonly windowMs?: number } | { readonly reset?: LimitKey }

type LimitClock = Pick<ClockPort, 'now' | 'timeOfDay'>

/** When the windows of one limit begin and end. */
export class WindowRules {
  windowMs = 60_000
  readonly #clock: LimitClock
  /** When this server first saw each window, by its monotonic clock. */
  readonly #seenAtMs = new WeakMap<LimitWindow, number>()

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

  apply(windows: LimitWindows, change: LimitChange): undefined {
    if ('hits' in change) {
      for (const hits of change.hits) this.add(windows, hits)
    } else if (change.reset === undefined) windows.clear()
    else windows.delete(change.reset)
  }

  /** Drops windows that have ended by `nowMs`. The map is ordered by their start, so those come first. */
  evict(windows: LimitWindows, nowMs: number, countMax: number): void {
    const sizeMin = windows.size - countMax
    for (const [key, window] of windows) {
      if (windows.size <= sizeMin || this.endOf(window) > nowMs) break
      windows.delete(key)
    }
  }
}

export const windowsMachine = (rules: WindowRules): ReplicaOptions<LimitWindows, LimitChange> => ({
  [APPROXIMATE]: true,
  expendable: true,
  initial: () => new Map(),
  apply: (windows, change) => rules.apply(windows, change),
})

/** A dedicated server learns the length of the windows from the changes, and prunes none until then. */
export function servedWindowsMachine(clock: LimitClock): ReplicaOptions<LimitWindows, LimitChange> {
  const rules = new WindowRules(clock)
  let knowsLength = false
  return {
    ...windowsMachine(rules),
    apply(windows, change) {
      if ('windowMs' in change && change.windowMs! >= 1) {
        rules.windowMs = change.windowMs!
        knowsLength = true
      }
      rules.apply(windows, change)
    },
    prune(windows) {
      if (knowsLength) rules.evict(windows, clock.timeOfDay(), PRUNED_MAX)
    },
  }
}
