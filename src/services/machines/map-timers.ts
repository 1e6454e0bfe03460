/** The time to live of one entry. `update` and `increment` pass it on to the entry's next version. */
export interface EntryTimer {
  /** The same at every member, and never used again. An expiry names it, and so cannot remove a renewal. */
  readonly id: number
  readonly key: string
  readonly ttlMs: number
  /** When the timer ends, by the writer's time of day. Only a member that reads the map from its log relies on this. */
  readonly untilMs: number
  /** When it ends, by this member's monotonic clock. */
  readonly dueMs: number
  /** The timer's position in the heap. */
  place: number
}

/** The time that a timer from the log has left. No running member has timed it, so only the time of day can tell. */
export const leftMsAt = (timeOfDayMs: number, ttlMs: number, untilMs: number): number =>
  Math.min(untilMs - timeOfDayMs, ttlMs)

/**
 * The timers of a map, as a binary heap with the earliest on top. A renewal removes its predecessor, so the heap has
 * one for each entry.
 */
export class Timers {
  readonly #heap: EntryTimer[] = []
  readonly #byId = new Map<number, EntryTimer>()

  get firstDueMs(): number {
    return this.#heap[0]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  get(id: number): EntryTimer | undefined {
    return this.#byId.get(id)
  }

  add(timer: EntryTimer): void {
    this.#byId.set(timer.id, timer)
    this.#settle(timer, this.#heap.length)
  }

  delete(timer: EntryTimer): void {
    this.#byId.delete(timer.id)
    const last = this.#heap.pop()!
    if (last !== timer) this.#settle(last, timer.place)
  }

  clear(): void {
    this.#heap.length = 0
    this.#byId.clear()
  }

  /** The ids of up to `countMax` timers that have ended, in the order of their ends. */
  due(nowMs: number, countMax: number): number[] {
    const due: EntryTimer[] = []
    const visit = (timer: EntryTimer | undefined): void => {
      if (timer !== undefined && timer.dueMs <= nowMs && due.length < countMax) due.push(timer)
    }
    visit(this.#heap[0])
    for (const { place } of due) {
      visit(this.#heap[2 * place + 1])
      visit(this.#heap[2 * place + 2])
    }
    return due.sort((a, b) => a.dueMs - b.dueMs || a.id - b.id).map(({ id }) => id)
  }

  /** Puts a timer into the free `place`, or above or below it. */
  #settle(timer: EntryTimer, place: number): void {
    const heap = this.#heap
    let free = place
    const take = (from: number): void => {
      heap[free] = heap[from]
      heap[free].place = free
      free = from
    }
    while (free > 0 && heap[(free - 1) >> 1].dueMs > timer.dueMs) take((free - 1) >> 1)
    for (let child = 2 * free + 1; child < heap.length; child = 2 * free + 1) {
      if (child + 1 < heap.length && heap[child + 1].dueMs < heap[child].dueMs) child++
      if (heap[child].dueMs >= timer.dueMs) break
      take(child)
    }
    heap[free] = timer
    timer.place = free
  }
}
