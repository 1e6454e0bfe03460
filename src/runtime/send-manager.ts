import type { DeliveredEvent, Delivery, StateEvent } from '../base/delivery.js'
import type { TuttiError } from '../base/errors.js'
import type { EngineEvent } from '../protocol/contract/events.js'
import { PENDING, REFUSED } from '../protocol/engine/engine.js'
import { APPLICATION, type Lane, PROTOCOL, SERVICE } from '../protocol/multicast/lane.js'
import { tagOfClass } from '../wire/channel-tags.js'
import { mayConfirm } from '../wire/minority.js'
import { isSafeClass, orderOfClass } from '../wire/order.js'
import { type AgreedView, lacksSeats } from '../wire/view-codec.js'
import type { MemberContext } from './context.js'
import { DefaultOrder } from './default-order.js'
import { InFlight, type Lost, unconfirmed, type ViewOutcome } from './in-flight.js'
import { tooLarge } from './send-options.js'
import { notMember, type PendingSend, SendQueue, type Sent } from './send-queue.js'

const TO_GROUP = ''

const pump = (queue: SendQueue): void => queue.pump()

export interface SendListener {
  /**
   * A send has to wait: for its window, or until its message is safe.
   * @param isForReaders  unread messages may hold it up
   */
  onHeld(isForReaders: boolean): void
  /** The window is open again after a refused offer. */
  onDrain(): void
  /** Whether safe sends must wait even in a view that can confirm them. */
  holdsSafeSends(): boolean
}

/** The sends of one member by destination: the whole group, or one other member. */
export class SendManager {
  readonly toGroup: SendQueue
  readonly #context: MemberContext
  readonly #listener: SendListener
  /** By destination: TO_GROUP, or a member's incarnation. */
  readonly #queues = new Map<string, SendQueue>()
  readonly #inFlight = new Map<string, InFlight>()
  readonly #defaultOrder = new DefaultOrder()
  readonly #classNow = (messageClass: number): number =>
    this.#defaultOrder.resolve(messageClass, this.#context.engine.view)
  /** Classes of messages whose loss does not matter to the application. */
  readonly unreported = new Set<number>()
  /** An offer was refused, and the application waits for 'drain'. */
  isOfferRefused = false
  /** This incarnation has offered a message, whose fate nothing tracks, or has lost a told one. */
  hasUnconfirmed = false
  /** 'drain' is due as soon as no send waits. */
  #isDrainDue = false
  /** Number of the messages of protocols that the engine has accepted. */
  #controlSent = 0
  /** The latest view that is known to confirm, which spares each safe send a count of the members. */
  #confirming: AgreedView | null = null
  /** A safe offer was refused in a minority, so 'drain' is due in the next view that confirms. */
  #isOfferHeld = false

  constructor(context: MemberContext, listener: SendListener) {
    this.#context = context
    this.#listener = listener
    this.toGroup = this.to(TO_GROUP)
  }

  /** The queue of sends to the member with that incarnation. */
  to(incarnation: string): SendQueue {
    let queue = this.#queues.get(incarnation)
    if (queue === undefined) {
      queue = this.#open(incarnation)
      this.#queues.set(incarnation, queue)
    }
    return queue
  }

  /** Like `to`, but undefined before the first send to that member, and after it has left. */
  queueTo(incarnation: string): SendQueue | undefined {
    return this.#queues.get(incarnation)
  }

  /** Sends a message to the group without a promise. Returns false if the window is closed; `drained` follows. */
  offer(data: Uint8Array, messageClass: number, check: number): boolean {
    if (this.toGroup.length > 0) {
      this.isOfferRefused = this.#isDrainDue = true
      return false
    }
    if (this.#context.lifecycle.isClosed) return false
    if (isSafeClass(messageClass) && this.#holdsSafeSends()) {
      this.isOfferRefused = this.#isOfferHeld = true
      return false
    }
    const result = this.#context.driver.submit(data, null, this.#classNow(messageClass), APPLICATION, check)
    if (result === PENDING) this.toGroup.onPartialOffer()
    if (result === REFUSED) this.isOfferRefused = true
    else this.hasUnconfirmed = true
    return result !== REFUSED
  }

  /** Handles an event of the engine. Returns the sends that it shows to be lost. */
  handle(event: EngineEvent): readonly Lost[] {
    switch (event.type) {
      case 'drain':
        this.#isDrainDue = this.isOfferRefused
        this.pump()
        return []
      case 'room':
        this.pump()
        return []
      case 'packed':
        this.#queues.get(event.to ?? TO_GROUP)?.onPacked(event.progress)
        this.pump()
        return []
      case 'too-large':
      case 'withheld': {
        const error =
          event.type === 'too-large' ? tooLarge(event.bytes, this.#context.engine.messageBytesMax) : unconfirmed()
        if (!this.toGroup.onPartialFailure(error)) this.#context.reporter.alert(error)
        return []
      }
      case 'unconfirmed':
        this.#inFlight.get(TO_GROUP)?.onUnconfirmed()
        return []
      case 'abandoned':
        return this.#onViewLost({ ...event, upTo: event.stable, isKnown: false, isCausalKnown: true })
      case 'excluded':
        return this.#onViewLost(event)
      case 'receiver-left':
        return this.#onParted(event.incarnation, event.stable)
      default:
        return []
    }
  }

  /** Whether a send is waiting for something that unread messages can hold up: see `MemberContext.hasParking`. */
  get isWaiting(): boolean {
    for (const queue of this.#queues.values()) if (queue.isWaiting) return true
    return !this.#context.hasParking && (this.#inFlight.get(TO_GROUP)?.isWaiting ?? false)
  }

  /** The oldest send that waits until its message is safe. */
  get firstUnconfirmed(): Sent | undefined {
    return this.#inFlight.get(TO_GROUP)?.firstWaiting
  }

  /** The send of the application that waits for the window to the member with that incarnation. */
  heldFor(incarnation: string): PendingSend | undefined {
    const first = this.#queues.get(incarnation)?.first
    return first === undefined || this.#isUnreported(first.class) ? undefined : first
  }

  /**
   * Changes whenever a message that waits for its window makes progress. Messages of protocols do not count, because
   * they always do.
   */
  get progress(): number {
    const engine = this.#context.engine
    let sum = engine.counters.messagesOut - this.#controlSent
    for (const [to, queue] of this.#queues) {
      if (queue.isSplitting) sum += engine.progress(to === TO_GROUP ? null : to)?.takenUpTo ?? 0
    }
    return sum
  }

  /** What the readers for which sends wait have yet to read. It falls long before their windows open again. */
  get awaitedBytes(): number {
    let sum = 0
    for (const [to, queue] of this.#queues) {
      if (queue.isWaiting) sum += this.#context.engine.crashTolerant?.unreadBytesAt(to === TO_GROUP ? null : to) ?? 0
    }
    return sum
  }

  /** Submits the sends that wait, until the windows close. If none waits any longer, offers can follow. */
  pump(): void {
    this.#queues.forEach(pump)
    if (this.#isDrainDue && this.toGroup.length === 0) this.#drain()
  }

  #drain(): void {
    this.isOfferRefused = this.#isDrainDue = false
    this.#listener.onDrain()
  }

  /** See `InFlight.settle`. */
  settle(batch: readonly (DeliveredEvent | StateEvent)[], held?: Delivery): void {
    this.#inFlightOf(TO_GROUP).settle(batch, this.#context.engine.self.incarnation, held)
  }

  /** See InFlight. @param to  the member that is gone; undefined: this member's part in the view has ended */
  #onViewLost(outcome: ViewOutcome, to = TO_GROUP): Lost[] {
    return this.#inFlight.get(to)?.onViewLost(outcome) ?? []
  }

  /** The link to that member has ended. */
  #onParted(incarnation: string, stable: number): Lost[] {
    this.#queues.get(incarnation)?.onStreamEnd()
    const lost = this.#onViewLost({ lineage: null, upTo: stable, isKnown: false, isCausalKnown: true }, incarnation)
    this.#inFlight.delete(incarnation)
    this.hasUnconfirmed ||= lost.length > 0
    return lost
  }

  /** Fails the sends to members that have left the view. */
  onView(): void {
    if (this.#isOfferHeld && !this.#holdsSafeSends()) {
      this.#isOfferHeld = false
      this.#isDrainDue = true
    }
    for (const [to, queue] of this.#queues) {
      if (to === TO_GROUP || this.#context.member(to) !== undefined) continue
      queue.fail(notMember())
      this.#queues.delete(to)
    }
  }

  /**
   * At the end of a stint: rejects the matching sends to the group that would otherwise go out in the next one.
   * @param offersOn  a channel. An offer there of which a part is sent is dropped too.
   */
  takeBack(matches: (data: Uint8Array, channel: number) => boolean, offersOn: number, error: TuttiError): void {
    const isMatch = (send: PendingSend): boolean => matches(send.data, tagOfClass(send.class))
    this.toGroup.withdraw(isMatch, error)
    const { split, isSplitting } = this.toGroup
    const isSplitMatch = (messageClass: number): boolean =>
      split === undefined ? tagOfClass(messageClass) === offersOn : isMatch(split)
    if (isSplitting && this.#context.engine.crashTolerant!.dropPending(isSplitMatch))
      this.toGroup.onPartialFailure(error)
  }

  /** A reader is stuck. Rejects the sends that wait for it and may fail. */
  reject(error: TuttiError): void {
    for (const queue of this.#queues.values()) queue.reject(error)
    if (!this.#context.hasParking) this.#inFlight.get(TO_GROUP)?.abandon(error)
  }

  /** Leaves the group once the queued messages are sent. @param isGiving  see `Engine.leave` */
  leave(isGiving: () => boolean): void {
    // Nothing is ever sent in a view without a majority of the seats, and nobody there needs the messages of protocols.
    const isIdle = () => this.#context.latestView !== null && lacksSeats(this.#context.latestView)
    this.#context.driver.leave(() => (isIdle() ? this.toGroup.applicationLength : this.toGroup.length) > 0, isGiving)
  }

  /** Rejects all pending sends. */
  close(error: TuttiError): void {
    for (const queue of this.#queues.values()) queue.fail(error)
    this.#inFlight.get(TO_GROUP)?.abandon()
  }

  /** Emits a last 'drain' after the member has closed, so that no loop waits for it for ever. */
  end(): void {
    if (this.isOfferRefused) this.#drain()
  }

  #open(incarnation: string): SendQueue {
    const to = incarnation === TO_GROUP ? null : incarnation
    const submit = (data: Uint8Array, messageClass: number, lane: Lane, check: number) => {
      const { driver } = this.#context
      if (this.#context.lifecycle.isClosed) return 'refused'
      // The message may have been accepted for another lineage, or for none.
      const { messageBytesMax } = this.#context.engine
      if (data.length > messageBytesMax) return tooLarge(data.length, messageBytesMax)
      // A joiner, which can end the minority, needs the messages of protocols.
      if (lane !== PROTOCOL && isSafeClass(messageClass) && this.#holdsSafeSends()) return 'refused'
      const result =
        lane === SERVICE && to === null && this.#isViewUnseen()
          ? REFUSED
          : driver.submit(data, to, messageClass, lane, check)
      if (result !== REFUSED && lane === PROTOCOL) this.#controlSent++
      if (result === REFUSED || result === PENDING)
        this.#listener.onHeld(lane !== PROTOCOL || !this.#context.hasParking)
      return result === REFUSED ? 'refused' : result === PENDING ? 'pending' : 'taken'
    }
    // The engine may be a view ahead of the events that the application has seen.
    const sent = (waiting: PendingSend, progress = this.#context.engine.progress(to)): Sent => {
      if (isSafeClass(waiting.class)) this.#listener.onHeld(!this.#context.hasParking)
      if (progress !== undefined && !this.#isUnreported(waiting.class))
        return this.#inFlightOf(incarnation).add(waiting, progress)
      const view = this.#context.engine.view ?? this.#context.view!
      const sent = progress ?? { lineage: view.lineage, view: view.id }
      waiting.resolve(sent)
      return sent
    }
    return new SendQueue(submit, sent, this.#context.options.waitingSendsMax, this.#classNow)
  }

  /**
   * Whether the engine has a view that the services have not seen. Their queued sends wait until they have, because
   * they may have to withdraw some, such as an increment of an entry whose owner has just left.
   */
  #isViewUnseen(): boolean {
    const { latestView, stint } = this.#context
    return latestView !== null && latestView.tag !== stint.view?.tag
  }

  #holdsSafeSends(): boolean {
    return this.#isInMinority() || this.#listener.holdsSafeSends()
  }

  #isInMinority(): boolean {
    const { view } = this.#context.engine
    if (view === this.#confirming || view === null) return false
    if (mayConfirm(view)) this.#confirming = view
    return view !== this.#confirming
  }

  #isUnreported(messageClass: number): boolean {
    return this.unreported.has(messageClass - orderOfClass(messageClass))
  }

  #inFlightOf(to: string): InFlight {
    return this.#inFlight.getOrInsertComputed(to, () => new InFlight())
  }
}
