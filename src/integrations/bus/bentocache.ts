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
  factory: () => new BusTransport(bus, report),
})

class BusTransport implements Transport {
  readonly #bus: AdaptedBus
  readonly #report: ReportFailure
  readonly #subscriptions = new Map<string, () => void>()
  #id = ''

  constructor(bus: AdaptedBus, report: ReportFailure) {
    this.#report = report
    this.#bus = bus
  }

  setId(id: string): this {
    this.#id = id
    return this
  }

  /** Does nothing, because the bus itself republishes lost messages. */
  onReconnect(): void {}

  publish(topic: string, payload: unknown): Promise<void> {
    const published = this.#bus.publish(topic, { busId: this.#id, payload })
    // bentocache does not pass the error on to its caller.
    published.catch(error => this.#report('other caches may keep an old value', error))
    return published
  }

  async subscribe<T>(topic: string, handler: (payload: T) => void | Promise<void>): Promise<void> {
    await this.unsubscribe(topic)
    // A cache that receives its own invalidation would drop the value that it has just written.
    const subscriber = ({ busId, payload }: Envelope<T>) => (busId === this.#id ? undefined : handler(payload))
    this.#subscriptions.set(topic, this.#bus.subscribe(topic, subscriber))
  }

  async unsubscribe(topic: string): Promise<void> {
    this.#subscriptions.get(topic)?.()
    this.#subscriptions.delete(topic)
  }

  async disconnect(): Promise<void> {
    for (const topic of this.#subscriptions.keys()) await this.unsubscribe(topic)
  }
}
