export interface Timer {
  readonly dueMs: number
  /** The timer's position in the heap. */
  heapIndex: number
}

/** A binary heap with the earliest timer on top, from which any timer can be removed. */
export class TimerHeap<Entry extends Timer> {
  readonly #heap: Entry[] = []

  get firstDueMs(): number {
    return this.#heap[0]?.dueMs ?? Number.POSITIVE_INFINITY
  }

  add(timer: Entry): void {
    this.#settle(timer, this.#heap.length)
  }

  delete(timer: Entry): void {
    const last = this.#heap.pop()!
    if (last !== timer) this.#settle(last, timer.heapIndex)
  }

  clear(): void {
    this.#heap.length = 0
  }

  /** Up to `countMax` timers that have ended and are wanted, in no particular order. */
  expired(nowMs: number, countMax = Number.POSITIVE_INFINITY, isWanted?: (timer: Entry) => boolean): Entry[] {
    const due: Entry[] = []
    const wanted = isWanted === undefined ? due : []
    const visit = (timer: Entry | undefined): void => {
      if (timer === undefined || timer.dueMs > nowMs || wanted.length >= countMax) return
      due.push(timer)
      if (isWanted?.(timer)) wanted.push(timer)
    }
    visit(this.#heap[0])
    for (const { heapIndex } of due) {
      visit(this.#heap[2 * heapIndex + 1])
      visit(this.#heap[2 * heapIndex + 2])
    }
    return wanted
  }

  /** Puts a timer into the free `place`, or above or below it. */
  #settle(timer: Entry, place: number): void {
    const heap = this.#heap
    let free = place
    const take = (from: number): void => {
      heap[free] = heap[from]
      heap[free].heapIndex = free
      free = from
    }
    while (free > 0 && heap[(free - 1) >> 1].dueMs > timer.dueMs) take((free - 1) >> 1)
    for (let child = 2 * free + 1; child < heap.length; child = 2 * free + 1) {
      if (child + 1 < heap.length && heap[child + 1].dueMs < heap[child].dueMs) child++
      if (heap[child].dueMs >= timer.dueMs) break
      take(child)
    }
    heap[free] = timer
    timer.heapIndex = free
  }
}
