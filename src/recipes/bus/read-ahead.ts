// A full subscription pauses its bus. If its loop has published a request and awaits the reply on the same bus, that is
// a deadlock. On a channel, `ReadAhead` knows each pending call and whom it awaits. Here a request is just a message,
// and the wait for its reply is just a read. So this file infers both from the order of the application's calls.
import { type Channel, TuttiError } from 'tutti'
import { READER_STUCK_MS, STALL_MS } from '../../base/reader.js'
import { nextMoment } from './moments.js'
import type { TopicSubscription } from './subscription.js'

/** The time that a loop spends on one message while its subscription is full. */
interface Stall {
  readonly tookAt: number
  ms: number
  /** The part of `ms` in which the subscription could hold no more. */
  boundMs: number
  /** Ends the report to `waiting`. */
  reported?: PromiseWithResolvers<void>
}

/** The readers of a bus at one member. */
export interface BusReaders {
  /** The subscriptions that pause the bus. */
  readonly full: ReadonlySet<TopicSubscription>
  subscriptions(): readonly TopicSubscription[]
  hasCallbacks(): boolean
  /** Whether messages wait behind the full subscriptions. */
  hasUnread(): boolean
}

/** Lets the subscription of a loop that seems to await a reply read ahead, and fails the wait at the bound. */
export class SubscriptionReadAhead {
  readonly #channel: Channel
  readonly #readers: BusReaders
  readonly #stalls = new Map<TopicSubscription, Stall>()
  #publishedAt = 0

  constructor(channel: Channel, readers: BusReaders) {
    this.#channel = channel
    this.#readers = readers
  }

  onPublished(): void {
    this.#publishedAt = nextMoment()
  }

  /** A subscription has become full. */
  watch(): void {
    this.#channel.group.internals.schedule(STALL_MS, this.#poll)
  }

  readonly #poll = (): void => {
    const { full } = this.#readers
    for (const [loop, { tookAt, reported }] of this.#stalls) {
      if (loop.tookAt === tookAt && !loop.isEnded) continue
      reported?.resolve()
      this.#stalls.delete(loop)
    }
    for (const loop of [...full]) {
      const stall = this.#stalls.get(loop)
      if (stall !== undefined) this.#onStall(loop, stall)
      else if (loop.isLoopBusy) this.#stalls.set(loop, { tookAt: loop.tookAt, ms: 0, boundMs: 0 })
    }
    if (full.size + this.#stalls.size > 0) this.watch()
  }

  #onStall(loop: TopicSubscription, stall: Stall): void {
    const { group } = this.#channel
    stall.ms += STALL_MS
    if (!this.#readers.hasUnread()) return
    const hasPublished = this.#publishedAt > loop.tookAt
    const waiting = this.#readers.subscriptions().filter(each => each !== loop && each.isAwaited)
    const replies = waiting.filter(each => each.awaitsReplySince(loop.tookAt))
    const isLikely = hasPublished && replies.length > 0
    // A callback or another loop may pass the reply on, and the request may have taken another way.
    const isPossible = hasPublished ? waiting.length > 0 || this.#readers.hasCallbacks() : replies.length > 0
    if (!isLikely && !(isPossible && stall.ms >= READER_STUCK_MS)) return
    if (loop.readAhead(group.internals.readAheadBytesMax)) return
    stall.boundMs += STALL_MS
    const problem =
      `the subscription to ${loop.pattern} is full, and blocks all messages of its bus, including the reply. ` +
      'Do not await a reply in its loop, or raise its highWaterMark'
    if (stall.reported === undefined) {
      stall.reported = Promise.withResolvers()
      void group.internals.watchTask(stall.reported.promise, problem)
    }
    if (!isLikely || stall.boundMs < READER_STUCK_MS) return
    for (const reply of replies) reply.fail(new TuttiError('ERR_TUTTI_UNREAD', problem))
  }
}
