import { type Timer, TimerHeap } from '../../runtime/timer-heap.js'

/** The time to live of one entry. `update` and `increment` pass it on to the entry's next version. */
export interface EntryTimer extends Timer {
  /** The same at every member, and never used again. An expiry names it, and so cannot remove a renewal. */
  readonly id: number
  readonly key: string
  readonly ttlMs: number
  /** When the timer ends, by the writer's time of day. Only a member that reads the map from its log relies on this. */
  readonly untilMs: number
  /** When it ends, by this member's monotonic clock. */
  readonly dueMs: number
}

/** The time that a timer from the log has left. No running member has timed it, so only the time of day can tell. */
export const leftMsAt = (timeOfDayMs: number, ttlMs: number, untilMs: number): number =>
  Math.min(untilMs - timeOfDayMs, ttlMs)

/** The timers of a map. A renewal removes its predecessor, so each entry has one. */
export class Timers {
  readonly #heap = new TimerHeap<EntryTimer>()
  readonly #byId = new Map<number, EntryTimer>()

  get firstDueMs(): number {
    return this.#heap.firstDueMs
  }

  get(id: number): EntryTimer | undefined {
    return this.#byId.get(id)
  }

  add(timer: EntryTimer): void {
    this.#byId.set(timer.id, timer)
    this.#heap.add(timer)
  }

  delete(timer: EntryTimer): void {
    this.#byId.delete(timer.id)
    this.#heap.delete(timer)
  }

  clear(): void {
    this.#heap.clear()
    this.#byId.clear()
  }

  /** The ids of up to `countMax` timers that have ended, in the order of their ends. */
  expired(nowMs: number, countMax: number): number[] {
    const due = this.#heap.expired(nowMs, countMax)
    return due.sort((a, b) => a.dueMs - b.dueMs || a.id - b.id).map(({ id }) => id)
  }
}
