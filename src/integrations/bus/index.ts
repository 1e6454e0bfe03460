import { EventEmitter } from 'node:events'
import { type Channel, type Group, pack, unpack } from 'tutti'
import { closeChannel, openChannel } from '../open-channel.js'
import { isLost, type Report, reporter } from '../reporter.js'
import { type BentocacheBus, bentocacheBus } from './bentocache.js'
import { type CacheableSync, cacheableSync } from './cacheable.js'
import { type PubSub, pubSub } from './graphql.js'

/** Receives the data of a topic. An error that it throws goes to the event 'error' of the group. */
export type Subscriber<T = unknown> = (data: T) => unknown

interface BusEvents {
  /**
   * This member was separated from the others, and is with them again. It has not received the messages in between, so clear a cache that
   * depends on them.
   */
  missed: []
}

/**
 * Publishes data to the subscribers of a topic at all members of a group, this one included. They receive the messages of all topics in one order. Data
 * consists of plain objects, arrays, maps, sets, dates, buffers, strings, numbers and booleans.
 */
export class TopicBus extends EventEmitter<BusEvents> {
  readonly #channel: Promise<Channel>
  readonly #subscribers = new Map<string, Set<Subscriber>>()
  readonly #report: Report
  #group: Group | undefined
  /** Ends the calls of `publish` that wait. */
  readonly #waiting = new Set<() => void>()

  /** @param name  of the channel that the bus uses: members have a common bus if they give it the same name */
  constructor(group: Group | Promise<Group>, name = 'bus') {
    super()
    this.#report = reporter(group)
    this.#channel = openChannel(group, name, channel => this.#listen(channel))
  }

  /** Whether messages arrive at once. Otherwise this member has no contact to most of the others, or is still joining. */
  get hasQuorum(): boolean {
    return this.#group?.hasQuorum ?? false
  }

  /**
   * Resolves when every member has the message, and the subscribers of this member have been called. Without a quorum, resolves at once, and the message follows
   * when the group continues.
   * @param lost  called if the group has excluded this member, and may not have the message. Default: publishes it again, so it may arrive twice
   */
  async publish(topic: string, data: unknown, lost = () => this.publish(topic, data)): Promise<void> {
    const bytes = pack([topic, data])
    const channel = await this.#channel
    const sent = channel.send(bytes, { order: 'total', safe: true }).then(
      () => {},
      error => {
        if (isLost(error)) return lost()
        throw error
      },
    )
    return this.#whileQuorum(sent, channel.group)
  }

  /** Calls `subscriber` for each message of the topic. Returns a function that ends the subscription. */
  subscribe<T = unknown>(topic: string, subscriber: Subscriber<T>): () => void {
    const subscribers = this.#subscribers.get(topic) ?? new Set()
    this.#subscribers.set(topic, subscribers)
    // Each subscription is a function of its own, even if two have the same subscriber.
    const own: Subscriber = data => subscriber(data as T)
    subscribers.add(own)
    return () => {
      subscribers.delete(own)
      if (subscribers.size === 0 && this.#subscribers.get(topic) === subscribers) this.#subscribers.delete(topic)
    }
  }

  /** For `cacheable`: `new Cacheable({ sync: { qified: bus.cacheable() } })`. */
  cacheable(): CacheableSync {
    return cacheableSync(this, this.#report)
  }

  /** For `bentocache`: `bentostore().useL1Layer(memoryDriver()).useBus(bus.bentocache())`. */
  bentocache(): BentocacheBus {
    return bentocacheBus(this, this.#report)
  }

  /** For `graphql-subscriptions`: an object with the methods of its `PubSub`. */
  graphql(): PubSub {
    return pubSub(this, this.#report)
  }

  /** Ends all subscriptions. The member stays in the group. */
  close(): void {
    closeChannel(this.#channel)
  }

  #listen(channel: Channel): void {
    let isSeparated = false
    channel.on('merged', () => {
      isSeparated = true
    })
    channel.on('view', (_, { stayed }) => {
      const hasMissed = isSeparated || stayed.length === 0
      isSeparated = false
      if (hasMissed) this.emit('missed')
    })
    channel.on('message', ({ data }) => this.#deliver(data))
    this.#group = channel.group
    this.#group.on('blocked', reason => {
      if (reason === 'no-quorum') for (const end of this.#waiting) end()
    })
  }

  /** Calls every subscriber, even if one of them throws. The group reports the error. */
  async #deliver(bytes: Uint8Array): Promise<void> {
    const [topic, data] = read(bytes)
    const subscribers = this.#subscribers.get(topic) ?? []
    await Promise.all([...subscribers].map(async subscriber => subscriber(data)))
  }

  /** Settles with `sent`, or resolves if the quorum is lost. A later error goes to the group. */
  #whileQuorum(sent: Promise<void>, group: Group): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(end)
        resolve()
      }
      sent.then(end, error => {
        if (this.#waiting.delete(end)) reject(error)
        else this.#report('a message of the bus was not published', error)
      })
      if (group.hasQuorum) this.#waiting.add(end)
      else resolve()
    })
  }
}

/** The topic and the data of a message. Malformed bytes have a topic that nobody can subscribe to. */
function read(bytes: Uint8Array): [topic: string, data: unknown] {
  try {
    const message = unpack<[string, unknown]>(bytes)
    return Array.isArray(message) ? message : ['', undefined]
  } catch {
    return ['', undefined]
  }
}
