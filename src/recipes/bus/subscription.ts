import { inspect } from 'node:util'
import type { Channel } from 'tutti'
import { aborted, onAbort } from '../../base/async.js'
import { bound } from '../../base/async-scope.js'
import { onIteratorTaken, type Reader, traceBody } from '../../base/reader.js'
import { Fifo } from '../../runtime/fifo.js'
import { bytesOf, dataOf, type Publication, SubscriptionBacklog, UNREAD_BYTES_MAX } from './backlog.js'
import { nextMoment } from './moments.js'
import type { Overflow, SubscribeOptions, Subscription, TopicMessage } from './types.js'

type Result = IteratorResult<TopicMessage, undefined>

const DONE: Result = Object.freeze({ done: true, value: undefined })
const HIGH_WATER_MARK = 1_000
/** A reader that has used up the budget of every turn for this long does not keep up. One turn may be bad luck. */
const LAG_MS = 50
/** A reader that has taken nothing from a full subscription for this long is hung, and not merely slow. */
const HUNG_MS = 1_000

/**
 * What a subscription does with new messages. It is 'open' unless it was hung when its member was excluded as slow.
 * From then until its next read, it holds nobody up: it is 'draining' the messages from before the exclusion, is 'shut'
 * at the gap, and is 'skipping' once a later message has come. So the gap is longer for this reader alone.
 */
type Intake = 'open' | 'draining' | 'shut' | 'skipping'

/** What a subscription starts with, and continues with after a gap. */
export interface RetainedStart {
  /** The values that match. Subscriptions share the array. */
  readonly found: readonly Publication[]
  /** Whether the topic has a retained value. */
  has(topic: string): boolean
}

export const NOTHING_RETAINED: RetainedStart = { found: [], has: () => true }

/** The bus, as a subscription sees it. */
export interface SubscriptionHost {
  internals(): Pick<Channel['group']['internals'], 'backlogs' | 'budget' | 'clock' | 'nextTurn' | 'warn'>
  /** The channel's queue, in which the messages of all topics wait while any subscription is full. */
  queue(): Pick<Channel['events'], 'hasUnreadMessages' | 'unreadMessages'>
  /**
   * Called when a full subscription has been read from, or no longer holds the bus up.
   * @param hasRoom  whether it is no longer full
   */
  onProgress(subscription: TopicSubscription, hasRoom: boolean): void
  /** `hasRoom` may have become true. */
  onRoom(subscription: TopicSubscription): void
  /** The subscription has skipped messages, and takes them again. */
  onResumed(subscription: TopicSubscription, hasSkippedPlain: boolean): void
  onClosed(subscription: TopicSubscription): void
  onMalformed(): void
}

/**
 * Yields, in this order: the messages from before the member last rejoined, the retained values, and the messages
 * since. The retained values share their memory with the state, so they do not count towards `highWaterMark`.
 */
export class TopicSubscription implements Subscription, Reader {
  readonly kind = 'subscription'
  readonly pattern: string
  readonly isCallback: boolean
  dropped = 0
  /** The moment at which the reader last got a message, or 0. */
  tookAt = 0
  tookLastAtMs = 0
  readonly #overflow: Overflow
  readonly #highWaterMark: number
  readonly #bytesMax: number | undefined
  readonly #missed: (() => void) | undefined
  readonly #feed: SubscriptionHost
  readonly #detach: () => void
  #earlier: SubscriptionBacklog
  /** Whether `#missed` is due after the earlier messages. */
  #hasGap = false
  /** Undefined until the retained values have arrived. */
  #retained: RetainedStart | undefined
  #retainedRead = 0
  #backlog: SubscriptionBacklog
  /** The pending calls of `next`. */
  readonly #readers = new Fifo<PromiseWithResolvers<Result>>()
  /** How often the reader has run out of messages. */
  #catchUps = 0
  /** The value of `#catchUps` when the reader last left a full backlog unread for a whole turn. */
  #laggedAt = 0
  /** Whether the reader waits for the budget of a later turn. */
  #isResting = false
  #rests = 0
  /** Since when the reader has had to rest in every turn. */
  #restsSinceMs: number | undefined
  /** The bounds in place of `highWaterMark`, from a call of `readAhead` until the reader has caught up. */
  #ahead: { load: number; bytesLeft: number } | undefined
  /** The moments of `subscribe`, until a message has come, and of the last call of `next` that had to wait. */
  #beganAt = nextMoment()
  #askedAt = 0
  #isIterated = false
  #isFull = false
  #subject: string | undefined
  /** When it became full or was last read, whichever is later. */
  #stuckSinceMs = 0
  #intake: Intake = 'open'
  #hasSkippedPlain = false
  #isEnded = false
  /** The error with which the next call of `next` rejects. */
  #error: unknown

  constructor(pattern: string, options: SubscribeOptions, feed: SubscriptionHost) {
    const { overflow = 'wait', highWaterMark = HIGH_WATER_MARK, missed, signal } = options
    this.pattern = pattern
    this.isCallback = 'callback' in options && options.callback !== undefined
    this.#overflow = overflow
    this.#highWaterMark = highWaterMark
    this.#bytesMax = options.highWaterMark === undefined ? UNREAD_BYTES_MAX : undefined
    this.#missed = missed && bound(missed)
    this.#feed = feed
    this.#earlier = this.#newBacklog()
    this.#backlog = this.#newBacklog()
    this.#detach = onAbort(signal, () => this.fail(aborted(signal!)))
  }

  get slowsPublishers(): boolean {
    return this.#overflow === 'wait'
  }

  /** Whether its options ask for every message. */
  get isStrict(): boolean {
    return this.slowsPublishers && this.#missed === undefined
  }

  /** Whether it is ready for a call of `add`. */
  get hasRoom(): boolean {
    return this.#intake === 'open' && !this.#isFull && this.#load() <= this.#highWaterMark / 2
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** Whether the reader has got a message, and has not asked for the next one. */
  get isLoopBusy(): boolean {
    return this.tookAt > 0 && !this.isAwaited
  }

  get isAwaited(): boolean {
    return this.#readers.size > 0
  }

  get subject(): string {
    // Each call of `stats()` asks every subscription that is behind.
    this.#subject ??= `the subscription ${inspect(this.pattern)}`
    return this.#subject
  }

  /** False for a reader that has chosen to lose messages, and for single calls of `next`, which no other may follow. */
  get isBehind(): boolean {
    if (!this.slowsPublishers || !this.#isIterated || this.#isEnded) return false
    return this.isLoopBusy || (this.isAwaited && (this.#hasUnread() || this.#feed.queue().hasUnreadMessages))
  }

  /** Includes the messages in the channel's queue, although they may have other topics. */
  get unread(): number {
    return this.#buffered() + this.#feed.queue().unreadMessages
  }

  get backlog(): number {
    if (this.#isEnded) return 0
    return this.#isFull ? this.unread : this.#buffered()
  }

  /** False for single calls of `next`, which no other may follow. */
  get isBusy(): boolean {
    return this.#isIterated && this.isLoopBusy
  }

  get progress(): number {
    return this.tookAt
  }

  /** Whether the reader's wait looks like one for a reply that began after that moment. Any loop waits all the time. */
  awaitsReplySince(moment: number): boolean {
    return (this.#isIterated ? this.#beganAt : this.#askedAt) > moment
  }

  next(): Promise<Result> {
    const next = this.#next()
    return this.#backlog.size > 0 || this.#hasUnread() ? next : traceBody(this, next)
  }

  #next(): Promise<Result> {
    if (this.#intake !== 'open') this.#reopen()
    // A loop that always finds a message would never let the event loop run.
    if (!this.#isResting && !this.#isEnded && this.#hasUnread()) {
      const { budget } = this.#feed.internals()
      if (budget.spend()) void this.#rest()
      this.#stuckSinceMs = budget.steppedAtMs
    }
    const result = this.#readers.size === 0 && !this.#isResting ? this.#take() : undefined
    if (result === undefined) {
      const reader = Promise.withResolvers<Result>()
      this.#readers.push(reader)
      this.#askedAt = nextMoment()
      if (!this.#isResting) this.#onCaughtUp()
      return reader.promise
    }
    this.#reportProgress()
    if (result !== DONE || this.#error === undefined) return Promise.resolve(result)
    return Promise.reject(this.#takeError())
  }

  #takeError(): unknown {
    const error = this.#error
    this.#error = undefined
    return error
  }

  async return(): Promise<Result> {
    this.close()
    return DONE
  }

  close(): void {
    this.#earlier = this.#newBacklog()
    this.#hasGap = false
    this.#retained = undefined
    this.#backlog = this.#newBacklog()
    this.end()
  }

  [Symbol.asyncIterator](): this {
    this.#isIterated = true
    onIteratorTaken(this, () => Math.max(this.tookAt, this.#askedAt))
    return this
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /**
   * Returns true if the bus should wait until `onProgress` reports room. A subscription that drops messages asks for
   * that only while its reader keeps up, because the messages of a turn arrive all at once, before any reader can run.
   */
  push(publication: Publication): boolean {
    if (this.#intake !== 'open' && this.#intake !== 'draining') return this.#skip(publication)
    const ahead = this.#ahead
    this.add(publication)
    if (this.#isFull || this.#load() < this.#highWaterMark || this.#intake === 'draining') return false
    if (ahead !== undefined && this.#load() < ahead.load && ahead.bytesLeft > 0) return false
    this.#isFull = this.slowsPublishers || this.#catchUps > this.#laggedAt
    if (this.#isFull) this.#stuckSinceMs = this.#feed.internals().clock.now()
    return this.#isFull
  }

  /** Like `push`, but it never holds the bus up. */
  add(publication: Publication): void {
    const hadUnread = this.#backlog.size > 0 || this.#hasUnread()
    this.dropped += this.#backlog.push(publication)
    this.#beganAt = 0
    if (this.#ahead !== undefined) this.#ahead.bytesLeft -= bytesOf(publication)
    if (this.#readers.size > 0) this.#serve()
    if (!hadUnread && this.#backlog.size > 0) this.#onBehind()
  }

  /** A reader that merely lags loses nothing but the messages that are published while its member is out. */
  onExcludedAsSlow(): void {
    if (!this.#isFull || !this.slowsPublishers || this.isAwaited) return
    if (this.#feed.internals().clock.now() - this.#stuckSinceMs < HUNG_MS) return
    this.#intake = 'draining'
    this.#isFull = false
    this.#feed.onProgress(this, true)
  }

  /** Makes the bus stop waiting for the reader, unless that catches up in the first turn in which it may run. */
  async watchLag(): Promise<void> {
    const catchUps = this.#catchUps
    do {
      await this.#feed.internals().nextTurn()
      if (!this.#isFull || catchUps !== this.#catchUps) return
    } while (this.#restsSinceMs !== undefined && !this.#isOverloaded)
    this.#onLag()
  }

  /** Makes room for as many messages again. Returns false if those beyond `highWaterMark` have reached `bytesMax`. */
  readAhead(bytesMax: number): boolean {
    const bytesLeft = this.#ahead?.bytesLeft ?? bytesMax
    if (bytesLeft <= 0) return false
    this.#ahead = { load: 2 * this.#load(), bytesLeft }
    this.#isFull = false
    this.#feed.onProgress(this, true)
    return true
  }

  /**
   * Holds back later messages until `retain` is called. Its values replace any retained values that are still unread.
   */
  awaitRetained(): void {
    if (this.#intake === 'draining') this.#intake = 'shut'
    if (this.#earlier.size === 0) [this.#earlier, this.#backlog] = [this.#backlog, this.#earlier]
    while (this.#backlog.size > 0) this.dropped += this.#earlier.push(this.#backlog.shift()!)
    this.#hasGap = this.#missed !== undefined
    this.#retained = undefined
    this.#serve()
  }

  retain(start: RetainedStart): void {
    const hadUnread = this.#hasUnread()
    this.#retained = start
    this.#retainedRead = 0
    this.#serve()
    if (!hadUnread && this.#hasUnread()) this.#onBehind()
    this.#reportProgress()
  }

  /** Stops accepting messages. Unread ones can still be read. */
  end(): void {
    this.#retained ??= NOTHING_RETAINED
    if (this.#isEnded) return
    this.#isEnded = true
    this.#isFull = this.#isResting = false
    this.#detach()
    this.#serve()
    this.#feed.onClosed(this)
  }

  /** Like `end`, but the loop throws after the unread messages. */
  endWith(error: unknown): void {
    if (this.#isEnded) return
    this.#error = error
    this.end()
  }

  fail(error: unknown): void {
    if (!this.#isEnded) this.#throw(error)
  }

  #throw(error: unknown): void {
    const reader = this.#readers.shift()
    if (reader === undefined) this.#error = error
    else reader.reject(error)
    this.close()
  }

  #skip({ isRetain }: Publication): false {
    this.dropped++
    this.#hasSkippedPlain ||= !isRetain
    if (this.#intake === 'skipping') return false
    this.#intake = 'skipping'
    const problem = `${this.subject} is full and is not being read, so it skips messages until its next read`
    this.#feed.internals().warn('TUTTI_MESSAGES_DROPPED', `${problem}. Find out what its reader awaits, or close it`)
    return false
  }

  #reopen(): void {
    const hasSkipped = this.#intake === 'skipping'
    const hasSkippedPlain = this.#hasSkippedPlain
    this.#intake = 'open'
    this.#hasSkippedPlain = false
    if (hasSkipped && !this.#isEnded) this.#feed.onResumed(this, hasSkippedPlain)
  }

  #buffered(): number {
    const retained = Math.max(0, (this.#retained?.found.length ?? 0) - this.#retainedRead)
    return this.#earlier.size + retained + this.#backlog.size
  }

  /** Not a getter: a private one calls into V8's runtime. */
  #load(): number {
    return this.#earlier.load + this.#backlog.load
  }

  #hasUnread(): boolean {
    return this.#load() > 0 || this.#retainedRead < (this.#retained?.found.length ?? 0)
  }

  get #isOverloaded(): boolean {
    return this.#feed.internals().clock.now() - this.#restsSinceMs! >= LAG_MS
  }

  async #rest(): Promise<void> {
    const { budget, clock, nextTurn } = this.#feed.internals()
    this.#isResting = true
    this.#restsSinceMs ??= clock.now()
    await budget.renewed()
    if (!this.slowsPublishers && this.#isOverloaded) this.#onLag()
    this.#isResting = false
    this.#serve()
    if (this.isAwaited) this.#onCaughtUp()
    else this.#reportProgress()
    const rests = ++this.#rests
    await nextTurn()
    if (!this.#isResting && rests === this.#rests) this.#restsSinceMs = undefined
  }

  /** A reader that drops messages may always have unread ones, although none of them is old. */
  #onBehind(): void {
    if (this.slowsPublishers) this.#feed.internals().backlogs.onBehind(this)
  }

  #onCaughtUp(): void {
    this.#catchUps++
    this.#reportProgress()
  }

  #onLag(): void {
    this.#laggedAt = this.#catchUps
    this.#isFull = false
    this.#feed.onProgress(this, true)
  }

  #newBacklog(): SubscriptionBacklog {
    return new SubscriptionBacklog(this.#overflow, this.#highWaterMark, this.#bytesMax)
  }

  #serve(): void {
    while (this.#readers.size > 0 && !this.#isResting) {
      const result = this.#take()
      if (result === undefined) return
      // `missed` may have ended the subscription.
      const reader = this.#readers.shift()
      if (reader === undefined) return
      if (result === DONE && this.#error !== undefined) reader.reject(this.#takeError())
      else reader.resolve(result)
    }
  }

  /** Returns undefined if the reader has to wait. */
  #take(): Result | undefined {
    for (;;) {
      if (this.#earlier.size > 0 && this.#missed === undefined && this.#earlier.first!.isRetain) {
        // The bus's event 'missed' has overtaken this message, and nothing would follow it if its topic is gone.
        if (this.#retained === undefined) return undefined
        if (!this.#retained.has(this.#earlier.first!.topic)) {
          this.#shift(this.#earlier)
          this.dropped++
          continue
        }
      }
      const earlier = this.#shift(this.#earlier)
      const retained = earlier === undefined ? this.#shiftRetained() : undefined
      const next = earlier ?? retained ?? (this.#retained && this.#shift(this.#backlog))
      if (next === undefined) return this.#isEnded ? DONE : undefined
      this.tookAt = nextMoment()
      if (!this.#hasUnread()) this.tookLastAtMs = this.#feed.internals().clock.now()
      try {
        const data = dataOf(next, next.isExclusive)
        return { done: false, value: { topic: next.topic, data, from: next.from, retained: next === retained } }
      } catch {
        this.#feed.onMalformed()
      }
    }
  }

  #shift(backlog: SubscriptionBacklog): Publication | undefined {
    const publication = backlog.shift()
    if (this.#ahead === undefined || publication === undefined) return publication
    this.#ahead.bytesLeft += bytesOf(publication)
    if (this.#load() <= this.#highWaterMark / 2) this.#ahead = undefined
    return publication
  }

  #shiftRetained(): Publication | undefined {
    if (this.#hasGap && this.#retained !== undefined) this.#reportGap()
    const retained = this.#retained
    if (retained === undefined || retained === NOTHING_RETAINED) return undefined
    if (this.#retainedRead < retained.found.length) return retained.found[this.#retainedRead++]
    this.#retained = NOTHING_RETAINED
    return undefined
  }

  #reportGap(): void {
    this.#hasGap = false
    try {
      this.#missed!()
    } catch (error) {
      this.#throw(error)
    }
  }

  #reportProgress(): void {
    this.#feed.onRoom(this)
    if (!this.#isFull) return
    // A subscription that drops messages has room only once its reader has caught up, which `watchLag` relies on.
    const hasRoom = this.slowsPublishers ? this.#load() <= this.#highWaterMark / 2 : this.isAwaited && !this.#isResting
    this.#isFull = !hasRoom
    this.#feed.onProgress(this, hasRoom)
  }
}
