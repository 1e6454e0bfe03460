import { aborted, NOTHING, onAbort } from '../base/async.js'
import { TuttiError } from '../base/errors.js'
import type { SendProgress } from '../protocol/contract/events.js'
import { type Lane, PROTOCOL } from '../protocol/multicast/lane.js'
import { isSafeClass } from '../wire/order.js'
import { rejectSoon, type SendOutcome } from './send-outcome.js'
import { Settlements } from './settlements.js'
import { MESSAGE, type Traffic } from './traffic.js'
import { WaitingLine } from './waiting-line.js'

/** The view in which a message was sent. */
export interface Sent {
  readonly lineage: string
  readonly view: number
}

/** A send that has not been decided. */
export interface PendingSend {
  readonly data: Uint8Array
  /** Message class. */
  readonly class: number
  readonly traffic: Traffic
  /** As in `SendOutcome`. */
  resolve(sent: Sent, index?: number): void
  reject(error: TuttiError): void
}

/** The one record of a send: in the line, in flight, and among the `Settlements`. */
class QueuedSend implements PendingSend {
  readonly data: Uint8Array
  class: number
  readonly traffic: Traffic
  readonly check: number
  /** Removes the listener from the signal. */
  detach = NOTHING
  readonly #outcome: SendOutcome<Sent>
  readonly #settlements: Settlements
  #sent: Sent | undefined
  #index: number | undefined
  #error: TuttiError | undefined

  constructor(
    data: Uint8Array,
    messageClass: number,
    traffic: Traffic,
    check: number,
    outcome: SendOutcome<Sent>,
    settlements: Settlements,
  ) {
    this.data = data
    this.class = messageClass
    this.traffic = traffic
    this.check = check
    this.#outcome = outcome
    this.#settlements = settlements
  }

  resolve(sent: Sent, index?: number): void {
    this.#sent = sent
    this.#index = index
    this.#settlements.add(this)
  }

  reject(error: TuttiError): void {
    this.#error = error
    this.#settlements.add(this)
  }

  settle(): void {
    if (this.#error === undefined) this.#outcome.resolve(this.#sent!, this.#index)
    else this.#outcome.reject(this.#error)
  }
}

/** Submits a message to the engine. An error means that it can never be sent. */
type Submit = (
  data: Uint8Array,
  messageClass: number,
  lane: Lane,
  check: number,
) => 'refused' | 'taken' | 'pending' | TuttiError

/**
 * The sends to one destination that wait for its window: first those of protocols, then all others in the order of the
 * calls.
 */
export class SendQueue {
  readonly #control = new WaitingLine<QueuedSend>()
  readonly #inOrder = new WaitingLine<QueuedSend>()
  readonly #settlements = new Settlements()
  /** The fragmented messages whose rest waits for the window. Null stands for an offer, which has no promise. */
  #partial: (QueuedSend | null)[] = []
  /** Number of bounded sends that wait. */
  #bounded = 0
  readonly #waitingMax: number
  readonly #submit: Submit
  /** Called when the engine has packed all of a message; with `progress` if its last fragment had to wait. */
  readonly #onSent: (waiting: PendingSend, progress?: SendProgress) => Sent
  /** Returns the class with which a message would be sent now; see `DefaultOrder`. */
  readonly #classNow: (messageClass: number) => number

  /** @param waitingMax  number of bounded sends that can wait */
  constructor(
    submit: Submit,
    sent: (waiting: PendingSend, progress?: SendProgress) => Sent,
    waitingMax: number,
    classNow: (messageClass: number) => number,
  ) {
    this.#classNow = classNow
    this.#submit = submit
    this.#onSent = sent
    this.#waitingMax = waitingMax
  }

  /** Number of sends that wait, without those of which a part is sent. */
  get length(): number {
    return this.#control.size + this.#inOrder.size
  }

  /** Number of waiting sends that are not messages of protocols. */
  get applicationLength(): number {
    return this.#inOrder.size
  }

  /** A send waits for the window, perhaps with the rest of its message. */
  get isWaiting(): boolean {
    return this.first !== undefined
  }

  /** Whether a fragmented message is partly sent. */
  get isSplitting(): boolean {
    return this.#partial.length > 0
  }

  /** The send of which a part is sent, unless that is an offer. */
  get split(): PendingSend | undefined {
    return this.#partial[0] ?? undefined
  }

  /** The first send that waits for the window. */
  get first(): PendingSend | undefined {
    return this.#partial.find(isSend) ?? this.#control.first ?? this.#inOrder.first
  }

  /**
   * Like `enqueue`, for a caller that wants a promise. Returns the result itself if the message is accepted at once.
   * @throws TuttiError if it is refused at once
   */
  send(
    data: Uint8Array,
    messageClass: number,
    signal: AbortSignal | undefined,
    traffic: Traffic = MESSAGE,
    check = 0,
  ): Sent | Promise<Sent> {
    // Usually the window is open and no other send waits. A promise would then cost as much as the message itself.
    // The result must not overtake those of earlier sends, though.
    if (!isSafeClass(messageClass) && this.#isClear() && this.#settlements.isEmpty) {
      const sentClass = this.#classNow(messageClass)
      const result = this.#submit(data, sentClass, traffic.lane, check)
      if (result instanceof TuttiError) throw result
      if (result === 'taken')
        return this.#onSent({ data, class: sentClass, traffic, resolve: NOTHING, reject: NOTHING })
      if (result === 'pending') {
        const call = Promise.withResolvers<Sent>()
        this.#partial.push(new QueuedSend(data, sentClass, traffic, check, call, this.#settlements))
        return call.promise
      }
    }
    const call = Promise.withResolvers<Sent>()
    this.enqueue(data, messageClass, signal, traffic, check, call)
    return call.promise
  }

  /**
   * A safe message is settled when it is safe, any other one when it is accepted.
   * @param check  see `Engine.submit`
   */
  enqueue(
    data: Uint8Array,
    messageClass: number,
    signal: AbortSignal | undefined,
    traffic: Traffic,
    check: number,
    outcome: SendOutcome<Sent>,
  ): void {
    if (traffic.isBounded && this.#bounded >= this.#waitingMax) return rejectSoon(outcome, overflow(this.#waitingMax))
    const line = traffic.lane === PROTOCOL ? this.#control : this.#inOrder
    const waiting = new QueuedSend(data, messageClass, traffic, check, outcome, this.#settlements)
    if (signal !== undefined) this.#withdrawOnAbort(signal, waiting, line)
    line.push(waiting)
    if (traffic.isBounded) this.#bounded++
    this.pump()
  }

  /** Submits a message that is not safe, without a promise. Returns false if it would have to wait. */
  offer(data: Uint8Array, messageClass: number, lane: Lane, check = 0): boolean {
    if (!this.#isClear()) return false
    const result = this.#submit(data, messageClass, lane, check)
    if (result === 'pending') this.onPartialOffer()
    return result === 'taken' || result === 'pending'
  }

  /**
   * Calls `act` when the sends that wait in order now, or those of them that match, have been submitted or have failed.
   */
  after(act: () => void, matches?: (send: PendingSend) => boolean): void {
    this.#inOrder.after(act, matches)
  }

  /** Submits the sends that wait, until the window closes. */
  pump(): void {
    // The promise of a message that is sent in parts settles before those of later messages.
    while (this.length > 0 && !this.#partial.some(isSend)) {
      const line = this.#control.size > 0 ? this.#control : this.#inOrder
      const waiting = line.first!
      const sentClass = this.#classNow(waiting.class)
      const result = this.#submit(waiting.data, sentClass, waiting.traffic.lane, waiting.check)
      if (result === 'refused') break
      waiting.class = sentClass
      this.#onDequeued(waiting)
      line.shift()
      if (result === 'taken') this.#onSent(waiting)
      else if (result === 'pending') this.#partial.push(waiting)
      else waiting.reject(result)
    }
    this.#inOrder.callDue()
  }

  /** Rejects the matching sends that wait in order, and of which no part is sent. Returns them. */
  withdraw(matches: (send: PendingSend) => boolean, error: TuttiError): PendingSend[] {
    return this.#rejectAll(this.#inOrder.removeAll(matches), error)
  }

  /** Part of an offered message is sent. */
  onPartialOffer(): void {
    this.#partial.push(null)
  }

  /** The first of the messages that are sent in parts is complete. */
  onPacked(progress: SendProgress): void {
    const owner = this.#partial.shift()
    if (owner) this.#onSent(owner, progress)
    this.pump()
  }

  /** The first message that is sent in parts can never be completed. Returns whether a promise was rejected. */
  onPartialFailure(error: TuttiError): boolean {
    const owner = this.#partial.shift()
    owner?.reject(error)
    this.pump()
    return owner != null
  }

  /**
   * The stream has ended, so messages that are sent in parts are never completed. Those of protocols end with it: a
   * request of this incarnation must not pass for one of the next. Other sends can wait for the next stream.
   */
  onStreamEnd(cause?: TuttiError): void {
    const partial = this.#partial
    this.#partial = []
    for (const owner of partial) owner?.reject(inPart(cause))
    this.#rejectAll(this.#control.removeAll(ALL), cause ?? notMember())
  }

  /** Rejects all sends, because nothing more is sent. */
  fail(error: TuttiError): void {
    this.onStreamEnd(error)
    this.withdraw(ALL, error)
  }

  /** Rejects the sends that wait now and may fail. The rest of a message that is sent in parts still follows. */
  reject(error: TuttiError): void {
    for (const [i, owner] of this.#partial.entries()) {
      if (!owner?.traffic.mayFail) continue
      this.#partial[i] = null
      owner.reject(inPart(error))
    }
    this.withdraw(({ traffic }) => traffic.mayFail, error)
    this.pump()
  }

  #isClear(): boolean {
    return this.length === 0 && this.#partial.length === 0
  }

  #withdrawOnAbort(signal: AbortSignal, waiting: QueuedSend, line: WaitingLine<QueuedSend>): void {
    waiting.detach = onAbort(signal, () => {
      line.remove(waiting)
      this.#rejectAll([waiting], aborted(signal))
      // The next send may be in a lane that has room.
      queueMicrotask(() => this.pump())
    })
  }

  #rejectAll(sends: QueuedSend[], error: TuttiError): QueuedSend[] {
    for (const each of sends) {
      this.#onDequeued(each)
      each.reject(error)
    }
    return sends
  }

  #onDequeued({ traffic, detach }: QueuedSend): void {
    detach()
    if (traffic.isBounded) this.#bounded--
  }
}

const ALL = (): boolean => true

const isSend = (owner: QueuedSend | null): boolean => owner !== null

export const notMember = (): TuttiError => new TuttiError('ERR_TUTTI_NOT_MEMBER', 'the receiver has left the group')

const inPart = (cause?: TuttiError) =>
  new TuttiError('ERR_TUTTI_FATE_UNKNOWN', 'only a part of the message was sent, so it may or may not be delivered', {
    cause,
  })

const overflow = (max: number) =>
  new TuttiError(
    'ERR_TUTTI_OVERFLOW',
    `${max} sends are already waiting (limits.waitingSendsMax). Await \`send\` before you send more, or use \`offer\``,
  )
