import type { GroupEvent } from '../../base/delivery.js'
import { onIteratorTaken, type Reader, traceBody } from '../../base/reader.js'
import type { EventBuffer } from './buffer.js'

/** The event queue, as its loop sees it. */
export interface LoopedQueue {
  /** Makes the loop the queue's reader. @throws TuttiError if another one is */
  attach(loop: QueueLoop): void
  /** The rest of the events is for other readers. */
  detach(): void
  /** The next event, or null if none is ready. */
  take(): GroupEvent | null
  /** Whether the loop should end instead of waiting for another event. */
  hasEnded(): boolean
  /** See `EventQueue.taken`. */
  taken(): number
  now(): number
}

type Step = Promise<IteratorResult<GroupEvent>>

/**
 * One `for await` loop over a group or a channel. It begins with the first call of `next`. `return` ends it at once,
 * even if it waits, and loses no event. A generator would wait for the next event first.
 */
export class QueueLoop implements Reader {
  readonly kind = 'loop'
  readonly isCallback = false
  readonly subject: string
  tookLastAtMs = 0
  readonly #queue: LoopedQueue
  readonly #buffer: EventBuffer
  #phase: 'new' | 'open' | 'over' = 'new'
  /** Set while the loop waits for an event. */
  #wake: (() => void) | null = null
  /** The loop has taken a message, and has not asked for the next event. */
  #hasMessage = false
  /** Settles after the last call of `next` that is still pending. */
  #lastStep: Promise<unknown> | null = null

  constructor(subject: string, queue: LoopedQueue, buffer: EventBuffer) {
    this.subject = subject
    this.#queue = queue
    this.#buffer = buffer
  }

  get isBehind(): boolean {
    // A replay can take any time, and its messages stay in the log.
    if (this.#phase !== 'open' || this.#buffer.hasSource) return false
    return this.#hasMessage || this.#buffer.hasMessages
  }

  get unread(): number {
    return this.#buffer.messageCount
  }

  get backlog(): number {
    return this.#phase === 'open' ? this.unread : 0
  }

  get isBusy(): boolean {
    return this.#phase === 'open' && this.#wake === null
  }

  get progress(): number {
    return this.#queue.taken()
  }

  /** What the application gets. */
  iterator(): AsyncIterableIterator<GroupEvent> {
    onIteratorTaken(this, () => this.#phase)
    const iterator: AsyncIterableIterator<GroupEvent> = {
      next: () => this.#next(),
      return: async () => {
        this.#end()
        return { done: true, value: undefined }
      },
      [Symbol.asyncIterator]: () => iterator,
    }
    return iterator
  }

  /** There may be another event, or the queue has ended. */
  wake(): void {
    this.#wake?.()
    this.#wake = null
  }

  /** Calls are answered in sequence. The first one takes effect at once, so that listeners receive nothing more. */
  #next(): Step {
    // An event that has come already costs one resolved promise.
    const event = this.#phase === 'open' && this.#lastStep === null ? this.#take() : null
    if (event === null) return this.#nextLater()
    const step: Step = Promise.resolve({ done: false, value: event })
    return this.#buffer.isExhausted ? traceBody(this, step) : step
  }

  #nextLater(): Step {
    const step = this.#lastStep === null ? this.#awaitEvent() : this.#lastStep.then(() => this.#awaitEvent())
    const forget = (): void => {
      if (this.#lastStep === settled) this.#lastStep = null
    }
    const settled = step.then(forget, forget)
    this.#lastStep = settled
    return traceBody(this, step)
  }

  async #awaitEvent(): Step {
    if (this.#phase === 'new') {
      this.#queue.attach(this)
      this.#phase = 'open'
    }
    while (this.#phase === 'open') {
      const event = this.#take()
      if (event !== null) return { done: false, value: event }
      if (this.#queue.hasEnded()) {
        // The loop does not wait for the rest of a replay. Listeners must not get the events after that gap.
        this.#buffer.drop()
        this.#end()
      } else {
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
      }
    }
    return { done: true, value: undefined }
  }

  #take(): GroupEvent | null {
    const event = this.#queue.take()
    const left = event === null ? undefined : this.#buffer.leftOfFirst
    this.#hasMessage = left !== undefined
    if (left === 0) this.tookLastAtMs = this.#queue.now()
    return event
  }

  #end(): void {
    const wasOpen = this.#phase === 'open'
    this.#phase = 'over'
    this.wake()
    if (wasOpen) this.#queue.detach()
  }
}
