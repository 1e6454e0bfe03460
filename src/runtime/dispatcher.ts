import { type DeliveredEvent, Delivery, type StateEvent } from '../base/delivery.js'
import { type ChannelId, doChecksAgree } from '../wire/channel-id.js'
import type { MemberContext } from './context.js'
import type { EventQueue } from './event-queue.js'
import type { ServiceRegistry } from './service-registry.js'
import type { Transfer } from './transfer.js'
import type { ReadAhead } from './unread/read-ahead.js'

/** A channel that the application has open. */
interface OpenChannel {
  readonly channelId: ChannelId
  readonly events: EventQueue
}

/**
 * Routes each view and message: to the group's queue, to that of a channel, to a service or to the transfer. The
 * transfer takes its events in `push`, because it decides which of the later ones the application gets. All others run
 * in `flush`.
 */
export class Dispatcher {
  readonly #context: MemberContext
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #channels: ReadonlyMap<number, OpenChannel>
  readonly #events: EventQueue
  readonly #readAhead: ReadAhead
  readonly #services: ServiceRegistry
  readonly #transfer: Transfer
  /**
   * The channels to which a service adds messages. All their events pass through the registry, which keeps them in
   * order.
   */
  readonly #withMirror = new WeakSet<EventQueue>()

  /**
   * @param queues  by tag: of the group (0) and its open channels
   * @param channels  by tag
   */
  constructor(
    context: MemberContext,
    queues: ReadonlyMap<number, EventQueue>,
    channels: ReadonlyMap<number, OpenChannel>,
    readAhead: ReadAhead,
    services: ServiceRegistry,
    transfer: Transfer,
  ) {
    this.#context = context
    this.#queues = queues
    this.#channels = channels
    this.#events = queues.get(0)!
    this.#readAhead = readAhead
    this.#services = services
    this.#transfer = transfer
  }

  /** Adds events. The caller does not use the array again. */
  push(batch: (DeliveredEvent | StateEvent)[]): void {
    this.#context.deliveredIndex = lastIndexOf(batch) ?? this.#context.deliveredIndex
    if (batch.every(isGroupMessage)) return this.#toGroup(batch)
    let own: DeliveredEvent[] = []
    for (const event of batch) {
      if (event.type === 'state') {
        this.#toGroup(own)
        own = []
        this.#transfer.onStateEvent(event)
      } else if (event instanceof Delivery) {
        if (event.channel === 0) own.push(event)
        else this.#toChannel(event)
      } else {
        for (const queue of this.#queues.values()) if (queue !== this.#events) this.#pushTo(queue, event)
        own.push(event)
        if (event.type !== 'view') continue
        this.#readAhead.onView(event.agreed)
        this.#services.push(event)
      }
    }
    this.#toGroup(own)
  }

  /**
   * Lets a service add messages to a channel with `enqueue`. Calls `begin` once earlier events have been dispatched.
   */
  beginMirror(queue: EventQueue, begin: () => void): void {
    this.#withMirror.add(queue)
    this.#services.push(begin)
  }

  hasMirror(tag: number): boolean {
    const queue = this.#queues.get(tag)
    return queue !== undefined && this.#withMirror.has(queue)
  }

  /** Adds messages to their channel, behind the events that have come before them. */
  enqueue(delivery: Delivery): void {
    const channel = this.#channels.get(delivery.channel)
    const isOpen = channel !== undefined && doChecksAgree(channel.channelId.check, delivery.check)
    if (!isOpen) return this.#context.unread.consume(delivery)
    const queue = channel.events
    if (queue.discarder?.take(delivery)) return
    this.#readAhead.onQueued([delivery], queue)
    queue.push([delivery])
  }

  flush(): void {
    this.#events.flush()
    this.#services.flush()
    if (this.#queues.size === 1) return
    for (const queue of this.#queues.values()) if (queue !== this.#events) queue.flush()
  }

  /** Takes back the messages that a service has deferred. They do not count as delivered. */
  takeDeferred(): Delivery[] {
    const deferred = this.#services.takeDeferred()
    const index = deferred.find(({ index }) => index !== undefined)?.index
    if (index !== undefined) this.#context.deliveredIndex = index - 1
    return deferred
  }

  /** This member has left. */
  end(): void {
    this.#transfer.end(() => {
      for (const queue of this.#queues.values()) queue.end()
    })
  }

  #toGroup(batch: DeliveredEvent[]): void {
    if (batch.length === 0 || this.#transfer.hold(batch)) return
    this.#readAhead.onQueued(batch, this.#events)
    const kept = this.#context.options.receive ? batch : this.#discardMulticasts(batch)
    if (kept.length > 0) this.#events.push(kept)
  }

  /** Returns the other events. */
  #discardMulticasts(batch: readonly DeliveredEvent[]): DeliveredEvent[] {
    const others: DeliveredEvent[] = []
    this.#events.feedTaps(batch)
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'messages') this.#context.unread.consume(event)
      else others.push(event)
    }
    return others
  }

  #toChannel(delivery: Delivery): void {
    if (this.#transfer.onDelivery(delivery)) return
    if (this.#services.has(delivery.channel)) return this.#services.push(delivery)
    if (this.hasMirror(delivery.channel)) this.#services.push(() => this.enqueue(delivery))
    else this.enqueue(delivery)
  }

  #pushTo(queue: EventQueue, event: DeliveredEvent): void {
    if (this.#withMirror.has(queue)) this.#services.push(() => queue.push([event]))
    else queue.push([event])
  }
}

const isGroupMessage = (event: DeliveredEvent | StateEvent): event is Delivery =>
  event instanceof Delivery && event.channel === 0

function lastIndexOf(batch: readonly (DeliveredEvent | StateEvent)[]): number | undefined {
  for (let i = batch.length - 1; i >= 0; i--) {
    const event = batch[i]
    // Any other state event may have overtaken messages that wait for the disks.
    if (event.type === 'state' && (event.isFirst || event.checkpoint !== undefined)) return event.index
    if (event instanceof Delivery && event.index !== undefined) return event.index + event.count - 1
  }
  return undefined
}
