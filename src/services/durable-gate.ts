import { type DeliveredEvent, Delivery, isView, type StateEvent } from '../base/delivery.js'
import type { MemberContext } from '../runtime/context.js'
import { Fifo } from '../runtime/fifo.js'
import { channelTag } from '../wire/channel-tags.js'
import { hasFeature, STORAGE } from '../wire/features.js'
import type { AgreedView } from '../wire/view-codec.js'
import { lacksSeats } from '../wire/view-codec.js'
import { CHECKPOINTS_CHANNEL } from './checkpoint/exchange-messages.js'
import { DURABILITY_CHANNEL, type Durability } from './durability.js'
import { REPLICAS_CHANNEL } from './replica/messages.js'
import { LOG_CHANNEL } from './transfer/log-messages.js'

type Event = DeliveredEvent | StateEvent

const GATED = channelTag(REPLICAS_CHANNEL)
/** The channels without which a quorum may never have a change on disk. */
const EXEMPT = new Set([DURABILITY_CHANNEL, LOG_CHANNEL, CHECKPOINTS_CHANNEL].map(name => channelTag(name)))

export interface GateOutlet {
  /** Takes the events that have passed, and can keep the array. @param decided  the same, with dropped changes */
  pass(batch: Event[], hasView: boolean, decided?: Event[]): void
  /** The replicated states will not get the changes before the next events. */
  onGap(): void
  /** Whether changes are among the messages of that channel. It would have a gap too. */
  isRelayed(channel: number): boolean
}

/**
 * In a group with logs, holds each message of the replicated states back until it is durable, and all later events
 * behind it. So nothing that a copy shows can be undone, and views, messages and changes keep their order. See
 * docs/internals/recovery.md#the-gate.
 *
 * Held multicasts keep their senders' windows closed, which bounds them. Held direct messages get parked, because
 * exempt ones share their streams.
 */
export class DurableGate {
  readonly #context: MemberContext
  readonly #durability: Durability
  readonly #outlet: GateOutlet
  readonly #held = new Fifo<Event>()
  /** The direct messages among them. */
  readonly #told = new Fifo<Delivery>()
  /** The view of the latest event. */
  #view: AgreedView | undefined

  constructor(context: MemberContext, durability: Durability, outlet: GateOutlet) {
    this.#context = context
    this.#durability = durability
    this.#outlet = outlet
  }

  /** The first held event, unless that has no messages. */
  get next(): Delivery | undefined {
    const { first } = this.#held
    return first?.type === 'messages' ? first : undefined
  }

  /** Returns `others`, followed by the held direct messages. */
  withTold(others: readonly unknown[]): readonly unknown[] {
    return this.#told.size === 0 ? others : [...others, ...this.#told.peek()]
  }

  /** Takes the deliveries of a turn. */
  push(batch: Event[], hasView: boolean): void {
    if (!this.#context.engine.isLogged && this.#held.size === 0) return this.#outlet.pass(batch, hasView)
    this.#durability.delivered(batch)
    const passed: Event[] = []
    let expected: number | undefined
    for (const event of batch) {
      if (event.type === 'view') this.#view = event.agreed
      expected = this.#lastIndexOf(event) ?? expected
      if (this.#held.size === 0 ? this.#mayPass(event) : this.#isExempt(event)) passed.push(event)
      else this.#hold(event)
    }
    if (expected !== undefined && this.#isInEffect) this.#durability.expect(expected)
    this.#outlet.pass(passed, hasView)
    if (!hasView) return
    // Only a restart can follow such a view.
    if (lacksSeats(this.#view!)) this.end()
    else this.release()
  }

  /** Passes the held events on, up to the first change that is not durable. */
  release(): void {
    const mayPass = (): boolean => this.#held.size > 0 && this.#mayPass(this.#held.first!)
    while (mayPass()) {
      // Within a batch, listeners and states take turns. So changes and other events go into different ones.
      const passed = [this.#shift()]
      while (mayPass() && isOfStates(this.#held.first!) === isOfStates(passed[0])) passed.push(this.#shift())
      this.#outlet.pass(passed, passed.some(isView))
    }
  }

  /**
   * This member has lost its view, and cannot learn whether the held changes become durable. It drops
   * them, and passes the other events on. Its copies catch up if it returns.
   */
  end(): void {
    this.release()
    if (this.#held.size === 0) return
    const decided = this.#held.peek()
    const passed: Event[] = []
    while (this.#held.size > 0) {
      const event = this.#shift()
      const isDropped = isOfStates(event) || (event.type === 'messages' && this.#outlet.isRelayed(event.channel))
      if (isDropped) this.#context.unread.consume(event as Delivery)
      else passed.push(event)
    }
    this.#outlet.onGap()
    this.#outlet.pass(passed, passed.some(isView), decided)
  }

  /** Before 0.5: members apply a change on delivery, and only its sender waits for the disks. */
  get #isInEffect(): boolean {
    return this.#view?.logged === true && hasFeature(this.#view, STORAGE)
  }

  /** Undefined unless the event has to be durable. */
  #lastIndexOf(event: Event): number | undefined {
    if (event.type !== 'messages' || event.channel !== GATED || event.index === undefined) return undefined
    return this.#isInEffect ? event.index + event.count - 1 : undefined
  }

  #mayPass(event: Event): boolean {
    const index = this.#lastIndexOf(event)
    return index === undefined || index <= this.#durability.index
  }

  /** At a member with a log, a state event begins the transfer of the log. */
  #isExempt(event: Event): boolean {
    return event.type === 'told'
      ? EXEMPT.has(event.channel)
      : event.type === 'state' && this.#context.journal !== undefined
  }

  #hold(event: Event): void {
    this.#held.push(event)
    if (event.type === 'told') this.#told.push(event)
  }

  #shift(): Event {
    const event = this.#held.shift()!
    if (event.type === 'told') this.#told.shift()
    return event
  }
}

const isOfStates = (event: Event): boolean => event instanceof Delivery && event.channel === GATED
