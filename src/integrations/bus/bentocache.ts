import type { ReportFailure } from '../reporter.js'
import type { AdaptedBus } from './types.js'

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

interface Envelope<T> {
  /** The id of the transport that sent the payload. */
  readonly busId: string
  readonly payload: T
}

export const bentocacheBus = (bus: AdaptedBus, report: ReportFailure): BentocacheBus => ({
  options: {},
  factory: () => transportOf(bus, report),
})

function transportOf(bus: AdaptedBus, report: ReportFailure): Transport {
  const subscriptions = new Map<string, () => void>()
  let ownId = ''
  return {
    setId(id) {
      ownId = id
      return this
    },
    // The bus itself republishes lost messages.
    onReconnect() {},
    publish(topic, payload) {
      const published = bus.publish(topic, { busId: ownId, payload })
      // bentocache does not pass the error on to its caller.
      published.catch(error => report('other caches may keep an old value', error))
      return published
    },
    async subscribe<T>(topic: string, handler: (payload: T) => void | Promise<void>) {
      await this.unsubscribe(topic)
      // A cache that receives its own invalidation would drop the value that it has just written.
      const subscriber = ({ busId, payload }: Envelope<T>) => (busId === ownId ? undefined : handler(payload))
      subscriptions.set(topic, bus.subscribe(topic, subscriber))
    },
    async unsubscribe(topic) {
      subscriptions.get(topic)?.()
      subscriptions.delete(topic)
    },
    async disconnect() {
      for (const topic of subscriptions.keys()) await this.unsubscribe(topic)
    },
  }
}
