import { type Timer, TimerHeap } from '../../runtime/timer-heap.js'
import { commonIds, endingWith, type IdRanges, includesId } from './id-ranges.js'

/** Each absence adds a range to a copy's status. Beyond this number, the oldest ones are joined. */
const RANGES_MAX = 16

/** The time to live of one entry. `update` and `increment` pass it on to the entry's next version. */
export interface EntryTimer extends Timer {
  /** The same at every member, and never used again. An expiry names it, and so cannot remove a renewal. */
  readonly id: number
  readonly key: string
  readonly ttlMs: number
  /** When the timer ends, by the writer's time of day. Only a logged timer relies on this. */
  readonly untilMs: number
  /** When it ends, by this member's monotonic clock. */
  dueMs: number
  /** See `Timers`. */
  isLogged: boolean
}

/** The time that a timer from the log has left. This member has not timed it, so only the time of day can tell. */
export const leftMsAt = (timeOfDayMs: number, ttlMs: number, untilMs: number): number =>
  Math.min(untilMs - timeOfDayMs, ttlMs)

/**
 * The timers of a map. A renewal removes its predecessor, so each entry has one.
 *
 * A timer is *running* if a monotonic clock has measured it since its write was delivered, so it never ends early.
 * It is *logged* if it was computed from the time of day, here or at the member that supplied this copy. A copy has
 * one range of logged timers for each period that it has missed.
 */
export class Timers {
  readonly #running = new TimerHeap<EntryTimer>()
  readonly #logged = new TimerHeap<EntryTimer>()
  readonly #byId = new Map<number, EntryTimer>()
  #loggedIds: IdRanges = []

  get firstDueMs(): number {
    return Math.min(this.#running.firstDueMs, this.#logged.firstDueMs)
  }

  /** Includes the ids of all logged timers. Empty if none is left. */
  get loggedIds(): IdRanges {
    return this.#logged.firstDueMs < Number.POSITIVE_INFINITY ? this.#loggedIds : []
  }

  /** The timers with these ids are about to be added from the log. */
  markLogged(first: number, last: number): void {
    const ids = endingWith(this.loggedIds, first, last)
    this.#loggedIds = ids.length > RANGES_MAX ? [[ids[0][0], ids[1][1]], ...ids.slice(2)] : ids
  }

  get(id: number): EntryTimer | undefined {
    return this.#byId.get(id)
  }

  add(timer: EntryTimer): void {
    this.#byId.set(timer.id, timer)
    this.#heapOf(timer).add(timer)
  }

  delete(timer: EntryTimer): void {
    this.#byId.delete(timer.id)
    this.#heapOf(timer).delete(timer)
  }

  clear(): void {
    this.#running.clear()
    this.#logged.clear()
    this.#byId.clear()
  }

  /**
   * For a copy that has just been loaded: replaces its logged timers with the running ones of the former copy. It
   * yields once for each step.
   * @param loggedIds  its own if the copy is from the log, or else those of the member that has supplied it
   * @param restartMs  if defined, the entries that the former copy has missed get their whole time from then on
   */
  *inherit(former: Timers | undefined, loggedIds: IdRanges, restartMs?: number): Generator<void, void> {
    if (loggedIds.length === 0) return
    this.#loggedIds = loggedIds
    if (former !== undefined) {
      let sharedId = 0
      for (const timer of this.#byId.values()) {
        if (timer.id > sharedId && former.#sameAs(timer) !== undefined) sharedId = timer.id
        yield
      }
      const missed = endingWith(former.loggedIds, sharedId + 1, Number.POSITIVE_INFINITY)
      this.#loggedIds = commonIds(loggedIds, restartMs === undefined ? missed : former.loggedIds)
    }
    for (const timer of this.#byId.values()) {
      if (includesId(loggedIds, timer.id))
        this.#reset(timer, former === undefined ? undefined : former.#sameAs(timer), restartMs)
      yield
    }
  }

  /**
   * Up to `countMax` running timers among `ids` that have ended. Other members remove the other ones at about this
   * time, so the search does not go on behind many of those.
   */
  endedRunning(nowMs: number, countMax: number, ids: IdRanges): EntryTimer[] {
    return ids.length === 0 ? [] : this.#running.expired(nowMs, countMax).filter(({ id }) => includesId(ids, id))
  }

  /** Up to `countMax` logged timers among `ids` that have ended. */
  endedLogged(nowMs: number, countMax: number, ids: IdRanges): EntryTimer[] {
    if (commonIds(ids, this.#loggedIds).length === 0) return []
    return this.#logged.expired(nowMs, countMax, ({ id }) => includesId(ids, id))
  }

  #reset(timer: EntryTimer, own: EntryTimer | undefined, restartMs: number | undefined): void {
    this.#heapOf(timer).delete(timer)
    timer.isLogged = includesId(this.#loggedIds, timer.id)
    if (own !== undefined && !own.isLogged) timer.dueMs = own.dueMs
    else if (!timer.isLogged && restartMs !== undefined) timer.dueMs = restartMs + timer.ttlMs
    this.#heapOf(timer).add(timer)
  }

  /** This copy's timer for the same write. In another history, the id may belong to another write. */
  #sameAs({ id, ttlMs, untilMs }: EntryTimer): EntryTimer | undefined {
    const own = this.#byId.get(id)
    return own?.untilMs === untilMs && own.ttlMs === ttlMs ? own : undefined
  }

  #heapOf({ isLogged }: EntryTimer): TimerHeap<EntryTimer> {
    return isLogged ? this.#logged : this.#running
  }
}
