import type { Message, TuttiError } from 'tutti'
import { PatternTree, TOPIC_PATTERNS } from '../../base/pattern-tree.js'
import { type Headed, TOPICS_MAX, TopicCache } from '../../services/machines/topic-cache.js'
import type { TopicSubscription } from './subscription.js'
import type { SizedSubscriber } from './types.js'

const NONE: readonly never[] = []

/** Where the messages of one topic go. */
export interface Route {
  readonly topic: unknown
  readonly subscribers: readonly SizedSubscriber[]
  readonly subscriptions: readonly TopicSubscription[]
}

export interface PackedRoute extends Route, Headed {
  /** Number of subscribers and subscriptions. */
  readonly readers: number
}

/** A subscriber that gets every message, or else is told. */
export interface StrictSubscriber {
  readonly topic: string
  onGap(error: TuttiError): void
  remove(): void
}

/**
 * The subscribers and subscriptions of a bus. A message finds them by the bytes of its topic, without decoding
 * anything.
 */
export class Routes {
  readonly strict = new Map<SizedSubscriber, StrictSubscriber>()
  readonly #subscribers = new Map<unknown, Set<SizedSubscriber>>()
  readonly #patterns = new PatternTree<TopicSubscription>(TOPIC_PATTERNS)
  readonly #byTopic = new Map<unknown, Route>()
  readonly #byBytes = new TopicCache((topic, head): PackedRoute => {
    const { subscribers, subscriptions } = this.of(topic)
    return { topic, subscribers, subscriptions, head, readers: subscribers.length + subscriptions.length }
  })
  #lastList: readonly TopicSubscription[] = NONE

  get hasSubscribers(): boolean {
    return this.#subscribers.size > 0
  }

  /** Returns a function that removes the subscriber. */
  addSubscriber(topic: string, subscriber: SizedSubscriber, onGap?: StrictSubscriber['onGap']): () => void {
    const subscribers = this.#subscribers.get(topic) ?? new Set()
    this.#subscribers.set(topic, subscribers.add(subscriber))
    this.#forget()
    const remove = (): void => {
      subscribers.delete(subscriber)
      this.strict.delete(subscriber)
      if (subscribers.size === 0 && this.#subscribers.get(topic) === subscribers) this.#subscribers.delete(topic)
      this.#forget()
    }
    if (onGap !== undefined) this.strict.set(subscriber, { topic, onGap, remove })
    return remove
  }

  removeSubscribers(): void {
    this.#subscribers.clear()
    this.strict.clear()
    this.#forget()
  }

  add(subscription: TopicSubscription): void {
    this.#patterns.add(subscription.pattern, subscription)
    this.#forget()
  }

  delete(subscription: TopicSubscription): void {
    this.#patterns.delete(subscription.pattern, subscription)
    this.#forget()
  }

  of(topic: unknown): Route {
    let route = this.#byTopic.get(topic)
    if (route !== undefined) return route
    const subscriptions = typeof topic === 'string' ? this.#patterns.match(topic) : []
    const subscribers = this.#subscribers.get(topic)
    route = { topic, subscribers: subscribers ? [...subscribers] : NONE, subscriptions: this.#shared(subscriptions) }
    if (this.#byTopic.size >= TOPICS_MAX) this.#forget()
    this.#byTopic.set(topic, route)
    return route
  }

  /**
   * Returns the route of a message `[topic, value]`.
   * @throws Error if the message is malformed
   */
  ofMessage({ block, start, length }: Message): PackedRoute {
    return this.#byBytes.of(block, start, length)
  }

  /**
   * Reuses the previous list if it is equal. Most topics have the same subscriptions, and a shared list stays in the
   * CPU cache.
   */
  #shared(list: readonly TopicSubscription[]): readonly TopicSubscription[] {
    const last = this.#lastList
    if (list.length !== last.length || list.some((each, i) => each !== last[i])) this.#lastList = list
    return this.#lastList
  }

  #forget(): void {
    this.#lastList = NONE
    this.#byTopic.clear()
    this.#byBytes.clear()
  }
}
