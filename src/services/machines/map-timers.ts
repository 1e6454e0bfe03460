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
  dueMs: number
}

/** The time that a timer from the log has left. No running member has timed it, so only the time of day can tell. */
export const leftMsAt = (timeOfDayMs: number, ttlMs: number, untilMs: number): number =>
  Math.min(untilMs - timeOfDayMs, ttlMs)

/**
 * The timers of a map. A renewal removes its predecessor, so each entry has one.
 *
 * A timer is *running* if a monotonic clock has measured it since a member applied its write, so it never ends early.
 * It is *logged* if it was computed from the time of day, here or at the member that supplied this copy. The logged
 * timers of a copy are always its oldest.
 */
export class Timers {
  readonly #heap = new TimerHeap<EntryTimer>()
  readonly #byId = new Map<number, EntryTimer>()

  #lastLoggedId = 0
  #loggedCount = 0
  /** Whether the copy has been current. Other members may leave expiry to it, so it gains no more logged timers. */
  hasRun = false

  get firstDueMs(): number {
    return this.#heap.firstDueMs
  }

  /** The timers up to this id are logged. 0 if none is left. */
  get loggedId(): number {
    return this.#loggedCount > 0 ? this.#lastLoggedId : 0
  }

  /** All timers so far count as logged, and so do those up to this id that are added. */
  markLogged(id: number): void {
    this.#lastLoggedId = id
    this.#loggedCount = this.#byId.size
  }

  get(id: number): EntryTimer | undefined {
    return this.#byId.get(id)
  }

  add(timer: EntryTimer): void {
    this.#byId.set(timer.id, timer)
    this.#heap.add(timer)
    this.#count(timer)
  }

  delete(timer: EntryTimer): void {
    this.#byId.delete(timer.id)
    this.#heap.delete(timer)
    if (timer.id <= this.#lastLoggedId) this.#loggedCount--
  }

  clear(): void {
    this.#heap.clear()
    this.#byId.clear()
    this.#loggedCount = 0
  }

  /**
   * For a copy that has just been loaded: replaces its logged timers with the running ones of the former copy. The
   * entries that the former copy has missed then get their whole time again. It yields once for each timer.
   * @param providerLoggedId  `loggedId` of the member whose snapshot this is, or else 0
   */
  *inherit(former: Timers | undefined, providerLoggedId: number, nowMs: number): Generator<void, void> {
    const loggedId = Math.max(this.loggedId, providerLoggedId)
    const keptId = former?.hasRun ? Math.min(former.loggedId, loggedId) : loggedId
    if (keptId === loggedId && providerLoggedId === 0) return
    this.#lastLoggedId = keptId
    this.#loggedCount = 0
    for (const timer of this.#byId.values()) {
      if (timer.id > keptId && timer.id <= loggedId) {
        const own = former!.get(timer.id)
        this.#heap.delete(timer)
        // In another history, the id may belong to another write.
        timer.dueMs = own?.untilMs === timer.untilMs && own.ttlMs === timer.ttlMs ? own.dueMs : nowMs + timer.ttlMs
        this.#heap.add(timer)
      }
      this.#count(timer)
      yield
    }
  }

  /** The ids of up to `countMax` timers that have ended, in the order of their ends. */
  expired(nowMs: number, countMax: number): number[] {
    const due = this.#heap.expired(nowMs, countMax)
    return due.sort((a, b) => a.dueMs - b.dueMs || a.id - b.id).map(({ id }) => id)
  }

  #count({ id }: EntryTimer): void {
    if (id <= this.#lastLoggedId) this.#loggedCount++
  }
}
