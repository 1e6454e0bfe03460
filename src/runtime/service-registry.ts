import { Delivery } from '../base/delivery.js'
import { invariant, type TuttiError } from '../base/errors.js'
import type { ViewEvent } from '../base/types.js'
import type { ReservedChannel } from '../wire/channel-tags.js'
import type { MemberContext } from './context.js'
import type { SendManager } from './send-manager.js'
import type { Service } from './service.js'
import { ServiceChannel } from './service-channel.js'
import type { ReadAhead } from './unread/read-ahead.js'
import type { Pending } from './wait-monitor.js'

/** The services of a member. It passes them their events, in the order of delivery across all reserved channels. */
export class ServiceRegistry {
  readonly #context: MemberContext
  readonly #sends: SendManager
  readonly #readAhead: ReadAhead
  /** By tag. */
  readonly #services = new Map<number, { readonly service: Service; readonly channel: ServiceChannel }>()
  readonly #events: (ViewEvent | Delivery | (() => void))[] = []
  readonly #deferred: Delivery[] = []

  constructor(context: MemberContext, sends: SendManager, readAhead: ReadAhead) {
    this.#context = context
    this.#sends = sends
    this.#readAhead = readAhead
  }

  channel(name: ReservedChannel): ServiceChannel {
    return new ServiceChannel(name, this.#context, this.#sends, this.#readAhead)
  }

  register<S extends Service>(name: ReservedChannel, create: (channel: ServiceChannel) => S): S {
    const channel = this.channel(name)
    invariant(!this.has(channel.tag), 'a reserved channel has one service')
    const service = create(channel)
    this.#services.set(channel.tag, { service, channel })
    return service
  }

  has(tag: number): boolean {
    return this.#services.has(tag)
  }

  get pending(): Pending | null {
    for (const { service } of this.#services.values()) {
      const { pending } = service
      if (pending) return pending
    }
    return null
  }

  /** Queues an event for `flush`. A function is called in order with the other events. */
  push(event: ViewEvent | Delivery | (() => void)): void {
    this.#events.push(event)
  }

  flush(): void {
    if (this.#events.length === 0) return
    for (const event of this.#events.splice(0)) {
      if (event instanceof Delivery) this.#deliver(event)
      else if (typeof event === 'function') event()
      else {
        for (const { service } of this.#services.values()) service.onView?.(event)
        this.#context.stint.onView(event)
      }
    }
  }

  /** Returns what `flush` has left over: see `Service.defers`. */
  takeDeferred(): Delivery[] {
    return this.#deferred.splice(0)
  }

  onJoined(): void {
    for (const { service } of this.#services.values()) service.onJoined?.()
  }

  abandon(isStale: boolean): void {
    for (const { service } of this.#services.values()) service.abandon?.(isStale)
  }

  /** Calls `done` when every service is ready for the member to leave. */
  leave(done: () => void): void {
    let remaining = this.#services.size
    if (remaining === 0) return done()
    const ready = (): void => {
      if (--remaining === 0) done()
    }
    for (const { service } of this.#services.values()) {
      if (service.leave === undefined) ready()
      else service.leave(ready)
    }
  }

  close(error: TuttiError): void {
    this.abandon(true)
    for (const { service } of this.#services.values()) service.close?.(error)
  }

  #deliver(delivery: Delivery): void {
    const { service, channel } = this.#services.get(delivery.channel)!
    const reader = delivery.reader()
    while (reader.left > 0) {
      if (service.defers?.(delivery)) {
        delivery.keepLast(reader.left)
        return void this.#deferred.push(delivery)
      }
      const message = reader.next()!
      if (message.type === 'told') service.onTold(message, delivery.check)
      else if (service.onMessage === undefined) channel.countMalformed()
      else service.onMessage(message, delivery.check)
    }
    channel.consume(delivery)
  }
}
