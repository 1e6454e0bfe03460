/** A future event in the simulation. */
export abstract class SimEvent {
  /** Set when the event is entered. */
  atMs = 0
  ordinal = 0

  abstract fire(): void
}

/**
 * The future events, in a binary heap ordered by time. Simultaneous events happen in the order in which they were
 * entered.
 */
export class EventHeap {
  readonly #heap: SimEvent[] = []
  #entered = 0

  /** Infinity when nothing is planned. */
  get nextAtMs(): number {
    return this.#heap.length === 0 ? Infinity : this.#heap[0].atMs
  }

  /** The event must not be in the heap already. */
  enter(atMs: number, event: SimEvent): void {
    const heap = this.#heap
    event.atMs = atMs
    event.ordinal = this.#entered++
    let i = heap.length
    heap.push(event)
    while (i > 0) {
      const parent = (i - 1) >> 1
      if (!before(event, heap[parent])) break
      heap[i] = heap[parent]
      i = parent
    }
    heap[i] = event
  }

  /** Removes and returns the earliest event. The heap must not be empty. */
  take(): SimEvent {
    const heap = this.#heap
    const first = heap[0]
    const last = heap.pop() as SimEvent
    if (heap.length > 0) {
      let i = 0
      for (;;) {
        let child = 2 * i + 1
        if (child >= heap.length) break
        if (child + 1 < heap.length && before(heap[child + 1], heap[child])) child++
        if (!before(heap[child], last)) break
        heap[i] = heap[child]
        i = child
      }
      heap[i] = last
    }
    return first
  }
}

const before = (a: SimEvent, b: SimEvent): boolean => a.atMs < b.atMs || (a.atMs === b.atMs && a.ordinal < b.ordinal)
