// A reader that has not accepted gaps gets every message, or an error. At a gap, the bus takes the first of these ways
// that is open:
//
// 1. The reader catches up from the history.
// 2. The others say that the reader's topics had no plain message. It then continues with the retained values.
// 3. The reader gets ERR_TUTTI_GAP.

import { inspect } from 'node:util'
import { type Channel, type Group, type Message, TuttiError } from 'tutti'
import type { GapEvidence, ReaderStart } from '../../services/feed/gap-evidence.js'
import type { MemberGap } from '../../services/feed/gaps.js'
import { EVERYTHING } from '../../services/feed/selector.js'
import type { Feed } from '../../services/feed/service.js'
import type { Publication } from './backlog.js'
import { GapFill, type LaggingReader, type LiveChannel } from './gap-fill.js'
import { matcherOf } from './patterns.js'
import type { Route, Routes } from './routes.js'
import { TopicSubscription } from './subscription.js'
import type { SizedSubscriber } from './types.js'

/** The readers of a `TopicBus`. */
export interface GapReaders {
  readonly routes: Routes
  readonly subscriptions: ReadonlySet<TopicSubscription>
  /** Whether the application listens for 'missed'. */
  acceptsGaps(): boolean
}

/** The `Receiver`, as the repair sees it. */
export interface RepairHost {
  readers(): readonly GapReaders[]
  deliver(route: Route, publication: Publication): void
  isStarting(subscription: TopicSubscription): boolean
  /** They continue with the retained values. */
  restart(subscriptions: readonly TopicSubscription[]): void
  /** Leaves the channel unread until the returned function is called. */
  pause(): () => void
}

type Reader = TopicSubscription | SizedSubscriber

export class GapRepair {
  readonly #channel: Channel
  readonly #host: RepairHost
  readonly #live: LiveChannel
  /** Undefined in a Byzantine group. */
  readonly #feed: Pick<Feed, 'delivered' | 'gaps'> | undefined
  readonly #stopWatching: (() => void) | undefined
  /** The readers that get their messages from the history. */
  readonly #lagging = new Map<Reader, GapFill>()
  /** While there are any: the token up to which the channel has been read. */
  #readToken = 0
  /** The readers that wait for the answers of the other members. The channel stays unread meanwhile. */
  readonly #inDoubt = new Set<Reader>()
  readonly #evidence = new WeakMap<MemberGap, Promise<GapEvidence>>()
  /** The subscriptions whose last gap was filled. They have had every change of the retained values. */
  readonly #filled = new WeakSet<TopicSubscription>()
  /** The token up to which the first retained values of a subscription may reach. */
  readonly #startTokens = new WeakMap<TopicSubscription, number>()
  readonly #starts = new WeakMap<Reader, ReaderStart>()
  /** For the subscribers that are older than the channel. */
  readonly #opening: ReaderStart | undefined

  constructor(channel: Channel, host: RepairHost) {
    this.#channel = channel
    this.#host = host
    this.#live = { channel, readToken: () => this.#readToken, pause: host.pause }
    this.#feed = channel.messaging.crashTolerant?.feed
    this.#stopWatching = this.#feed?.gaps.recent.watch(channel.channelId.tag)
    this.#opening = this.#feed?.gaps.readerStart(channel.events.hasUnreadMessages)
  }

  /** Whether the repair decides how the subscription continues. */
  holds(subscription: TopicSubscription): boolean {
    return this.#lagging.has(subscription) || this.#inDoubt.has(subscription)
  }

  isFilled(subscription: TopicSubscription): boolean {
    return this.#filled.has(subscription)
  }

  /** The channel has reached that view. @param hasMissed  the view follows a separation or a merge */
  onView(view: Channel['view'], hasMissed: boolean): void {
    const gap = this.#feed?.gaps.before(view)
    if (this.#feed === undefined ? !hasMissed : gap === undefined) return
    const readers: Reader[] = []
    for (const { routes, subscriptions, acceptsGaps } of this.#host.readers()) {
      for (const subscription of subscriptions) this.#filled.delete(subscription)
      if (acceptsGaps()) continue
      for (const subscriber of routes.strict.keys()) readers.push(subscriber)
      for (const subscription of subscriptions) if (subscription.isStrict) readers.push(subscription)
    }
    const current = readers.filter(each => !this.#lagging.has(each))
    for (const fill of this.#lagging.values()) fill.gap = undefined
    if (gap?.range === undefined) {
      void this.#settle([...this.#lagging.keys()], undefined)
      return void this.#settle(current, gap)
    }
    this.#readToken = gap.range.until
    // Subscribers share one place, because they get the messages of all their topics in one order.
    const subscribers = current.filter(each => typeof each === 'function')
    if (subscribers.length > 0) void this.#fill(subscribers, gap)
    for (const each of current) if (each instanceof TopicSubscription) void this.#fill([each], gap)
  }

  /** Returns the readers of a live message that do not get it from the history. */
  liveRoute(route: Route, message: Message, isRetain: boolean): Route {
    if (this.#lagging.size === 0) return route
    this.#readToken = Number(message.token ?? this.#readToken)
    const isLive = (reader: Reader): boolean => {
      const fill = this.#lagging.get(reader)
      if (fill !== undefined && !isRetain) fill.gap = undefined
      return fill === undefined
    }
    const { topic, subscribers, subscriptions } = route
    return { topic, subscribers: subscribers.filter(isLive), subscriptions: subscriptions.filter(isLive) }
  }

  onReader(reader: Reader): void {
    if (this.#feed === undefined || this.#starts.has(reader)) return
    this.#starts.set(reader, this.#feed.gaps.readerStart(this.#channel.events.hasUnreadMessages))
  }

  onStarted(subscription: TopicSubscription): void {
    this.#startTokens.set(subscription, this.#feed?.delivered?.token ?? 0)
  }

  /** A hung subscription is read again. Returns false if it is to continue with the retained values. */
  resume(subscription: TopicSubscription, hasSkippedPlain: boolean): boolean {
    const isAccepted = this.#host.readers().some(each => each.subscriptions.has(subscription) && each.acceptsGaps())
    if (!hasSkippedPlain || !subscription.isStrict || isAccepted) return false
    this.#release(subscription)
    this.#break(subscription)
    return true
  }

  onRoom(subscription: TopicSubscription): void {
    this.#lagging.get(subscription)?.wake()
  }

  onClosed(subscription: TopicSubscription): void {
    this.#release(subscription)
  }

  close(): void {
    this.#stopWatching?.()
    for (const reader of this.#lagging.keys()) this.#release(reader)
  }

  #release(reader: Reader): void {
    this.#lagging.get(reader)?.wake()
    this.#lagging.delete(reader)
  }

  /** @param readers  one subscription, or subscribers */
  async #fill(readers: readonly Reader[], gap: MemberGap): Promise<void> {
    const subscription = readers[0] instanceof TopicSubscription ? readers[0] : undefined
    const isHeld = (reader: Reader): boolean => this.#lagging.get(reader) === fill
    const isGone = (): boolean => !readers.some(isHeld)
    const fill: GapFill = new GapFill(this.#live, { ...this.#intakeOf(subscription, isHeld), isGone }, gap)
    for (const reader of readers) this.#lagging.set(reader, fill)
    // Its first retained values may come from after the gap, so the retained messages of the gap would be a step back.
    const isAhead =
      subscription !== undefined &&
      (this.#host.isStarting(subscription) || this.#startTokens.get(subscription)! > gap.range!.after)
    if (isAhead) this.#host.restart([subscription])
    let cause: unknown
    try {
      await fill.run(gap.range!, isAhead, () => {
        for (const reader of readers.filter(isHeld)) this.#release(reader)
        if (subscription !== undefined) this.#filled.add(subscription)
      })
    } catch (error) {
      cause = error
    }
    await this.#settle(readers.filter(isHeld), fill.gap, cause)
  }

  #intakeOf(
    subscription: TopicSubscription | undefined,
    isHeld: (reader: Reader) => boolean,
  ): Omit<LaggingReader, 'isGone'> {
    if (subscription !== undefined) {
      const matcher = matcherOf(subscription.pattern)
      return {
        pattern: subscription.pattern,
        hasRoom: () => subscription.hasRoom,
        take: publication => void (matcher.test(publication.topic) && subscription.add(publication)),
      }
    }
    const take = (publication: Publication): void => {
      for (const { routes } of this.#host.readers()) {
        const { topic, subscribers } = routes.of(publication.topic)
        this.#host.deliver({ topic, subscribers: subscribers.filter(isHeld), subscriptions: [] }, publication)
      }
    }
    return { pattern: EVERYTHING, hasRoom: () => true, take }
  }

  /** The readers do not get the gap from the history. @param gap  undefined if nobody could clear them */
  async #settle(readers: readonly Reader[], gap: MemberGap | undefined, cause?: unknown): Promise<void> {
    if (readers.length === 0) return
    for (const reader of readers) {
      this.#release(reader)
      this.#inDoubt.add(reader)
    }
    const resume = this.#host.pause()
    const { tag } = this.#channel.channelId
    const evidence = await (gap && this.#evidence.getOrInsertComputed(gap, () => this.#feed!.gaps.inquire(gap, tag)))
    for (const reader of readers) this.#inDoubt.delete(reader)
    this.#conclude(new Set(readers), evidence, cause)
    resume()
  }

  #conclude(readers: ReadonlySet<Reader>, evidence: GapEvidence | undefined, cause: unknown): void {
    const mayHaveMissed = (reader: Reader, matches: (topic: string) => boolean): boolean =>
      evidence?.mayHaveMissed(matches, this.#starts.get(reader) ?? this.#opening!) ?? true
    const { isClosed } = this.#channel.group.internals.lifecycle
    for (const subscription of readers) {
      if (!(subscription instanceof TopicSubscription) || subscription.isEnded) continue
      const matcher = matcherOf(subscription.pattern)
      if (isClosed) subscription.end()
      else if (mayHaveMissed(subscription, topic => matcher.test(topic))) this.#break(subscription, cause)
      else this.#host.restart([subscription])
    }
    for (const { routes } of this.#host.readers())
      for (const [subscriber, { topic, onGap, remove }] of [...routes.strict]) {
        if (!readers.has(subscriber) || !mayHaveMissed(subscriber, each => each === topic)) continue
        if (isClosed) remove()
        else this.#channel.outlet.safely(() => onGap(gapError(`the subscription ${inspect(topic)}`, cause)))
      }
  }

  /** Nobody could subscribe again for a callback, so that one continues. */
  #break(subscription: TopicSubscription, cause?: unknown): void {
    const error = gapError(subscription.subject, cause)
    if (!subscription.isCallback) return subscription.endWith(error)
    this.#host.restart([subscription])
    raise(this.#channel.group, error)
  }
}

/** Without a listener for 'error', this ends the process. */
export const raise = (group: Group, error: TuttiError): void => queueMicrotask(() => group.emit('error', error))

function gapError(subject: string, cause: unknown): TuttiError {
  const problem = `${subject} may have missed messages, because it was separated from their publishers`
  const lack = cause === undefined ? 'No log has them' : 'The logs cannot supply them'
  const remedy = "To continue after such a gap, pass the option `missed`, or listen for the bus's event 'missed'"
  return new TuttiError('ERR_TUTTI_GAP', `${problem}. ${lack}. ${remedy}`, cause === undefined ? {} : { cause })
}
