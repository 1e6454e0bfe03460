import type { AdaptedBus } from '../../recipes/bus/adapted-bus.js'
import { UNREAD_BYTES_MAX } from '../../recipes/bus/backlog.js'
import { hasCode } from '../../recipes/reporter.js'
import { CacheResets } from './cache-resets.js'
import { CachedKeys } from './cached-keys.js'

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

const ID = 'tutti'

/** A topic is the cache's namespace, if any, and then `cache:` with the kind of change. `reset` is tutti's own. */
const topicFor = (kind: 'delete' | 'reset', topic: string): string => topic.replace(/:(?:set|delete)$/, `:${kind}`)

/** @internal */
export function cacheableSync(bus: AdaptedBus): CacheableSync {
  const subscriptions = new Map<string, (Handler & { end(): void })[]>()
  /** By the topic that deletes them. */
  const cachedKeys = new Map<string, CachedKeys>()
  const resets = new CacheResets(bus)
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
    if (unstoredBytes >= UNREAD_BYTES_MAX) resume ??= bus.pause()
    return storing
  }

  /** Notes that the local cache has this change, or is about to get it. */
  function note(topic: string, { key, ttl }: Change['data']): void {
    const deletion = topicFor('delete', topic)
    const keys = cachedKeys.get(deletion)
    if (topic === deletion) return keys?.delete(key)
    const forgotten = keys?.add(key, ttl, Date.now()) ?? []
    if (forgotten.length > 0) evict(deletion, forgotten)
  }

  /** Deletes keys from the local cache alone, after the changes so far and before all later ones. */
  function evict(deletion: string, keys: Iterable<string>): void {
    stored = stored.then(async () => {
      const { budget } = (await bus.internals()) ?? {}
      for (const key of keys) {
        for (const { handler } of subscriptions.get(deletion) ?? [])
          await handler({ id: ID, providerId: ID, data: { key } }).catch(onNotEvicted)
        if (budget?.spend()) await budget.renewed()
      }
    })
  }

  const onNotEvicted = (error: unknown): void => bus.report('this cache may keep an old value', error)

  /** Empties the local cache whenever changes may have passed it by. Returns a function that ends this. */
  function watchGaps(deletion: string): () => void {
    const keys = cachedKeys.getOrInsertComputed(deletion, () => new CachedKeys())
    const empty = (): void => evict(deletion, keys.takeAll())
    const ends = [bus.onMissed(empty), bus.listen(topicFor('reset', deletion), empty)]
    return () => {
      for (const end of ends) end()
    }
  }

  function readOn(): void {
    // Resuming delivers changes at once, which may pause the bus again.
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
    const drop = () => publish(topicFor('delete', topic), { id, data: { key: data.key } })
    if (topic.endsWith(':set') && !bus.hasQuorum()) return drop()
    // qified does not pass errors on to the caller.
    const onFailed = async (error: unknown): Promise<void> => {
      if (!topic.endsWith(':set') || hasCode(error, 'ERR_TUTTI_LEFT', 'ERR_TUTTI_OVERFLOW'))
        return resets.onFailed(error, topicFor('reset', topic), null)
      bus.report('a cached value cannot be shared, so its key is evicted', error)
      return drop()
    }
    await bus.publish(topic, { id, data: change }, { lost: drop, onLateFailure: onFailed }).catch(onFailed)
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
    if (handlers.every(isOver)) cachedKeys.delete(topic)
  }

  return {
    id: ID,
    subscriptions,
    async publish(topic, change) {
      // The local cache has a value that is set, even if its message never comes back.
      if (topic.endsWith(':set')) note(topic, change.data)
      return publish(topic, change)
    },
    async subscribe(topic, handler) {
      const stopListening = bus.listen(topic, (change, bytes) => {
        note(topic, (change as Change).data)
        return store(handler, change as Change, bytes)
      })
      const stopWatching = topic.endsWith(':delete') ? watchGaps(topic) : undefined
      const end = (): void => {
        stopListening()
        stopWatching?.()
      }
      subscriptions.set(topic, [...(subscriptions.get(topic) ?? []), { ...handler, end }])
    },
    unsubscribe,
    async disconnect() {
      for (const topic of subscriptions.keys()) await unsubscribe(topic)
      readOn()
    },
  }
}
