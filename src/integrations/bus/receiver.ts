// The retained state can be ahead of the channel's reader, and may be loaded long after a subscription has started. So
// a subscription does not get the current state, but only the values that were retained before it started:
//
//   changes:   a=1  b=1  | subscribe |  b=2  c=1  | the state is read |  a=2
//   yields:    a=1 (retained),          b=2, c=1,                        a=2
//
// Later changes reach it as messages, so it sees no gaps and no duplicates.
import type { Channel, Message, View, ViewChange } from 'tutti'
import { type RelayListener, StateRelay } from '../../group/state-relay.js'
import { Fifo } from '../../runtime/fifo.js'
import {
  type RetainedValues,
  TOPIC_CHANGE,
  TOPICS_MACHINE,
  TOPICS_PREFIX,
  type TopicChange,
} from '../../services/machines/topics.js'
import { unpackAsMessage } from '../../services/msgpack/index.js'
import type { Publication } from './backlog.js'
import { hasWildcard, PatternTree } from './patterns.js'
import type { PackedRoute, Route, Routes } from './routes.js'
import type { TopicSubscription } from './subscription.js'

/** A `TopicBus`, as its receiver sees it. */
export interface Audience {
  readonly routes: Routes
  readonly subscriptions: ReadonlySet<TopicSubscription>
  missed(): void
  /** Called when the getters of the relay may have changed. */
  review(): void
}

interface Start {
  readonly subscription: TopicSubscription
  readonly since: number
  readonly found: Publication[]
}

type Retention = StateRelay<RetainedValues, TopicChange>

/** Reads the channel of a bus. Several `TopicBus` objects of one member with the same name share it. */
export class Receiver {
  static readonly #all = new WeakMap<Channel, Receiver>()
  readonly channel: Channel
  /** Undefined in a Byzantine group. */
  readonly retention: Retention | undefined
  #audiences: readonly Audience[] = []
  /** The retained publications in the channel's queue. */
  readonly #relayed = new Fifo<Publication & { readonly message: Message }>()
  /** The number of retained publications that have been read. */
  #readCount = 0
  /** The number of the last retained publication of each topic, on the same scale as `#readCount`. */
  readonly #numbers = new Map<string, number>()
  /** The subscriptions that wait for retained values, each with the `#readCount` at which it started. */
  readonly #starting = new Map<TopicSubscription, number>()
  readonly #full = new Set<TopicSubscription>()
  #resume: (() => void) | undefined
  #view: View
  #hasMerged = false
  #isReplaced = false
  #hasLeft = false

  static of(channel: Channel): Receiver {
    const receiver = Receiver.#all.get(channel) ?? new Receiver(channel)
    Receiver.#all.set(channel, receiver)
    return receiver
  }

  private constructor(channel: Channel) {
    this.channel = channel
    this.#view = channel.view
    this.#hasLeft = channel.messaging.context.lifecycle.isClosed
    this.retention = StateRelay.of(channel, TOPICS_PREFIX + channel.name, TOPICS_MACHINE, this.#relayListener())
    channel.on('merged', () => {
      this.#hasMerged = true
    })
    channel.on('view', (view, change) => this.#installed(view, change))
    channel.on('message', message => this.#receive(message))
    channel.group.on('left', this.#left)
  }

  join(audience: Audience): void {
    this.#audiences = [...this.#audiences, audience]
    for (const subscription of audience.subscriptions) this.start(subscription)
  }

  leave(audience: Audience): void {
    if (!this.#audiences.includes(audience)) return
    this.#audiences = this.#audiences.filter(each => each !== audience)
    if (this.#audiences.length > 0) return
    this.channel.group.off('left', this.#left)
    this.channel.close()
    this.retention?.close()
  }

  /** Gives the subscription the values that were retained before the current position in the channel. */
  start(subscription: TopicSubscription): void {
    if (this.#hasLeft && this.#resume === undefined) return subscription.end()
    // Subscriptions that begin together share one pass over the values.
    if (this.#starting.size === 0) queueMicrotask(() => this.#review())
    this.#starting.set(subscription, this.#readCount)
  }

  progressed(subscription: TopicSubscription, hasRoom: boolean): void {
    // Count this as progress, because the member's sends fail if they wait for a reader that has stalled.
    this.channel.events.taken++
    if (hasRoom && this.#full.delete(subscription)) this.#regulate()
  }

  closed(subscription: TopicSubscription): void {
    this.#starting.delete(subscription)
    if (this.#full.delete(subscription)) queueMicrotask(() => this.#regulate())
  }

  malformed(): void {
    this.channel.countMalformed()
  }

  #receive(message: Message): void {
    if (message === this.#relayed.first?.message) {
      const publication = this.#relayed.shift()!
      this.#readCount++
      for (const { routes } of this.#audiences) this.#deliver(routes.of(publication.topic), publication)
      return
    }
    for (const { routes } of this.#audiences) {
      let route: PackedRoute
      try {
        route = routes.ofMessage(message)
      } catch {
        return this.malformed()
      }
      if (route.readers === 0) continue
      const isExclusive = route.readers === 1 && this.#audiences.length === 1
      const value = message.dataFrom(route.head.length)
      this.#deliver(route, { topic: route.topic as string, value, from: message.from, isExclusive })
    }
  }

  #deliver({ subscribers, subscriptions }: Route, publication: Publication): void {
    for (const subscription of subscriptions) if (subscription.push(publication)) this.#waitFor(subscription)
    if (subscribers.length === 0) return
    let data: unknown
    try {
      data = unpackAsMessage(publication.value)
    } catch {
      return this.malformed()
    }
    const { outlet } = this.channel
    for (const subscriber of subscribers) {
      try {
        const result = subscriber(data) as PromiseLike<unknown> | undefined
        if (typeof result?.then === 'function') result.then(undefined, error => outlet.failed(error))
      } catch (error) {
        outlet.failed(error)
      }
    }
  }

  #waitFor(subscription: TopicSubscription): void {
    this.#full.add(subscription)
    if (!subscription.slowsPublishers) void this.channel.messaging.context.nextTurn().then(subscription.watchLag())
    this.#regulate()
  }

  /** Leaves the channel unread while a subscription is full, which closes the publishers' windows. */
  #regulate(): void {
    const { hasParking } = this.channel.messaging.context
    // A member of release 0.2 queues its replies about the state behind its messages. Pausing those messages until the
    // state arrives would deadlock.
    const isFull = [...this.#full].some(subscription => hasParking || !this.#starting.has(subscription))
    const resume = this.#resume
    this.#resume = isFull ? (resume ?? this.channel.events.pause()) : undefined
    if (!isFull) resume?.()
    if (this.#hasLeft && this.#resume === undefined) queueMicrotask(() => this.#endIfRead())
  }

  #endIfRead(): void {
    if (this.#resume === undefined) for (const subscription of this.#subscriptions) subscription.end()
  }

  get #subscriptions(): TopicSubscription[] {
    return this.#audiences.flatMap(({ subscriptions }) => [...subscriptions])
  }

  #installed(view: View, { stayed }: ViewChange): void {
    const hasMissed = this.#hasMerged || stayed.length === 0
    if (hasMissed || this.#isReplaced) this.#restart(this.#subscriptions)
    this.#view = view
    this.#hasMerged = this.#isReplaced = false
    if (hasMissed) for (const audience of this.#audiences) this.channel.outlet.safely(() => audience.missed())
  }

  #restart(subscriptions: readonly TopicSubscription[]): void {
    for (const subscription of subscriptions) {
      subscription.awaitRetained()
      this.start(subscription)
    }
  }

  readonly #left = (): void => {
    this.#hasLeft = true
    this.#review()
  }

  #review(): void {
    if (this.#starting.size > 0) this.#startAll()
    for (const audience of this.#audiences) audience.review()
    this.#regulate()
  }

  #startAll(): void {
    let values: RetainedValues | undefined
    try {
      values = this.retention === undefined ? new Map() : this.retention.state()
    } catch (error) {
      if (!this.channel.messaging.context.lifecycle.isLeaving) {
        for (const subscription of [...this.#starting.keys()]) subscription.fail(error)
        return
      }
      values = new Map()
    }
    if (values === undefined) return
    const starts = [...this.#starting].map(([subscription, since]): Start => ({ subscription, since, found: [] }))
    this.#starting.clear()
    this.#find(values, starts)
    for (const { subscription, found } of starts) subscription.retain(found)
  }

  #find(values: RetainedValues, starts: readonly Start[]): void {
    const offer = ({ since, found }: Start, value: Publication | undefined): void => {
      if (value !== undefined && (this.#numbers.get(value.topic) ?? 0) <= since) found.push(value)
    }
    const patterns = new PatternTree<Start>()
    for (const start of starts) {
      const { pattern } = start.subscription
      if (hasWildcard(pattern)) patterns.add(pattern, start)
      else offer(start, values.get(pattern))
    }
    if (patterns.isEmpty) return
    for (const value of values.values()) for (const start of patterns.match(value.topic)) offer(start, value)
  }

  #relayListener(): RelayListener<RetainedValues> {
    const { group, name } = this.channel
    return {
      changed: (bytes, message) => {
        const change = TOPIC_CHANGE.read(bytes)
        if (change === null) this.malformed()
        else if (change[0] === 'clear') this.#numbers.delete(change[1])
        else {
          this.#relayed.push({ topic: change[1], value: change[2], from: message.from, message })
          this.#numbers.set(change[1], this.#readCount + this.#relayed.size)
        }
        return change?.[0] === 'retain'
      },
      review: () => this.#review(),
      // After a merge, the state may be replaced before the channel has read the new view. The restart then waits for
      // that view.
      replaced: () => {
        if (this.#view !== group.view) this.#isReplaced = true
        else this.#restart(this.#subscriptions.filter(subscription => !this.#starting.has(subscription)))
      },
      discarded: () =>
        group.warn(
          'TUTTI_STATE_DISCARDED',
          `the bus ${name} had retained values that the group lacks, and has the group's now: publish them again after 'missed'`,
        ),
    }
  }
}
