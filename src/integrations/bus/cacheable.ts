import { hasCode, type ReportFailure } from '../reporter.js'
import { UNREAD_BYTES_MAX } from './backlog.js'
import type { AdaptedBus, SizedSubscriber } from './types.js'

/** A change to a cache: a key was set or deleted. */
interface Change {
  readonly id: string
  readonly data: { readonly key: string; readonly value?: unknown; readonly ttl?: number; readonly cacheId?: string }
}

interface Handler {
  readonly id?: string
  readonly handler: (change: Change & { readonly providerId: string }) => Promise<void>
}

/** The interface `MessageProvider` of `qified`, through which `cacheable` sends and receives changes. */
export interface CacheableSync {
  id: string
  subscriptions: Map<string, Handler[]>
  publish(topic: string, change: Change): Promise<void>
  subscribe(topic: string, handler: Handler): Promise<void>
  unsubscribe(topic: string, id?: string): Promise<void>
  disconnect(): Promise<void>
}

/** The receiving side of the bus. Each method returns a function that undoes it. */
export interface ChangeFeed {
  listen(topic: string, subscriber: SizedSubscriber): () => void
  pause(): () => void
}

const ID = 'tutti'

export function cacheableSync(bus: AdaptedBus, feed: ChangeFeed, report: ReportFailure): CacheableSync {
  const subscriptions = new Map<string, (Handler & { end(): void })[]>()
  /**
   * Resolves when the store has applied all changes so far. It gets them one at a time, or a fast change could overtake
   * a slow one.
   */
  let stored = Promise.resolve()
  let unstoredBytes = 0
  let resume: (() => void) | undefined

  function store(handler: Handler, change: Change, bytes: number): Promise<void> {
    const storing = stored.then(() => handler.handler({ ...change, providerId: ID }))
    const settled = (): void => {
      unstoredBytes -= bytes
      if (unstoredBytes < UNREAD_BYTES_MAX) readOn()
    }
    stored = storing.then(settled, settled)
    unstoredBytes += bytes
    if (unstoredBytes >= UNREAD_BYTES_MAX) resume ??= feed.pause()
    return storing
  }

  function readOn(): void {
    // Resuming delivers changes at once, which may pause the feed again.
    const resumeNow = resume
    resume = undefined
    resumeNow?.()
  }

  async function publish(topic: string, { id, data }: Change): Promise<void> {
    // A cache skips changes that carry its own id. Without the id, it applies its own changes in the total order, as
    // the other caches do.
    const { cacheId, ...change } = data
    // By the time a delayed change arrives, the others may have a newer value. So it evicts the key instead of setting
    // it.
    const drop = () => publish(topic.replace(/:set$/, ':delete'), { id, data: { key: data.key } })
    if (topic.endsWith(':set') && !bus.hasQuorum) return drop()
    try {
      await bus.publish(topic, { id, data: change }, drop)
    } catch (error) {
      // qified does not pass errors on to the caller.
      if (!topic.endsWith(':set') || hasCode(error, 'ERR_TUTTI_LEFT'))
        return report('other caches may keep an old value', error)
      report('a cached value cannot be shared, so its key is evicted', error)
      return drop()
    }
    await stored
  }

  async function unsubscribe(topic: string, id?: string): Promise<void> {
    const handlers = subscriptions.get(topic) ?? []
    const isOver = (handler: Handler) => id === undefined || handler.id === id
    for (const handler of handlers.filter(isOver)) handler.end()
    subscriptions.set(
      topic,
      handlers.filter(handler => !isOver(handler)),
    )
  }

  return {
    id: ID,
    subscriptions,
    publish,
    async subscribe(topic, handler) {
      const end = feed.listen(topic, (change, bytes) => store(handler, change as Change, bytes))
      subscriptions.set(topic, [...(subscriptions.get(topic) ?? []), { ...handler, end }])
    },
    unsubscribe,
    async disconnect() {
      for (const topic of subscriptions.keys()) await unsubscribe(topic)
      readOn()
    },
  }
}
