import type { Delivery } from '../../base/delivery.js'
import { type Headed, TopicCache } from '../machines/topic-cache.js'
import type { TopicTrace } from './messages.js'

/** A place in what this member has delivered. It numbers its views itself, so that lineages can be compared. */
export interface Moment {
  readonly view: number
  /** Infinite for a message without a total order, which can lie anywhere in its view. */
  index: number
}

/** The messages of something in one view, and the last one of them. */
interface ViewMessages extends Moment {
  atMs: number
  /** The sum of their weights, modulo 2 ** 32. */
  tally: number
}

const CHANNELS_MAX = 1_024
const TOPICS_MAX = 1_024
const VIEWS_MAX = 4

const isLater = (a: Moment, b: Moment): boolean => a.view > b.view || (a.view === b.view && a.index > b.index)

/**
 * A hash of the sender and the class of a message. All members deliver such messages in the same order. So two members
 * with the same sum of weights in a view have had the same messages.
 */
function weightOf({ rank, order, safe }: Delivery): number {
  let hash = 16 * rank + (order === 'total' ? 0 : order === 'fifo' ? 4 : 8) + (safe ? 1 : 2)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (hash ^ (hash >>> 16)) | 1
}

/** The messages of something in each of the latest views that had one. */
class LastMessages {
  #views: ViewMessages[] = []
  /** Up to here, there may have been messages at any time. */
  #forgotten: ViewMessages | undefined

  add(view: number, index: number, atMs: number, weight: number): void {
    const views = this.#views
    const last = views[views.length - 1]
    if (last?.view === view) {
      last.index = Math.max(last.index, index)
      last.atMs = atMs
      last.tally = (last.tally + weight) | 0
    } else if (views.push({ view, index, atMs, tally: weight }) > VIEWS_MAX) this.#forgotten = views.shift()
  }

  copyFrom(other: LastMessages): void {
    this.#views = other.#views.map(each => ({ ...each }))
    this.#forgotten = other.#forgotten
  }

  tallyIn(view: number): number | undefined {
    const found = this.#views.find(each => each.view === view)
    return found && found.tally >>> 0
  }

  /** The last view with messages that may lie between the two places. */
  lastBetween(after: Moment, beforeView: number): ViewMessages | undefined {
    const last = this.#views.findLast(({ view }) => view < beforeView) ?? this.#forgotten
    return last !== undefined && isLater(last, after) ? last : undefined
  }
}

/** The messages of one channel. */
class ChannelRecord {
  /** The number of buses that have the channel open. Only their messages have topics. */
  buses = 0
  readonly #all = new LastMessages()
  /** The messages whose topics are not recorded. */
  readonly #others = new LastMessages()
  readonly #topics = new Map<unknown, LastMessages>()
  readonly #cache = new TopicCache((topic, head): Headed & { readonly messages: LastMessages } => ({
    head,
    messages: this.#topics.getOrInsertComputed(topic, () => new LastMessages()),
  }))
  #view = 0
  #index = 0
  #atMs = 0
  #weight = 0

  add(delivery: Delivery, view: number, atMs: number, hasTopics: boolean): void {
    // A full record stays full until the view ends, so that a bus with many topics pays nothing for it.
    if (view !== this.#view && this.#topics.size >= TOPICS_MAX) this.#clear()
    this.#view = view
    this.#index = delivery.index ?? Number.POSITIVE_INFINITY
    this.#atMs = atMs
    this.#weight = weightOf(delivery)
    const last = this.#index + delivery.count - 1
    this.#all.add(view, last, atMs, Math.imul(this.#weight, delivery.count))
    if (hasTopics && this.buses > 0 && this.#topics.size < TOPICS_MAX) delivery.forEach(this.#addMessage)
    else this.#others.add(view, last, atMs, 0)
  }

  /** @param topic  null: the whole channel */
  tallyOf(topic: string | null, view: number): number | undefined {
    return (topic === null ? this.#all : this.#topics.get(topic))?.tallyIn(view)
  }

  tracesBetween(after: Moment, beforeView: number, nowMs: number): TopicTrace[] {
    return [[null, this.#others] as const, ...this.#topics].flatMap(([key, messages]): TopicTrace[] => {
      const last = messages.lastBetween(after, beforeView)
      if (last === undefined) return []
      const topic = typeof key === 'string' ? key : null
      const tally = last.view === after.view ? this.tallyOf(topic, last.view) : undefined
      return [[topic, Math.floor(nowMs - last.atMs), tally ?? null]]
    })
  }

  #clear(): void {
    this.#others.copyFrom(this.#all)
    this.#topics.clear()
    this.#cache.clear()
  }

  readonly #addMessage = (bytes: Uint8Array, start: number, length: number): void => {
    const index = this.#index++
    try {
      this.#cache.of(bytes, start, length).messages.add(this.#view, index, this.#atMs, this.#weight)
    } catch {
      // The bus counts the message as malformed.
      this.#others.add(this.#view, index, this.#atMs, 0)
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

  add(delivery: Delivery, view: number, atMs: number, hasTopics: boolean): void {
    const record = this.#recordOf(delivery.channel)
    record.add(delivery, view, atMs, hasTopics && record !== this.#surplus)
  }

  between(channel: number, after: Moment, beforeView: number, nowMs: number): TopicTrace[] {
    const record = this.#channels.get(channel)
    if (record !== undefined) return record.tracesBetween(after, beforeView, nowMs)
    return this.#surplus.tracesBetween(after, beforeView, nowMs).map(([topic, ageMs]) => [topic, ageMs, null])
  }

  /** @param topic  null: the whole channel */
  tallyOf(channel: number, topic: string | null, view: number): number | undefined {
    return this.#channels.get(channel)?.tallyOf(topic, view)
  }

  #recordOf(channel: number): ChannelRecord {
    const record = this.#channels.get(channel)
    if (record !== undefined || this.#channels.size >= CHANNELS_MAX) return record ?? this.#surplus
    return this.#channels.getOrInsert(channel, new ChannelRecord())
  }
}
