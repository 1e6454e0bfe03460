// The retained state can be ahead of the channel's reader, and may be loaded long after a subscription has started. So
// a subscription does not get the current state, but only the values that were retained before it started:
//
//   changes:   a=1  b=1  | subscribe |  b=2  c=1  | the state is read |  a=2
//   yields:    a=1 (retained),          b=2, c=1,                        a=2
//
// Later changes reach it as messages, so it sees no gaps and no duplicates.

import type { Channel, Message, View, ViewChange } from 'tutti'
import { type MirrorListener, StateMirror } from '../../group/state-mirror.js'
import { Fifo } from '../../runtime/fifo.js'
import { type RetainedValues, TOPIC_CHANGE, TOPICS_MACHINE, type TopicChange } from '../../services/machines/topics.js'
import { TOPICS_PREFIX } from '../../wire/topics.js'
import { listenTo } from '../shared-listeners.js'
import { Attempts } from './attempts.js'
import { bytesOf, dataOf, type Publication } from './backlog.js'
import { RetainedConflicts } from './conflicts.js'
import { type GapReaders, GapRepair } from './gap-repair.js'
import { SubscriptionReadAhead } from './read-ahead.js'
import { RetainedIndex } from './retained-index.js'
import type { PackedRoute, Route } from './routes.js'
import { NOTHING_RETAINED, type RetainedStart, type TopicSubscription } from './subscription.js'
import type { SizedSubscriber } from './types.js'

/** A `TopicBus`, as its receiver sees it. */
export interface Audience extends GapReaders {
  onMissed(): void
  /** Called when the getters of the mirror may have changed. */
  review(): void
}

/** One search of the retained values. Subscriptions that begin together with the same pattern share it. */
interface Start {
  readonly pattern: string
  /** The `#readCount` at which they began. */
  readonly since: number
  readonly subscriptions: TopicSubscription[]
}

type Retention = StateMirror<RetainedValues, TopicChange>

/** Reads the channel of a bus. Several `TopicBus` objects of one member with the same name share it. */
export class Receiver {
  static readonly #all = new WeakMap<Channel, Receiver>()
  readonly channel: Channel
  /** Undefined in a Byzantine group. */
  readonly retention: Retention | undefined
  readonly conflicts: RetainedConflicts
  readonly readAhead: SubscriptionReadAhead
  readonly #repair: GapRepair
  #attempts: Attempts | undefined
  readonly #stopListening: () => void
  readonly #forgetReaders: () => void
  #audiences: readonly Audience[] = []
  /** The retained publications in the channel's queue. */
  readonly #mirrored = new Fifo<Publication & { readonly message: Message }>()
  /** The number of retained publications that have been read. */
  #readCount = 0
  /** The number of the last retained publication of each topic, on the same scale as `#readCount`. */
  readonly #numbers = new Map<string, number>()
  /** The subscriptions that wait for retained values. */
  readonly #starting = new Map<TopicSubscription, Start>()
  /** The searches that have not begun, by `since` and pattern. */
  readonly #unsearched = new Map<string, Start>()
  #index: RetainedIndex | undefined
  readonly #full = new Set<TopicSubscription>()
  /** The number of calls of `pause` that are in effect. */
  #pauses = 0
  /** The same for the repair, whose pauses outlast the membership. */
  #repairPauses = 0
  #resume: (() => void) | undefined
  #view: View
  #hasMerged = false
  #isReplaced = false
  #isMissedDue = false
  #hasLeft = false

  static of(channel: Channel): Receiver {
    return Receiver.#all.getOrInsertComputed(channel, () => new Receiver(channel))
  }

  private constructor(channel: Channel) {
    this.channel = channel
    channel.isOfAdapter = true
    this.#view = channel.view
    this.#hasLeft = channel.group.internals.lifecycle.isClosed
    this.retention = StateMirror.of(channel, TOPICS_PREFIX + channel.name, TOPICS_MACHINE, this.#mirrorListener())
    this.conflicts = new RetainedConflicts(channel.group, () => this.retention?.lastState)
    this.readAhead = new SubscriptionReadAhead(channel, {
      full: this.#full,
      subscriptions: () => this.#subscriptions,
      hasCallbacks: () => this.#audiences.some(({ routes }) => routes.hasSubscribers),
      hasUnread: () => channel.events.hasUnread,
    })
    this.#repair = new GapRepair(channel, {
      readers: () => this.#audiences,
      deliver: (route, publication) => this.#deliver(route, publication),
      isStarting: subscription => this.#starting.has(subscription),
      restart: subscriptions => this.#restart(subscriptions),
      pause: () => this.#pauseForRepair(),
    })
    channel.on('merged', () => {
      this.#hasMerged = true
    })
    channel.on('view', (view, change) => this.#onView(view, change))
    channel.on('message', message => this.#receive(message))
    channel.events.hasAudience = () =>
      channel.listenerCount('message') > 1 ||
      this.#audiences.some(({ routes, subscriptions }) => routes.hasSubscribers || subscriptions.size > 0)
    this.#stopListening = listenTo(channel.group, 'left', this.#onLeft)
    this.#forgetReaders = channel.group.internals.readers.add(() => this.#subscriptions)
  }

  /** Undefined unless the group keeps logs and is crash-tolerant. */
  get attempts(): Attempts | undefined {
    if (this.channel.group.internals.durability === undefined) return undefined
    this.#attempts ??= new Attempts(this.channel, () => {
      for (const audience of this.#audiences) audience.review()
    })
    return this.#attempts
  }

  join(audience: Audience): void {
    this.#audiences = [...this.#audiences, audience]
    if (audience.routes.hasSubscribers) this.channel.outlet.onReader()
    for (const subscription of audience.subscriptions) this.start(subscription)
  }

  /** The bus has a new subscriber, or a new subscription without `from`. */
  onSubscriber(reader: TopicSubscription | SizedSubscriber): void {
    this.#repair.onReader(reader)
    this.channel.outlet.onReader()
  }

  leave(audience: Audience): void {
    if (!this.#audiences.includes(audience)) return
    this.#audiences = this.#audiences.filter(each => each !== audience)
    if (this.#audiences.length > 0) return
    this.#stopListening()
    this.#forgetReaders()
    this.channel.close()
    this.retention?.close()
    this.#attempts?.close()
    this.#repair.close()
  }

  /** Gives the subscription the values that were retained before the current position in the channel. */
  start(subscription: TopicSubscription, since = this.#readCount): void {
    if (this.#hasLeft && this.#resume === undefined) return subscription.end()
    this.onSubscriber(subscription)
    // The application has yet to learn of the gap, so this subscription seems to have begun before it.
    if (this.#isMissedDue) subscription.awaitRetained()
    if (this.#unsearched.size === 0) queueMicrotask(() => this.#review())
    const { pattern } = subscription
    const key = `${since} ${pattern}`
    const start = this.#unsearched.get(key) ?? { pattern, since, subscriptions: [] }
    start.subscriptions.push(subscription)
    this.#unsearched.set(key, start)
    this.#starting.set(subscription, start)
  }

  onProgress(subscription: TopicSubscription, hasRoom: boolean): void {
    this.channel.events.onProgress()
    if (hasRoom && this.#full.delete(subscription)) this.#regulate()
  }

  onRoom(subscription: TopicSubscription): void {
    this.#repair.onRoom(subscription)
  }

  onResumed(subscription: TopicSubscription, hasSkippedPlain: boolean): void {
    if (this.#repair.resume(subscription, hasSkippedPlain)) return
    this.#restart([subscription])
    void this.#announceGap()
  }

  onClosed(subscription: TopicSubscription): void {
    this.#starting.delete(subscription)
    this.#repair.onClosed(subscription)
    if (this.#full.delete(subscription)) queueMicrotask(() => this.#regulate())
  }

  /** Leaves the channel unread, as for a full subscription. Call the returned function once to resume. */
  pause(): () => void {
    this.#pauses++
    this.#regulate()
    return () => {
      this.#pauses--
      this.#regulate()
    }
  }

  #pauseForRepair(): () => void {
    this.#repairPauses++
    this.#regulate()
    return () => {
      this.#repairPauses--
      this.#regulate()
    }
  }

  #receive(message: Message): void {
    if (message === this.#mirrored.first?.message) {
      const publication = this.#mirrored.shift()!
      this.#readCount++
      for (const { routes } of this.#audiences)
        this.#deliver(this.#repair.liveRoute(routes.of(publication.topic), message, true), publication)
      return
    }
    for (const { routes } of this.#audiences) {
      let route: PackedRoute
      try {
        route = routes.ofMessage(message)
      } catch {
        return this.channel.countMalformed()
      }
      if (route.readers === 0) continue
      const isExclusive = route.readers === 1 && this.#audiences.length === 1
      const start = message.start + route.head.length
      const end = message.start + message.length
      this.#deliver(this.#repair.liveRoute(route, message, false), {
        topic: route.topic as string,
        value: message.block,
        start,
        end,
        from: message.from,
        isExclusive,
      })
    }
  }

  #deliver({ subscribers, subscriptions }: Route, publication: Publication): void {
    for (const subscription of subscriptions) if (subscription.push(publication)) this.#waitFor(subscription)
    if (subscribers.length === 0) return
    let data: unknown
    try {
      data = dataOf(publication)
    } catch {
      return this.channel.countMalformed()
    }
    const { outlet } = this.channel
    for (const subscriber of subscribers) {
      try {
        const result = subscriber(data, bytesOf(publication)) as PromiseLike<unknown> | undefined
        if (typeof result?.then === 'function') result.then(undefined, error => outlet.onMessageFailed(error))
      } catch (error) {
        outlet.onMessageFailed(error)
      }
    }
  }

  #waitFor(subscription: TopicSubscription): void {
    this.#full.add(subscription)
    if (subscription.slowsPublishers) this.readAhead.watch()
    else void subscription.watchLag()
    this.#regulate()
  }

  /** Leaves the channel unread while a subscription is full, which closes the publishers' windows. */
  #regulate(): void {
    const { hasParking } = this.channel.group.internals
    // A subscription cannot be read until it has started. Only parking lets its start pass a paused channel, and there
    // is none in a Byzantine group or between views.
    const isFull = hasParking ? this.#full.size > 0 : [...this.#full].some(each => !this.#starting.has(each))
    const isPaused = isFull || this.#isMissedDue || this.#repairPauses > 0 || (this.#pauses > 0 && !this.#hasLeft)
    const resume = this.#resume
    this.#resume = isPaused ? (resume ?? this.channel.events.pause()) : undefined
    // Otherwise each message would enter the scope by itself.
    if (!isPaused && resume !== undefined) this.channel.group.internals.scope.run(resume)
    if (this.#hasLeft && this.#resume === undefined) queueMicrotask(() => this.#endIfRead())
  }

  #endIfRead(): void {
    if (this.#resume === undefined) for (const subscription of this.#subscriptions) subscription.end()
  }

  get #subscriptions(): TopicSubscription[] {
    return this.#audiences.flatMap(({ subscriptions }) => [...subscriptions])
  }

  /** The subscriptions that may lack what a replaced state has. */
  get #outdated(): TopicSubscription[] {
    return this.#subscriptions.filter(each => !this.#repair.holds(each) && !this.#repair.isFilled(each))
  }

  #onView(view: View, { stayed }: ViewChange): void {
    const hasMissed = this.#hasMerged || stayed.length === 0
    this.#repair.onView(view, hasMissed)
    if (hasMissed) this.#restart(this.#subscriptions.filter(each => !this.#repair.holds(each)))
    else if (this.#isReplaced) this.#restart(this.#outdated)
    this.#view = view
    this.#hasMerged = this.#isReplaced = false
    if (hasMissed) void this.#announceGap()
  }

  async #announceGap(): Promise<void> {
    // A loop that was handed a message in this turn has yet to handle it.
    if (this.#starting.size > 0) {
      this.#isMissedDue = true
      this.#regulate()
      await this.channel.group.internals.nextTurn()
      this.#isMissedDue = false
      queueMicrotask(() => this.#review())
    }
    for (const audience of this.#audiences) this.channel.outlet.safely(() => audience.onMissed())
  }

  #restart(subscriptions: readonly TopicSubscription[]): void {
    for (const subscription of subscriptions) {
      subscription.awaitRetained()
      this.start(subscription)
    }
  }

  readonly #onLeft = (): void => {
    this.#hasLeft = true
    this.#review()
  }

  #review(): void {
    if (this.#unsearched.size > 0 && !this.#isMissedDue) this.#startAll()
    for (const audience of this.#audiences) audience.review()
    this.#regulate()
  }

  #startAll(): void {
    const { lifecycle, budget } = this.channel.group.internals
    let values: RetainedValues | undefined
    try {
      values = this.retention?.state()
      if (values === undefined && this.retention !== undefined) return
    } catch (error) {
      if (!lifecycle.isLeaving) for (const subscription of [...this.#starting.keys()]) subscription.fail(error)
    }
    if (this.#index?.values !== values) this.#index = values && new RetainedIndex(values, budget)
    const starts = [...this.#unsearched.values()]
    this.#unsearched.clear()
    for (const start of starts) {
      if (this.#index === undefined) this.#finish(start, NOTHING_RETAINED)
      else void this.#search(start, this.#index)
    }
  }

  async #search(start: Start, index: RetainedIndex): Promise<void> {
    const { pattern, since } = start
    const { values } = index
    const found: Publication[] = []
    await index.search(pattern, value => {
      if ((this.#numbers.get(value.topic) ?? 0) <= since) found.push(value)
    })
    const isReplaced = (this.retention!.lastState ?? values) !== values
    if (isReplaced) for (const subscription of this.#waitingFor(start)) this.start(subscription, since)
    else this.#finish(start, { found, has: topic => values.has(topic) })
    this.#regulate()
  }

  #finish(start: Start, retained: RetainedStart): void {
    for (const subscription of this.#waitingFor(start)) {
      this.#starting.delete(subscription)
      this.#repair.onStarted(subscription)
      subscription.retain(retained)
    }
  }

  /** Skips the subscriptions that have ended or started again, which serving an earlier one can cause too. */
  *#waitingFor(start: Start): Generator<TopicSubscription> {
    for (const subscription of start.subscriptions) if (this.#starting.get(subscription) === start) yield subscription
  }

  #mirrorListener(): MirrorListener<RetainedValues> {
    const { group, name } = this.channel
    return {
      onChange: (bytes, message) => {
        const change = TOPIC_CHANGE.read(bytes)
        if (change !== null) this.#index?.onChange(change)
        if (change === null) this.channel.countMalformed()
        else if (change[0] === 'clear') this.#numbers.delete(change[1])
        else {
          this.#mirrored.push({ topic: change[1], value: change[2], from: message.from, isRetain: true, message })
          this.#numbers.set(change[1], this.#readCount + this.#mirrored.size)
        }
        return change?.[0] === 'retain'
      },
      review: () => this.#review(),
      // After a merge, the state may be replaced before the channel has read the new view. The restart then waits for
      // that view.
      onReplaced: () => {
        this.#index = undefined
        if (this.#view !== group.view) this.#isReplaced = true
        else this.#restart(this.#outdated.filter(subscription => !this.#starting.has(subscription)))
      },
      onDiscarded: () =>
        group.internals.warn(
          'TUTTI_STATE_DISCARDED',
          `the bus ${name} had retained values that the group lacks. They were replaced with the group's values. ` +
            "If you still need them, publish them again after 'missed'",
        ),
    }
  }
}
