import type { Message } from 'tutti'
import { PatternTree, TOPIC_PATTERNS } from '../../base/pattern-tree.js'
import { unpackFirst } from '../../services/msgpack/index.js'
import type { TopicSubscription } from './subscription.js'
import type { SizedSubscriber } from './types.js'

/** MessagePack's codes for an array of two, and for strings whose length is in the code or in the next byte. */
const PAIR = 0x92
const FIXSTR = 0xa0
const STR_8 = 0xd9

/** The route cache is cleared when it reaches this many topics. */
const ROUTES_MAX = 65_536

const NONE: readonly never[] = []

/** Where the messages of one topic go. */
export interface Route {
  readonly topic: unknown
  readonly subscribers: readonly SizedSubscriber[]
  readonly subscriptions: readonly TopicSubscription[]
}

export interface PackedRoute extends Route {
  /**
   * The bytes of a message that precede its value, as Latin-1. A short string fits in one cache line, whereas a typed
   * array takes several.
   */
  readonly head: string
  /** Number of subscribers and subscriptions. */
  readonly readers: number
}

/**
 * The subscribers and subscriptions of a bus. A message finds them by the bytes of its topic, without decoding
 * anything.
 */
export class Routes {
  readonly #subscribers = new Map<unknown, Set<SizedSubscriber>>()
  readonly #patterns = new PatternTree<TopicSubscription>(TOPIC_PATTERNS)
  readonly #byTopic = new Map<unknown, Route>()
  readonly #byHash = new Map<number, PackedRoute>()
  #lastList: readonly TopicSubscription[] = NONE

  get hasSubscribers(): boolean {
    return this.#subscribers.size > 0
  }

  /** Returns a function that removes the subscriber. */
  addSubscriber(topic: unknown, subscriber: SizedSubscriber): () => void {
    const subscribers = this.#subscribers.get(topic) ?? new Set()
    this.#subscribers.set(topic, subscribers.add(subscriber))
    this.#forget()
    return () => {
      subscribers.delete(subscriber)
      if (subscribers.size === 0 && this.#subscribers.get(topic) === subscribers) this.#subscribers.delete(topic)
      this.#forget()
    }
  }

  removeSubscribers(): void {
    this.#subscribers.clear()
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
    if (this.#byTopic.size >= ROUTES_MAX) this.#forget()
    this.#byTopic.set(topic, route)
    return route
  }

  /**
   * Returns the route of a message `[topic, value]`.
   * @throws Error if the message is malformed
   */
  ofMessage(message: Message): PackedRoute {
    const { block, start } = message
    if (message.length < 3 || block[start] !== PAIR) throw new RangeError('this is not a message of a bus')
    const code = block[start + 1]
    const isShort = code >= FIXSTR && code < FIXSTR + 32
    const end = isShort ? 2 + code - FIXSTR : code === STR_8 ? 3 + block[start + 2] : message.length
    if (end >= message.length) return this.#decode(message)
    let hash = 0
    for (let i = 1; i < end; i++) hash = (Math.imul(hash, 131) + block[start + i]) & 0x3fffffff
    const known = this.#byHash.get(hash)
    if (known !== undefined && beginsWith(message, known.head)) return known
    const route = this.#decode(message)
    if (this.#byHash.size >= ROUTES_MAX) this.#forget()
    this.#byHash.set(hash, route)
    return route
  }

  #decode({ data }: Message): PackedRoute {
    const [topic, size] = unpackFirst(data.subarray(1))
    const { subscribers, subscriptions } = this.of(topic)
    const readers = subscribers.length + subscriptions.length
    return { topic, subscribers, subscriptions, head: data.toString('latin1', 0, 1 + size), readers }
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
    this.#byHash.clear()
  }
}

function beginsWith({ block, start, length }: Message, head: string): boolean {
  if (length <= head.length) return false
  for (let i = 1; i < head.length; i++) if (block[start + i] !== head.charCodeAt(i)) return false
  return true
}
