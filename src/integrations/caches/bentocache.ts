import type { AdaptedBus } from '../../recipes/bus/adapted-bus.js'
import { hasCode } from '../../recipes/reporter.js'
import { CacheResets } from './cache-resets.js'

/** The interface `Transport` of `@boringnode/bus`, through which `bentocache` sends and receives invalidations. */
export interface Transport {
  setId(id: string): Transport
  onReconnect(callback: () => void): void
  publish(topic: string, payload: unknown): Promise<void>
  subscribe<T>(topic: string, handler: (payload: T) => void | Promise<void>): Promise<void>
  unsubscribe(topic: string): Promise<void>
  disconnect(): Promise<void>
}

export interface BentocacheBus {
  readonly options: Record<string, never>
  readonly factory: () => Transport
}

/** A message of bentocache. Its namespace is the cache's prefix and any nested namespaces, joined by colons. */
interface Invalidation {
  readonly type: string
  readonly keys: readonly string[]
  readonly namespace?: string | undefined
}

interface Envelope {
  /** The id of the transport that sent the payload. */
  readonly busId: string
  readonly payload: Invalidation
  /** The sender has dropped invalidations, of any namespace. See `CacheResets`. */
  readonly isReset?: true
}

type Handler = (payload: Invalidation) => void | Promise<void>

const DEFAULT_PREFIX = 'bentocache'

/** Empties the first layer of a namespace and of those within it. A cache ignores a namespace that it lacks. */
const clearing = (namespace: string | undefined): Invalidation => ({ type: 'clear', keys: [], namespace })

/** What the prefix of a cache with this namespace may be. It can have colons itself. */
const prefixesOf = (namespace: string): string[] =>
  namespace.split(':').map((_, i, parts) => parts.slice(0, i + 1).join(':'))

/** @internal */
export const bentocacheBus = (bus: AdaptedBus): BentocacheBus => ({ options: {}, factory: () => transportOf(bus) })

function transportOf(bus: AdaptedBus): Transport {
  const subscriptions = new Map<string, { readonly handler: Handler; end(): void }>()
  const resets = new CacheResets(bus)
  let ownId = ''
  /** A namespace of this cache. Only the messages tell the cache's prefix. */
  let namespace: string | undefined
  /** The cache was to be emptied while its prefix was unknown. */
  let isEmptyingDue = false

  /** Empties the local first layer alone. `cache.clear()` would also empty the shared layer and all other caches. */
  function empty(): void {
    isEmptyingDue = namespace === undefined
    for (const prefix of new Set([DEFAULT_PREFIX, ...prefixesOf(namespace ?? DEFAULT_PREFIX)]))
      for (const { handler } of subscriptions.values()) void handler(clearing(prefix))
  }

  function learn(seen: string | undefined): void {
    namespace = seen
    if (isEmptyingDue) empty()
  }

  async function publish(topic: string, payload: Invalidation): Promise<void> {
    learn(payload.namespace)
    const onFailed = (error: unknown): void => {
      const reset: Envelope = { busId: ownId, payload: clearing(payload.namespace), isReset: true }
      resets.onFailed(error, topic, reset)
    }
    try {
      await bus.publish(topic, { busId: ownId, payload }, { onLateFailure: onFailed })
    } catch (error) {
      // bentocache does not pass the error on to its caller.
      onFailed(error)
      // It keeps each rejected message for a retry, without a limit.
      if (!hasCode(error, 'ERR_TUTTI_OVERFLOW')) throw error
    }
  }

  function receive({ busId, payload, isReset }: Envelope, handler: Handler): unknown {
    // A cache that receives its own invalidation would drop the value that it has just written.
    if (busId === ownId) return
    if (namespace === undefined) learn(payload.namespace)
    return isReset ? empty() : handler(payload)
  }

  function unsubscribe(topic: string): void {
    subscriptions.get(topic)?.end()
    subscriptions.delete(topic)
  }

  return {
    setId(id) {
      ownId = id
      return this
    },
    // The bus itself republishes lost messages.
    onReconnect() {},
    publish: (topic, payload) => publish(topic, payload as Invalidation),
    async subscribe(topic, typed) {
      unsubscribe(topic)
      const handler = typed as Handler
      const ends = [bus.listen(topic, envelope => receive(envelope as Envelope, handler)), bus.onMissed(() => empty())]
      const end = (): void => {
        for (const each of ends) each()
      }
      subscriptions.set(topic, { handler, end })
    },
    unsubscribe: async topic => unsubscribe(topic),
    async disconnect() {
      for (const topic of subscriptions.keys()) unsubscribe(topic)
    },
  }
}
