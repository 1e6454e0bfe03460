import { type DeliveredEvent, Delivery, isView, type StateEvent } from '../base/delivery.js'
import type { MemberContext } from '../runtime/context.js'
import { Fifo } from '../runtime/fifo.js'
import { channelTag } from '../wire/channel-tags.js'
import { hasFeature, STORAGE } from '../wire/features.js'
import type { AgreedView } from '../wire/view-codec.js'
import { lacksSeats } from '../wire/view-codec.js'
import { CHECKPOINTS_CHANNEL } from './checkpoint/exchange-messages.js'
import { DURABILITY_CHANNEL, type Durability } from './durability.js'
import type { CopySetting } from './replica/copy.js'
import { stepsOf } from './replica/machine.js'
import { REPLICAS_CHANNEL } from './replica/messages.js'
import { isPauseNotice } from './replica/pause-announcer.js'
import { LOG_CHANNEL } from './transfer/log-messages.js'

type Event = DeliveredEvent | StateEvent
type States = Pick<CopySetting, 'reads' | 'pace'>

const GATED = channelTag(REPLICAS_CHANNEL)
/** The channels without which a quorum may never have a change on disk. */
const EXEMPT = new Set([DURABILITY_CHANNEL, LOG_CHANNEL, CHECKPOINTS_CHANNEL].map(name => channelTag(name)))

export interface GateOutlet {
  /**
   * Takes the events that have passed, and can keep the array.
   * @param next  the multicasts that follow them
   * @param decided  the same events, with dropped changes
   */
  pass(batch: Event[], hasView: boolean, next?: Delivery, decided?: Event[]): void
  /** The same for messages of the replicated states. If one of them begins a snapshot, returns those after it. */
  passToStates(batch: Delivery[], next: Delivery | undefined): Delivery[]
  /** The replicated states will not get the changes before the next events. */
  onGap(): void
  /** Whether changes are among the messages of that channel. It would have a gap too. */
  isRelayed(channel: number): boolean
}

/**
 * The one place where ordered events wait, so that views, messages and changes keep their order. All of them wait while
 * a custom state is being read. In a group with logs, each message of the replicated states also waits until it is
 * durable, so nothing that a copy shows can be undone. See docs/internals/recovery.md#the-gate.
 *
 * Held multicasts keep their senders' windows closed, which bounds them. During a read they count as read, up to
 * `heldBytesMax`. Held direct messages get parked, because exempt ones share their streams.
 */
export class EventGate {
  readonly #context: MemberContext
  readonly #durability: Durability
  readonly #states: States
  readonly #outlet: GateOutlet
  readonly #held = new Fifo<Event>()
  /** The direct messages among them. */
  readonly #told = new Fifo<Delivery>()
  /** The multicasts among them that do not count as read. */
  readonly #unread = new Fifo<Delivery>()
  /** The view of the latest event. */
  #view: AgreedView | undefined

  constructor(context: MemberContext, durability: Durability, states: States, outlet: GateOutlet) {
    this.#states = states
    this.#context = context
    this.#durability = durability
    this.#outlet = outlet
  }

  /** Returns `others`, followed by the held direct messages. */
  withTold(others: readonly unknown[]): readonly unknown[] {
    return this.#told.size === 0 ? others : [...others, ...this.#told.peek()]
  }

  /** Takes the deliveries of a turn. */
  push(batch: Event[], hasView: boolean): void {
    const { reads, pace } = this.#states
    const isLogged = this.#context.engine.isLogged || (this.#held.size > 0 && this.#isInEffect)
    const isOpen = this.#held.size === 0 && !reads.isActive
    if (isLogged) this.#durability.delivered(batch)
    if (isOpen && !hasView && !batch.some(isOfStates)) return this.#outlet.pass(batch, false)
    let ready = 0
    let expected: number | undefined
    for (const [at, event] of batch.entries()) {
      if (event.type === 'view') this.#view = event.agreed
      expected = this.#lastIndexOf(event) ?? expected
      if (isOpen && at === ready && (!isLogged || this.#isDurable(event))) ready++
    }
    if (isLogged && expected !== undefined && this.#isInEffect) this.#durability.expect(expected)
    const exempt: Event[] = []
    for (const event of this.#passUpTo(batch, ready)) {
      if (this.#isExempt(event)) exempt.push(event)
      else this.#hold(event)
    }
    if (this.#held.size + exempt.length > 0 || ready === 0) this.#outlet.pass(exempt, hasView)
    this.#countAsRead()
    if (!hasView || this.#held.size === 0) return
    if (reads.isActive) pace.pauses.onView()
    // Only a restart can follow such a view.
    if (lacksSeats(this.#view!)) this.end()
    else this.release()
  }

  /** Passes the held events on, up to the first change that is not durable, or the next read. */
  release(): void {
    const { budget, driver, unread } = this.#context
    while (this.#isNextDurable && !this.#states.reads.isActive) {
      const first = this.#held.first!
      // No window has bounded what counts as read, so that may take many turns.
      const steps = first instanceof Delivery && unread.countsAsRead(first) ? stepsOf({ length: first.bytes }) : 0
      this.#passHeld(steps > 0 ? 1 : Infinity)
      if (steps > 0 && budget.spend(steps)) return void budget.renewed().then(() => driver.requestRelease())
    }
    this.#countAsRead()
  }

  /**
   * This member has lost its view. It applies the changes that wait only for a read. It cannot learn whether the others
   * become durable, so it drops them, and passes the remaining events on. Its copies catch up if it returns.
   */
  end(): void {
    while (this.#isNextDurable) {
      this.#states.reads.flush()
      this.#passHeld(Infinity)
    }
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
    this.#outlet.pass(passed, passed.some(isView), undefined, decided)
  }

  /** Passes on the first `count` events, unless one of them begins a read. Returns all that are left. */
  #passUpTo(events: Event[], count: number): Event[] {
    let end = 0
    while (end < count && !this.#states.reads.isActive) {
      const start = end++
      while (end < count && isAlike(events[end], events[start])) end++
      const deferred = this.#passAlike(events.slice(start, end), events[end])
      if (deferred.length > 0) return [...deferred, ...events.slice(end)]
    }
    return events.slice(end)
  }

  #passHeld(countMax: number): void {
    const run = [this.#shift()]
    while (run.length < countMax && this.#isNextDurable && isAlike(this.#held.first!, run[0])) run.push(this.#shift())
    const left: Event[] = this.#passAlike(run, this.#held.first)
    if (left.length === 0) return
    while (this.#held.size > 0) left.push(this.#shift())
    for (const event of left) this.#hold(event)
  }

  /** Returns the events that have come back. */
  #passAlike(run: Event[], following: Event | undefined): Delivery[] {
    const next = following?.type === 'messages' ? following : undefined
    if (isOfStates(run[0])) return this.#outlet.passToStates(run as Delivery[], next)
    this.#outlet.pass(run, run.some(isView), next)
    return []
  }

  #countAsRead(): void {
    const { unread, options } = this.#context
    while (this.#states.reads.isActive && this.#unread.size > 0 && unread.countedBytes < options.heldBytesMax)
      unread.countAsRead(this.#unread.shift()!)
  }

  get #isNextDurable(): boolean {
    return this.#held.size > 0 && this.#isDurable(this.#held.first!)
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

  #isDurable(event: Event): boolean {
    const index = this.#lastIndexOf(event)
    return index === undefined || index <= this.#durability.index
  }

  /** At a member with a log, a state event begins the transfer of the log. */
  #isExempt(event: Event): boolean {
    if (event.type === 'messages')
      return (
        isOfStates(event) && isPauseNotice(event) && event.from.incarnation !== this.#context.engine.self.incarnation
      )
    return event.type === 'told'
      ? EXEMPT.has(event.channel)
      : event.type === 'state' && this.#context.journal !== undefined
  }

  #hold(event: Event): void {
    this.#held.push(event)
    if (event.type === 'told') this.#told.push(event)
    else if (event.type === 'messages' && !this.#context.unread.countsAsRead(event)) this.#unread.push(event)
  }

  #shift(): Event {
    const event = this.#held.shift()!
    if (event.type === 'told') this.#told.shift()
    else if (event === this.#unread.first) this.#unread.shift()
    return event
  }
}

const isOfStates = (event: Event): boolean => event instanceof Delivery && event.channel === GATED

/** Within a batch, listeners and states take turns. So changes and other events go into different ones. */
const isAlike = (a: Event, b: Event): boolean => isOfStates(a) === isOfStates(b)
