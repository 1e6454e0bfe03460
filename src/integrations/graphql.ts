import { EventEmitter, on } from 'node:events'
import { TuttiError } from 'tutti'
import type { AdaptedBus } from '../recipes/bus/adapted-bus.js'
import { UNREAD_BYTES_MAX } from '../recipes/bus/backlog.js'

/** The methods of a `PubSubEngine` of `graphql-subscriptions`. */
export interface PubSub {
  publish(trigger: string, payload: unknown): Promise<void>
  subscribe(trigger: string, onMessage: (payload: unknown) => void): Promise<number>
  unsubscribe(id: number): void
  /** Iterates over the payloads of these triggers. Return it from the `subscribe` function of a resolver. */
  asyncIterableIterator<T>(triggers: string | readonly string[]): AsyncIterableIterator<T>
}

/** @internal */
export function pubSub(bus: AdaptedBus): PubSub {
  const subscriptions = new Map<number, () => void>()
  let lastId = 0
  const publish = async (trigger: string, payload: unknown) => bus.publish(trigger, payload)
  return {
    publish(trigger, payload) {
      const published = publish(trigger, payload)
      // Resolvers rarely await the promise, and an unhandled rejection would end the process.
      published.catch(error => bus.report(`a payload of ${String(trigger)} was not published`, error))
      return published
    },
    async subscribe(trigger, onMessage) {
      const onGap = (error: TuttiError): void => bus.report('a GraphQL subscriber continues after a gap', error)
      subscriptions.set(
        ++lastId,
        bus.listen(trigger, payload => onMessage(payload), onGap),
      )
      return lastId
    },
    unsubscribe(id) {
      subscriptions.get(id)?.()
      subscriptions.delete(id)
    },
    asyncIterableIterator: triggers => iterate(bus, [triggers].flat()),
  }
}

/**
 * Iterates over the messages of several topics, starting with this call. Messages are buffered until `next` is called.
 * If too many are unread, the iterator throws after them, because one slow client must not slow the publishers down.
 * It also throws at a gap that no log can fill.
 */
function iterate<T>(bus: AdaptedBus, topics: readonly string[]): AsyncIterableIterator<T> {
  const emitter = new EventEmitter()
  const messages = on(emitter, 'message')
  let unreadBytes = 0
  const receive = (data: unknown, bytes: number): void => {
    if (unreadBytes < UNREAD_BYTES_MAX) {
      unreadBytes += bytes
      emitter.emit('message', data, bytes)
    } else {
      const problem = `this subscription has ended, because ${UNREAD_BYTES_MAX / 1_048_576} MiB of its payloads were unread`
      fail(new TuttiError('ERR_TUTTI_OVERFLOW', `${problem}. Subscribe again`))
    }
  }
  const fail = (error: TuttiError): void => {
    if (subscriptions.length === 0) return
    unsubscribeAll()
    emitter.emit('error', error)
  }
  const subscriptions = topics.map(topic => bus.listen(topic, receive, fail))
  const unsubscribeAll = (): void => {
    for (const unsubscribe of subscriptions.splice(0)) unsubscribe()
  }
  const end = async (): Promise<IteratorResult<T>> => {
    unsubscribeAll()
    await messages.return?.()
    return { value: undefined, done: true }
  }
  return {
    async next() {
      const { value, done } = await messages.next()
      if (done) return { value: undefined, done }
      const [data, bytes] = value
      unreadBytes -= bytes
      return { value: data, done: false }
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
