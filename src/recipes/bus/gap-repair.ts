// A reader that has not accepted gaps gets every message, or an error. At a gap, the bus leaves its channel unread and
// takes the first of these ways that is open:
//
// 1. It reads the gap from the history.
// 2. The others say that the reader's topics had no plain message. It then continues with the retained values.
// 3. The reader gets ERR_TUTTI_GAP.

import { inspect } from 'node:util'
import { type Channel, type Group, type Message, TuttiError } from 'tutti'
import type { GapEvidence, ReaderStart } from '../../services/feed/gap-evidence.js'
import type { MemberGap, TokenRange } from '../../services/feed/gaps.js'
import type { Entry } from '../../services/feed/messages.js'
import { EVERYTHING, type KnownTopic } from '../../services/feed/selector.js'
import type { Feed } from '../../services/feed/service.js'
import type { Tailer } from '../../services/feed/tailer.js'
import type { Publication } from './backlog.js'
import { matcherOf } from './patterns.js'
import type { Route, Routes } from './routes.js'
import type { TopicSubscription } from './subscription.js'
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
  isFull(): boolean
  isStarting(subscription: TopicSubscription): boolean
  /** They continue with the retained values. */
  restart(subscriptions: readonly TopicSubscription[]): void
  /** Called when `isActive` has changed. */
  regulate(): void
}

/** The readers for which a gap is still open. */
interface Repair {
  readonly subscriptions: Set<TopicSubscription>
  readonly subscribers: Set<SizedSubscriber>
  readonly range: TokenRange | undefined
  /** Undefined if there is nobody to ask. */
  readonly gap: MemberGap | undefined
  /** Its subscriptions get the retained values in place of the retained messages of the range. */
  readonly isPlainOnly?: true
}

export class GapRepair {
  readonly #channel: Channel
  readonly #host: RepairHost
  /** Undefined in a Byzantine group. */
  readonly #feed: Pick<Feed, 'follow' | 'delivered' | 'gaps'> | undefined
  readonly #stopWatching: (() => void) | undefined
  /** The first one is under way. */
  readonly #repairs: Repair[] = []
  /** The hung subscriptions that will read the history, each with the token after which it lacks messages. */
  readonly #deferred = new Map<TopicSubscription, number>()
  /** While there are any: the token up to which the channel has been read. */
  #readToken = 0
  /** The subscriptions whose last gap was filled. They have had every change of the retained values. */
  readonly #filled = new WeakSet<TopicSubscription>()
  /** The token up to which the first retained values of a subscription may reach. */
  readonly #startTokens = new WeakMap<TopicSubscription, number>()
  readonly #starts = new WeakMap<TopicSubscription | SizedSubscriber, ReaderStart>()
  /** For the subscribers that are older than the channel. */
  readonly #opening: ReaderStart | undefined
  #wake: (() => void) | undefined

  constructor(channel: Channel, host: RepairHost) {
    this.#channel = channel
    this.#host = host
    this.#feed = channel.messaging.crashTolerant?.feed
    this.#stopWatching = this.#feed?.gaps.recent.watch(channel.channelId.tag)
    this.#opening = this.#feed?.gaps.readerStart(channel.events.hasUnreadMessages)
  }

  /** The channel must stay unread meanwhile. */
  get isActive(): boolean {
    return this.#repairs.length > 0
  }

  /** Whether the repair decides how the subscription continues. */
  holds(subscription: TopicSubscription): boolean {
    return this.#deferred.has(subscription) || this.#repairs.some(each => each.subscriptions.has(subscription))
  }

  isFilled(subscription: TopicSubscription): boolean {
    return this.#filled.has(subscription)
  }

  /** The channel has reached that view. @param hasMissed  the view follows a separation or a merge */
  onView(view: Channel['view'], hasMissed: boolean): void {
    const gap = this.#feed?.gaps.before(view)
    if (this.#feed === undefined ? !hasMissed : gap === undefined) return
    const range = gap?.range
    const repair: Repair = { subscriptions: new Set(), subscribers: new Set(), range, gap }
    if (range !== undefined) this.#readToken = range.until
    else for (const subscription of this.#deferred.keys()) this.#break(subscription)
    for (const { routes, subscriptions, acceptsGaps } of this.#host.readers()) {
      for (const subscription of subscriptions) this.#filled.delete(subscription)
      if (acceptsGaps()) continue
      for (const subscriber of routes.strict.keys()) repair.subscribers.add(subscriber)
      for (const each of subscriptions) if (each.isStrict && !this.#deferred.has(each)) repair.subscriptions.add(each)
    }
    if (repair.subscriptions.size + repair.subscribers.size > 0) this.#add(repair)
  }

  onMessage(message: Message): void {
    if (this.#deferred.size > 0) this.#readToken = Number(message.token ?? this.#readToken)
  }

  onReader(reader: TopicSubscription | SizedSubscriber): void {
    if (this.#feed === undefined || this.#starts.has(reader)) return
    this.#starts.set(reader, this.#feed.gaps.readerStart(this.#channel.events.hasUnreadMessages))
  }

  onStarted(subscription: TopicSubscription): void {
    this.#startTokens.set(subscription, this.#feed?.delivered?.token ?? 0)
  }

  /** A hung subscription is read again. Returns false if it is to continue with the retained values. */
  resume(subscription: TopicSubscription, hasSkippedPlain: boolean): boolean {
    const after = this.#deferred.get(subscription)
    if (after !== undefined) {
      this.#deferred.delete(subscription)
      const range = { after, until: this.#readToken }
      this.#add({ subscriptions: new Set([subscription]), subscribers: new Set(), range, gap: undefined })
      return true
    }
    const isAccepted = this.#host.readers().some(each => each.subscriptions.has(subscription) && each.acceptsGaps())
    if (!hasSkippedPlain || !subscription.isStrict || isAccepted) return false
    this.#break(subscription)
    return true
  }

  onClosed(subscription: TopicSubscription): void {
    this.#deferred.delete(subscription)
    for (const { subscriptions } of this.#repairs) subscriptions.delete(subscription)
    this.wake()
  }

  /** A subscription may have room again, or a reader may have gone. */
  wake(): void {
    this.#wake?.()
  }

  close(): void {
    this.#stopWatching?.()
    this.wake()
  }

  #add(repair: Repair): void {
    if (this.#repairs.push(repair) > 1) return
    this.#host.regulate()
    void this.#run()
  }

  async #run(): Promise<void> {
    for (; this.#repairs.length > 0; this.#repairs.shift()) {
      const repair = this.#repairs[0]
      let cause: unknown
      try {
        if (repair.range !== undefined && (await this.#fill(repair, repair.range))) continue
      } catch (error) {
        cause = error
      }
      const evidence = await (repair.gap && this.#feed!.gaps.inquire(repair.gap, this.#channel.channelId.tag))
      this.#conclude(repair, evidence, cause)
    }
    this.#host.regulate()
  }

  /** Resolves to false if this member has closed first. @throws TuttiError if the history lacks the range */
  async #fill(repair: Repair, { after, until }: TokenRange): Promise<boolean> {
    const { channelId, name, group } = this.#channel
    const { budget } = group.internals
    for (const subscription of repair.subscriptions) if (subscription.isHung) this.#defer(repair, subscription, after)
    if (repair.isPlainOnly) this.#host.restart([...repair.subscriptions])
    else this.#splitOffStarting(repair, after)
    if (!this.#hasReaders(repair)) return true
    const bus = repair.isPlainOnly ? {} : { bus: { name, pattern: EVERYTHING } }
    const tailer = this.#feed!.follow({ channel: channelId, ...bus }, { token: after })
    try {
      while (this.#hasReaders(repair)) {
        if (this.#host.isFull()) {
          await this.#sleep()
          continue
        }
        const entry = tailer.shift()
        if (entry === undefined) {
          if (tailer.isEnded) return false
          if (tailer.isCurrent) break
          await this.#sleep(tailer.changed())
        } else if (tokenOf(entry) > until) break
        else this.#deliver(repair, entry, tailer)
        if (budget.spend()) await budget.renewed()
      }
    } finally {
      tailer.close()
    }
    for (const subscription of repair.subscriptions) this.#filled.add(subscription)
    return true
  }

  #deliver(repair: Repair, entry: Entry, { selector }: Tailer): void {
    const { bytes, start, end, source } = entry
    let known: KnownTopic
    try {
      known = selector.topicOf(bytes, start, end - start)
    } catch {
      return this.#channel.countMalformed()
    }
    const topic = known.topic as string
    const publication = { topic, value: bytes, start: start + known.head.length, end, from: source.from }
    for (const { routes } of this.#host.readers()) {
      const route = routes.of(topic)
      for (const each of route.subscriptions) if (each.isHung) this.#defer(repair, each, tokenOf(entry) - 1)
      const subscribers = route.subscribers.filter(each => repair.subscribers.has(each))
      const subscriptions = route.subscriptions.filter(each => repair.subscriptions.has(each))
      this.#host.deliver({ topic, subscribers, subscriptions }, publication)
    }
  }

  /** The first retained values of these may come from after the gap, so its retained messages would be a step back. */
  #splitOffStarting(repair: Repair, after: number): void {
    const isAhead = (each: TopicSubscription): boolean =>
      this.#host.isStarting(each) || this.#startTokens.get(each)! > after
    const ahead = [...repair.subscriptions].filter(isAhead)
    if (ahead.length === 0) return
    for (const subscription of ahead) repair.subscriptions.delete(subscription)
    this.#repairs.splice(1, 0, { ...repair, subscriptions: new Set(ahead), subscribers: new Set(), isPlainOnly: true })
  }

  #defer(repair: Repair, subscription: TopicSubscription, after: number): void {
    if (!repair.subscriptions.delete(subscription)) return
    this.#deferred.set(subscription, after)
    subscription.defer()
  }

  #hasReaders({ subscriptions, subscribers }: Repair): boolean {
    if (subscriptions.size > 0) return true
    return this.#host.readers().some(({ routes }) => subscribers.values().some(each => routes.strict.has(each)))
  }

  #sleep(until?: Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = resolve
    void until?.then(resolve)
    return promise
  }

  #conclude(repair: Repair, evidence: GapEvidence | undefined, cause: unknown): void {
    const mayHaveMissed = (reader: TopicSubscription | SizedSubscriber, matches: (topic: string) => boolean): boolean =>
      evidence?.mayHaveMissed(matches, this.#starts.get(reader) ?? this.#opening!) ?? true
    const { isClosed } = this.#channel.group.internals.lifecycle
    for (const subscription of [...repair.subscriptions]) {
      const matcher = matcherOf(subscription.pattern)
      if (isClosed) subscription.end()
      else if (mayHaveMissed(subscription, topic => matcher.test(topic))) this.#break(subscription, cause)
      else this.#host.restart([subscription])
    }
    for (const { routes } of this.#host.readers())
      for (const [subscriber, { topic, onGap, remove }] of [...routes.strict]) {
        if (!repair.subscribers.has(subscriber) || !mayHaveMissed(subscriber, each => each === topic)) continue
        if (isClosed) remove()
        else this.#channel.outlet.safely(() => onGap(gapError(`the subscription ${inspect(topic)}`, cause)))
      }
  }

  /** Nobody could subscribe again for a callback, so that one continues. */
  #break(subscription: TopicSubscription, cause?: unknown): void {
    const error = gapError(subscription.subject, cause)
    this.#deferred.delete(subscription)
    if (!subscription.isCallback) return subscription.endWith(error)
    this.#host.restart([subscription])
    raise(this.#channel.group, error)
  }
}

/** Without a listener for 'error', this ends the process. */
export const raise = (group: Group, error: TuttiError): void => queueMicrotask(() => group.emit('error', error))

const tokenOf = ({ source, index }: Entry): number => source.tokenBase + index

function gapError(subject: string, cause: unknown): TuttiError {
  const problem = `${subject} may have missed messages, because it was separated from their publishers`
  const lack = cause === undefined ? 'No log has them' : 'The logs cannot supply them'
  const remedy = "To continue after such a gap, pass the option `missed`, or listen for the bus's event 'missed'"
  return new TuttiError('ERR_TUTTI_GAP', `${problem}. ${lack}. ${remedy}`, cause === undefined ? {} : { cause })
}
