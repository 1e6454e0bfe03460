import { aborted, type Deferred, deferred, onAbort } from '../../async.js'
import { Fifo } from '../../runtime/fifo.js'
import { unpackAsMessage, unpackInPlace } from '../../services/msgpack/index.js'
import { type Publication, SubscriptionBacklog } from './backlog.js'
import type { Overflow, Subscription, TopicMessage } from './types.js'

type Result = IteratorResult<TopicMessage, undefined>

const DONE: Result = Object.freeze({ done: true, value: undefined })

/** The bus, as a subscription sees it. */
export interface Feed {
  /**
   * Called when a full subscription has been read from.
   * @param hasRoom  whether it is no longer full
   */
  progressed(subscription: TopicSubscription, hasRoom: boolean): void
  closed(subscription: TopicSubscription): void
  malformed(): void
}

/**
 * Yields, in this order: the messages from before the member last rejoined, the retained values, and the messages
 * since. The retained values share their memory with the state, so they do not count towards `highWaterMark`.
 */
export class TopicSubscription implements Subscription {
  readonly pattern: string
  dropped = 0
  readonly #overflow: Overflow
  readonly #highWaterMark: number
  readonly #feed: Feed
  readonly #detach: () => void
  #earlier: SubscriptionBacklog
  /** Undefined until the retained values have arrived. */
  #retained: Fifo<Publication> | undefined
  #backlog: SubscriptionBacklog
  /** The pending calls of `next`. */
  readonly #readers = new Fifo<Deferred<Result>>()
  /** How often the reader has run out of messages. */
  #catchUps = 0
  /** The value of `#catchUps` when the reader last left a full backlog unread for a whole turn. */
  #laggedAt = 0
  #isFull = false
  #isEnded = false
  /** The error with which the next call of `next` rejects. */
  #error: unknown

  constructor(pattern: string, overflow: Overflow, highWaterMark: number, signal: AbortSignal | undefined, feed: Feed) {
    this.pattern = pattern
    this.#overflow = overflow
    this.#highWaterMark = highWaterMark
    this.#feed = feed
    this.#earlier = this.#newBacklog()
    this.#backlog = this.#newBacklog()
    this.#detach = onAbort(signal, () => this.fail(aborted(signal!)))
  }

  get slowsPublishers(): boolean {
    return this.#overflow === 'wait'
  }

  next(): Promise<Result> {
    const result = this.#readers.size === 0 ? this.#take() : undefined
    if (result === undefined) {
      const reader = deferred<Result>()
      this.#readers.push(reader)
      this.#catchUps++
      this.#reportProgress()
      return reader.promise
    }
    this.#reportProgress()
    if (result !== DONE || this.#error === undefined) return Promise.resolve(result)
    const error = this.#error
    this.#error = undefined
    return Promise.reject(error)
  }

  async return(): Promise<Result> {
    this.close()
    return DONE
  }

  close(): void {
    this.#earlier = this.#newBacklog()
    this.#retained = undefined
    this.#backlog = this.#newBacklog()
    this.end()
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /**
   * Returns true if the bus should wait until `progressed` reports room. A subscription that drops messages asks for
   * that only while its reader keeps up, because the messages of a turn arrive all at once, before any reader can run.
   */
  push(publication: Publication): boolean {
    this.dropped += this.#backlog.push(publication)
    if (this.#readers.size > 0) this.#serve()
    if (this.#isFull || this.#size < this.#highWaterMark) return false
    this.#isFull = this.slowsPublishers || this.#catchUps > this.#laggedAt
    return this.#isFull
  }

  /**
   * Returns a function to call in the next turn. If the reader has not caught up by then, the bus stops waiting for it.
   */
  watchLag(): () => void {
    const catchUps = this.#catchUps
    return () => {
      if (!this.#isFull || catchUps !== this.#catchUps) return
      this.#laggedAt = catchUps
      this.#isFull = false
      this.#feed.progressed(this, true)
    }
  }

  /**
   * Holds back later messages until `retain` is called. Its values replace any retained values that are still unread.
   */
  awaitRetained(): void {
    while (this.#backlog.size > 0) this.dropped += this.#earlier.push(this.#backlog.shift()!)
    this.#retained = undefined
    this.#serve()
  }

  retain(values: Iterable<Publication>): void {
    this.#retained = new Fifo()
    for (const value of values) this.#retained.push(value)
    this.#serve()
    this.#reportProgress()
  }

  /** Stops accepting messages. Unread ones can still be read. */
  end(): void {
    this.#retained ??= new Fifo()
    if (this.#isEnded) return
    this.#isEnded = true
    this.#isFull = false
    this.#detach()
    this.#serve()
    this.#feed.closed(this)
  }

  fail(error: unknown): void {
    if (this.#isEnded) return
    const reader = this.#readers.shift()
    if (reader === undefined) this.#error = error
    else reader.reject(error)
    this.close()
  }

  get #size(): number {
    return this.#earlier.size + this.#backlog.size
  }

  #newBacklog(): SubscriptionBacklog {
    return new SubscriptionBacklog(this.#overflow, this.#highWaterMark)
  }

  #serve(): void {
    while (this.#readers.size > 0) {
      const result = this.#take()
      if (result === undefined) return
      this.#readers.shift()!.resolve(result)
    }
  }

  /** Returns undefined if the reader has to wait. */
  #take(): Result | undefined {
    for (;;) {
      const earlier = this.#earlier.shift()
      const retained = earlier === undefined ? this.#retained?.shift() : undefined
      const next = earlier ?? retained ?? (this.#retained && this.#backlog.shift())
      if (next === undefined) return this.#isEnded ? DONE : undefined
      try {
        const data = next.isExclusive ? unpackInPlace(next.value) : unpackAsMessage(next.value)
        return { done: false, value: { topic: next.topic, data, from: next.from, retained: next === retained } }
      } catch {
        this.#feed.malformed()
      }
    }
  }

  #reportProgress(): void {
    if (!this.#isFull) return
    // A subscription that drops messages has room only once its reader has caught up, which `watchLag` relies on.
    const hasRoom = this.slowsPublishers ? this.#size <= this.#highWaterMark / 2 : this.#readers.size > 0
    this.#isFull = !hasRoom
    this.#feed.progressed(this, hasRoom)
  }
}
