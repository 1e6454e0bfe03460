import { EventHeap, SimEvent } from './event-heap.js'

const RESTS_A_YIELD = 256

/**
 * Simulated time, and the loop that advances it.
 *
 * Time advances only while a caller waits for it, and no real clock is read. The application's code runs in promises,
 * outside the heap. So after each turn of a simulated process the loop waits until all promise callbacks have run,
 * and the heap is complete again. Application code that waits for real time or real I/O breaks this, and equal seeds
 * then no longer give equal runs.
 */
export class SimWorld {
  #nowMs = 0
  readonly #heap = new EventHeap()
  #waits: Wait[] = []
  #looping = false
  #turnTaken = false
  #rests = 0
  #failure: unknown
  readonly #urgent: () => boolean

  /** @param urgent  whether a process has deferred callbacks, which run even while no caller waits */
  constructor(urgent: () => boolean) {
    this.#urgent = urgent
  }

  get nowMs(): number {
    return this.#nowMs
  }

  /** Enters an event. A time in the past means now. */
  at(atMs: number, event: SimEvent): void {
    this.#heap.enter(Math.max(atMs, this.#nowMs), event)
  }

  /** Must be called when application code may have run: the loop then waits for its promises before it continues. */
  onTurnTaken(): void {
    this.#turnTaken = true
  }

  /** Advances time until `done()` returns true or the limit is reached. Resolves to the result of `done()`. */
  wait(done: () => boolean, limitMs: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#waits.push({ done, untilMs: this.#nowMs + limitMs, resolve, reject, isOver: false })
      this.wake()
    })
  }

  /** The waits that have begun never end. */
  dropWaits(): void {
    this.#waits = []
  }

  wake(): void {
    if (this.#looping) return
    this.#looping = true
    this.#rest()
  }

  // Node runs the callbacks of `nextTick` only after all promise callbacks. A tick can resolve promises again, so there
  // are two. `setImmediate` sometimes yields to Node's own loop, so that a long run still handles signals. The code
  // uses callbacks, because `await` would take a sixth of the time of a simulation.
  #rest(): void {
    if (++this.#rests % RESTS_A_YIELD === 0) setImmediate(this.#firstTick)
    else this.#firstTick()
  }

  readonly #firstTick = (): void => process.nextTick(this.#settle)
  readonly #settle = (): void => void SETTLED.then(this.#secondTick)
  readonly #secondTick = (): void => process.nextTick(this.#settleAgain)
  readonly #settleAgain = (): void => void SETTLED.then(this.#pass)

  /** Advances time, now that the application has no pending promise callbacks. */
  readonly #pass = (): void => {
    if (this.#failure !== undefined) return this.#fail()
    // A released caller may wait again or act at once, and must run before time advances.
    if (!this.#release()) {
      if (this.#waits.length === 0 && !this.#urgent()) {
        this.#looping = false
        return
      }
      this.step()
    }
    this.#rest()
  }

  /** Runs due events up to the next turn of a process, or to the earliest time that a caller waits for. */
  step(): void {
    let untilMs = Infinity
    for (const wait of this.#waits) untilMs = Math.min(untilMs, wait.untilMs)
    this.#turnTaken = false
    while (!this.#turnTaken) {
      const nextMs = this.#heap.nextAtMs
      if (nextMs > untilMs) {
        this.#nowMs = untilMs
        return
      }
      // No event is left, and all callers wait for conditions, which can no longer become true.
      if (nextMs === Infinity) {
        this.#failure = new Error('the simulation has nothing left to do, and the awaited condition is not met')
        return
      }
      this.#nowMs = nextMs
      try {
        this.#heap.take().fire()
      } catch (error) {
        this.#failure = error
        return
      }
    }
  }

  #release(): boolean {
    let isAnyOver = false
    for (const wait of this.#waits) isAnyOver = this.#pollWait(wait) || isAnyOver
    if (isAnyOver) this.#waits = this.#waits.filter(wait => !wait.isOver)
    return isAnyOver
  }

  /** Returns whether the wait has ended: its condition is true or throws, or its time is over. */
  #pollWait(wait: Wait): boolean {
    try {
      const done = wait.done()
      wait.isOver = done || wait.untilMs <= this.#nowMs
      if (wait.isOver) wait.resolve(done)
    } catch (error) {
      wait.isOver = true
      wait.reject(error)
    }
    return wait.isOver
  }

  // An error in an event ends the run: all waits reject with it, including later ones.
  #fail(): void {
    this.#looping = false
    for (const wait of this.#waits) wait.reject(this.#failure)
    this.#waits = []
  }
}

/** An event that calls a function. */
export class CallbackEvent extends SimEvent {
  readonly #act: () => void

  constructor(act: () => void) {
    super()
    this.#act = act
  }

  fire(): void {
    this.#act()
  }
}

interface Wait {
  readonly done: () => boolean
  readonly untilMs: number
  readonly resolve: (done: boolean) => void
  readonly reject: (error: unknown) => void
  isOver: boolean
}

const SETTLED = Promise.resolve()
