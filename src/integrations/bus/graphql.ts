import { EventEmitter, on } from 'node:events'
import type { Topics } from './topics.js'

/** The methods of a `PubSubEngine` of `graphql-subscriptions`. */
export interface PubSub {
  publish(trigger: string, payload: unknown): Promise<void>
  subscribe(trigger: string, onMessage: (payload: unknown) => void): Promise<number>
  unsubscribe(id: number): void
  /** Payloads of these triggers, for the `subscribe` of a resolver. */
  asyncIterableIterator<T>(triggers: string | readonly string[]): AsyncIterableIterator<T>
}

export function pubSub(bus: Topics): PubSub {
  const subscriptions = new Map<number, () => void>()
  let lastId = 0
  return {
    publish(trigger, payload) {
      const published = bus.publish(trigger, payload)
      // Resolvers usually do not wait for it, and an error must not end the process then.
      published.catch(() => {})
      return published
    },
    async subscribe(trigger, onMessage) {
      subscriptions.set(++lastId, bus.subscribe(trigger, onMessage))
      return lastId
    },
    unsubscribe(id) {
      subscriptions.get(id)?.()
      subscriptions.delete(id)
    },
    asyncIterableIterator: triggers => iterate(bus, [triggers].flat()),
  }
}

/** The messages of several topics, from this call on. They wait until `next` is called. */
function iterate<T>(bus: Topics, topics: readonly string[]): AsyncIterableIterator<T> {
  const emitter = new EventEmitter()
  const messages = on(emitter, 'message')
  const subscriptions = topics.map(topic => bus.subscribe(topic, data => emitter.emit('message', data)))
  const end = async (): Promise<IteratorResult<T>> => {
    for (const unsubscribe of subscriptions) unsubscribe()
    await messages.return?.()
    return { value: undefined, done: true }
  }
  return {
    async next() {
      const { value, done } = await messages.next()
      return done ? { value: undefined, done } : { value: value[0], done: false }
    },
    return: end,
    async throw(error) {
      await end()
      throw error
    },
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
