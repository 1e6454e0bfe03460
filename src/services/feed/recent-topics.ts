import type { Delivery } from '../../base/delivery.js'
import { type Headed, TopicCache } from '../machines/topic-cache.js'

/** A place in what this member has delivered. It numbers its views itself, so that lineages can be compared. */
export interface Moment {
  readonly view: number
  /** Infinite for a message without a total order, which can lie anywhere in its view. */
  index: number
}

const CHANNELS_MAX = 1_024
const TOPICS_MAX = 1_024
const VIEWS_MAX = 4

const isLater = (a: Moment, b: Moment): boolean => a.view > b.view || (a.view === b.view && a.index > b.index)

/** The last message of something in each of the latest views that had one. */
class LastMessages {
  readonly #moments: Moment[] = []
  /** Up to here, there may have been messages at any time. */
  #forgotten: Moment | undefined

  add(view: number, index: number): void {
    const moments = this.#moments
    const last = moments[moments.length - 1]
    if (last?.view === view) last.index = Math.max(last.index, index)
    else if (moments.push({ view, index }) > VIEWS_MAX) this.#forgotten = moments.shift()
  }

  forget(): void {
    this.#forgotten = this.#moments.splice(0).at(-1) ?? this.#forgotten
  }

  mayLieBetween(after: Moment, beforeView: number): boolean {
    if (this.#forgotten !== undefined && isLater(this.#forgotten, after)) return true
    return this.#moments.some(moment => moment.view < beforeView && isLater(moment, after))
  }
}

/** The messages of one channel. */
class ChannelRecord {
  /** The number of buses that have the channel open. Only their messages have topics. */
  buses = 0
  /** The messages whose topics are not recorded. */
  readonly #others = new LastMessages()
  readonly #topics = new Map<unknown, LastMessages>()
  readonly #cache = new TopicCache((topic, head): Headed & { readonly messages: LastMessages } => ({
    head,
    messages: this.#topics.getOrInsertComputed(topic, () => new LastMessages()),
  }))
  #view = 0
  #index = 0

  add(delivery: Delivery, view: number, hasTopics: boolean): void {
    // A full record stays full until the view ends, so that a bus with many topics pays nothing for it.
    if (view !== this.#view && this.#topics.size >= TOPICS_MAX) this.#clear()
    this.#view = view
    this.#index = delivery.index ?? Number.POSITIVE_INFINITY
    if (hasTopics && this.buses > 0 && this.#topics.size < TOPICS_MAX) delivery.forEach(this.#addMessage)
    else this.#others.add(view, this.#index + delivery.count - 1)
  }

  topicsBetween(after: Moment, beforeView: number): string[] | undefined {
    if (this.#others.mayLieBetween(after, beforeView)) return undefined
    const topics = [...this.#topics].filter(([, each]) => each.mayLieBetween(after, beforeView)).map(([topic]) => topic)
    return topics.every(topic => typeof topic === 'string') ? topics : undefined
  }

  #clear(): void {
    this.#others.add(this.#view, Number.POSITIVE_INFINITY)
    this.#others.forget()
    this.#topics.clear()
    this.#cache.clear()
  }

  readonly #addMessage = (bytes: Uint8Array, start: number, length: number): void => {
    const index = this.#index++
    try {
      this.#cache.of(bytes, start, length).messages.add(this.#view, index)
    } catch {
      // The bus counts the message as malformed.
      this.#others.add(this.#view, index)
    }
  }
}

/**
 * When the application's channels have last had a message, and on which topics. A retained message travels on a
 * reserved channel, so it does not count. The record may name too much, but never too little.
 */
export class RecentTopics {
  readonly #channels = new Map<number, ChannelRecord>()
  /** Stands for all channels that have found no room. */
  readonly #surplus = new ChannelRecord()

  /** Records the topics of the channel with that tag, until the returned function is called. */
  watch(channel: number): () => void {
    const record = this.#recordOf(channel)
    record.buses++
    return () => void record.buses--
  }

  add(delivery: Delivery, view: number, hasTopics: boolean): void {
    const record = this.#recordOf(delivery.channel)
    record.add(delivery, view, hasTopics && record !== this.#surplus)
  }

  /** Undefined if the channel may have had a message whose topic is not known. */
  between(channel: number, after: Moment, beforeView: number): string[] | undefined {
    return (this.#channels.get(channel) ?? this.#surplus).topicsBetween(after, beforeView)
  }

  #recordOf(channel: number): ChannelRecord {
    const record = this.#channels.get(channel)
    if (record !== undefined || this.#channels.size >= CHANNELS_MAX) return record ?? this.#surplus
    return this.#channels.getOrInsert(channel, new ChannelRecord())
  }
}
