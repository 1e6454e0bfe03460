import { type DeliveredEvent, Delivery, isView, type StateEvent } from '../base/delivery.js'
import type { ViewEvent } from '../base/types.js'
import { type ChannelId, doChecksAgree } from '../wire/channel-id.js'
import type { MemberContext } from './context.js'
import type { DeliveryStage } from './driver.js'
import type { EventQueue } from './event-queue.js'
import type { MemberParts } from './member-parts.js'
import type { SendManager } from './send-manager.js'
import type { ServiceRegistry } from './service-registry.js'
import type { Transfer } from './transfer.js'
import type { Parking } from './unread/parking.js'
import type { ReadAhead } from './unread/read-ahead.js'

type Event = DeliveredEvent | StateEvent

/** Where the dispatcher takes events, and whom it tells. */
export interface DispatchTargets {
  /** By tag: the queues of the group (0) and its open channels. */
  readonly queues: ReadonlyMap<number, EventQueue>
  /** By tag: the channels that the application has open. */
  readonly channels: ReadonlyMap<number, { readonly channelId: ChannelId; readonly events: EventQueue }>
  readonly services: ServiceRegistry
  readonly transfer: Transfer
  readonly parts: MemberParts
  readonly sends: SendManager
  readonly readAhead: ReadAhead
  readonly parking: Parking
  /** See `Calls.split`. Undefined in a Byzantine group. */
  readonly calls: { readonly isAnswering: boolean; split(batch: Event[]): Iterable<Event[]> } | undefined
  /** Resolves `join` if it can, which opens the group's queue. */
  readonly joining: { review(): void }
}

/**
 * Takes each view and message from the gate to its reader. `#dispatch` has the steps:
 *
 * 1. The member's parts see the batch.
 * 2. Each event is routed: to the group's queue, to that of a channel, to a service or to the transfer. Only the
 *    transfer runs in this step, because it decides which of the later events the application gets.
 * 3. The views are installed.
 * 4. The readers run: first the group's, then the services, then those of the channels.
 */
export class Dispatcher implements DeliveryStage {
  readonly #context: MemberContext
  readonly #to: DispatchTargets
  /** The queue of the group itself. */
  readonly #events: EventQueue
  /**
   * The channels to which a service adds the changes of a state as messages. All other events of these channels also
   * pass through the registry, which keeps them in order.
   */
  readonly #withMirror = new WeakSet<EventQueue>()

  constructor(context: MemberContext, targets: DispatchTargets) {
    this.#context = context
    this.#to = targets
    this.#events = targets.queues.get(0)!
  }

  /** See `GateOutlet.deliver`. */
  deliver(batch: Event[], hasView: boolean, next?: Delivery, decided = batch): void {
    const { sends, calls, parking } = this.#to
    sends.settle(decided, next)
    if (calls?.isAnswering) for (const part of calls.split(batch)) this.#dispatch(part, hasView)
    else this.#dispatch(batch, hasView)
    parking.onDelivered(hasView)
    sends.pump()
  }

  /** See `GateOutlet.deliverToStates`. */
  deliverToStates(batch: Delivery[], next: Delivery | undefined): Delivery[] {
    const { sends, services, parking } = this.#to
    this.#dispatch(batch, false)
    // The messages that a service has deferred do not count as delivered.
    const deferred = services.takeDeferred()
    const index = deferred.find(({ index }) => index !== undefined)?.index
    if (index !== undefined) this.#context.deliveredIndex = index - 1
    sends.settle(deferred.length === 0 ? batch : batch.slice(0, batch.indexOf(deferred[0])), deferred[0] ?? next)
    parking.onDelivered(false)
    sends.pump()
    return deferred
  }

  /** Lets a service add changes to a channel with `enqueue`. Calls `begin` once earlier events have been dispatched. */
  beginMirror(queue: EventQueue, begin: () => void): void {
    this.#withMirror.add(queue)
    this.#to.services.push(begin)
  }

  /** See `GateOutlet.hasMirror`. */
  hasMirror(tag: number): boolean {
    const queue = this.#to.queues.get(tag)
    return queue !== undefined && this.#withMirror.has(queue)
  }

  /** Adds messages to their channel, behind the events that have come before them. */
  enqueue(delivery: Delivery): void {
    const channel = this.#to.channels.get(delivery.channel)
    const isOpen = channel !== undefined && doChecksAgree(channel.channelId.check, delivery.check)
    if (!isOpen) return this.#context.unread.consume(delivery)
    const queue = channel.events
    if (queue.discarder?.take(delivery)) return
    this.#to.readAhead.onQueued([delivery], queue)
    queue.push([delivery])
  }

  /** This member has left. */
  end(): void {
    this.#to.transfer.end(() => {
      for (const queue of this.#to.queues.values()) queue.end()
    })
  }

  #dispatch(batch: Event[], hasView: boolean): void {
    // A queue may take the array over in `#route`.
    const views = hasView ? batch.filter(isView) : undefined
    this.#to.parts.onBatch(batch, hasView)
    this.#route(batch)
    if (views !== undefined) for (const view of views) this.#install(view)
    this.#to.joining.review()
    // Flush even before `join` has resolved, because other members need the answers of the replicated states.
    this.#flush()
  }

  #route(batch: Event[]): void {
    this.#context.deliveredIndex = lastIndexOf(batch) ?? this.#context.deliveredIndex
    if (batch.every(isGroupMessage)) return this.#toGroup(batch)
    const { transfer, queues, readAhead, services } = this.#to
    let own: DeliveredEvent[] = []
    for (const event of batch) {
      if (event.type === 'state') {
        this.#toGroup(own)
        own = []
        transfer.onStateEvent(event)
      } else if (event instanceof Delivery) {
        if (event.channel === 0) own.push(event)
        else this.#toChannel(event)
      } else {
        for (const queue of queues.values()) if (queue !== this.#events) this.#pushTo(queue, event)
        own.push(event)
        if (event.type !== 'view') continue
        readAhead.onView(event.agreed)
        services.push(event)
      }
    }
    this.#toGroup(own)
  }

  #toGroup(batch: DeliveredEvent[]): void {
    if (batch.length === 0 || this.#to.transfer.hold(batch)) return
    this.#to.readAhead.onQueued(batch, this.#events)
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
    const { transfer, services } = this.#to
    if (transfer.onDelivery(delivery)) return
    if (services.has(delivery.channel)) return services.push(delivery)
    if (this.hasMirror(delivery.channel)) services.push(() => this.enqueue(delivery))
    else this.enqueue(delivery)
  }

  #pushTo(queue: EventQueue, event: DeliveredEvent): void {
    if (this.#withMirror.has(queue)) this.#to.services.push(() => queue.push([event]))
    else queue.push([event])
  }

  #install(event: ViewEvent): void {
    this.#context.install(event)
    this.#to.parts.onView(event)
    this.#to.sends.onView()
  }

  #flush(): void {
    const { services, queues } = this.#to
    this.#events.flush()
    services.flush()
    if (queues.size === 1) return
    for (const queue of queues.values()) if (queue !== this.#events) queue.flush()
  }
}

const isGroupMessage = (event: Event): event is Delivery => event instanceof Delivery && event.channel === 0

function lastIndexOf(batch: readonly Event[]): number | undefined {
  for (let i = batch.length - 1; i >= 0; i--) {
    const event = batch[i]
    // Any other state event may have overtaken messages that wait for the disks.
    if (event.type === 'state' && (event.isFirst || event.checkpoint !== undefined)) return event.index
    if (event instanceof Delivery && event.index !== undefined) return event.index + event.count - 1
  }
  return undefined
}
