import { inspect } from 'node:util'
import type { MemberContext } from '../../runtime/context.js'
import { REPORT_AFTER_MS } from '../../runtime/wait-monitor.js'
import type { IncomingRequest } from './incoming.js'
import { type Linked, LinkedList } from './linked-list.js'
import type { RequestTally } from './tally.js'
import { WasteCounter } from './waste-counter.js'

const POLL_MS = 500
/** This many handlers may run in vain, besides those that run at once, before that is a sign of overload. */
const TOLERATED_WASTE = 2
/** Shares of the callers' patience. Between them, the oldest request is about to be given up, and is passed over. */
const DOOMED_FROM = 0.5
const DOOMED_UNTIL = 2

/** A request that waits for a place. */
export interface QueuedRequest {
  readonly request: IncomingRequest
  readonly topic: string
  /** Runs its handler, which must call `onFinished` with that time. */
  start(queuedAtMs: number): void
}

interface Entry extends QueuedRequest, Linked<Entry> {
  readonly queuedAtMs: number
}

/** Counts the handlers that one responder runs, and holds the requests beyond its `runningMax`. */
export class HandlerPool {
  readonly tally: RequestTally
  running = 0
  readonly #context: MemberContext
  readonly #runningMax: number
  readonly #onProgress: () => void
  readonly #queue = new LinkedList<Entry>()
  readonly #waste = new WasteCounter()
  /** During an overload: the time after which the callers give up. */
  #patienceMs: number | undefined
  /** The application has been told of the current queue. */
  #isReported = false
  /** A handler that answers at once finishes within `#startQueued`, which must not recurse. */
  #isStarting = false

  /** @param onProgress  called when a handler has finished, or a request has left the queue without one */
  constructor(context: MemberContext, tally: RequestTally, runningMax: number, onProgress: () => void) {
    this.#context = context
    this.tally = tally
    this.#runningMax = runningMax
    this.#onProgress = onProgress
  }

  get hasQueue(): boolean {
    return this.#queue.oldest !== undefined
  }

  get queued(): readonly QueuedRequest[] {
    return this.#queue.listWhile()
  }

  /** Takes a place for a handler that the caller of this method starts. Returns false if there is none. */
  enter(): boolean {
    if (this.running >= this.#runningMax || this.hasQueue) return false
    this.running++
    return true
  }

  enqueue(queued: QueuedRequest): void {
    const { clock, driver } = this.#context
    const entry: Entry = { queuedAtMs: clock.now(), older: undefined, newer: undefined, ...queued }
    this.#queue.add(entry)
    this.tally.queued++
    entry.request.defer()
    entry.request.onAbandoned = () => {
      this.#remove(entry)
      this.tally.handled['given-up']++
      // The caller counts the request until it has an answer. That must not be sent in the middle of a view change.
      queueMicrotask(() => entry.request.refuse())
      this.#onProgress()
    }
    driver.schedule(POLL_MS, this.#poll)
  }

  /** @param queuedAtMs  undefined if the request has not waited */
  onFinished({ isGivenUp }: IncomingRequest, queuedAtMs: number | undefined): void {
    this.running--
    if (queuedAtMs === undefined || !isGivenUp) this.#waste.onUseful()
    else if (this.#waste.onWasted(TOLERATED_WASTE + this.#runningMax) && this.hasQueue)
      this.#patienceMs = this.#context.clock.now() - queuedAtMs
    if (this.#isStarting) return
    if (this.hasQueue) this.#startQueued()
    this.#onProgress()
  }

  /** Returns those queued requests to their callers, which send them to another responder. */
  refuse(isRefused: (topic: string) => boolean): void {
    for (const entry of this.#queue.listWhile()) {
      if (!isRefused(entry.topic)) continue
      this.#remove(entry)
      entry.request.refuse()
    }
    this.#onProgress()
  }

  #startQueued(): void {
    this.#isStarting = true
    while (this.hasQueue && this.running < this.#runningMax) {
      const entry = this.#next
      this.#remove(entry)
      this.running++
      entry.start(entry.queuedAtMs)
    }
    this.#isStarting = false
  }

  /**
   * The newest if the oldest is about to be given up. One that has outlasted the others evidently is not. Unlike in a
   * `RequestQueue`, it does not end the overload, because the requests behind it may have shorter timeouts.
   */
  get #next(): Entry {
    const { oldest, newest } = this.#queue
    if (this.#patienceMs === undefined) return oldest!
    const share = (this.#context.clock.now() - oldest!.queuedAtMs) / this.#patienceMs
    return share > DOOMED_FROM && share < DOOMED_UNTIL ? newest! : oldest!
  }

  #remove(entry: Entry): void {
    this.#queue.delete(entry)
    this.tally.queued--
    entry.request.onAbandoned = undefined
    if (this.hasQueue) return
    this.#patienceMs = undefined
    this.#isReported = false
  }

  readonly #poll = (): void => {
    const { clock, driver, reporter, self } = this.#context
    const { oldest } = this.#queue
    if (oldest === undefined || this.#isReported) return
    if (clock.now() - oldest.queuedAtMs < REPORT_AFTER_MS) return driver.schedule(POLL_MS, this.#poll)
    this.#isReported = true
    const remedy =
      `a request to ${inspect(oldest.topic)} waits at this member, because its responder already runs as many ` +
      `handlers as runningMax allows (${this.#runningMax}). Check whether they are slow, or add responders`
    reporter.onWaiting({ call: 'request', reason: 'requests', members: [self.name], remedy })
  }
}
