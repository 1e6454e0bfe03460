import { throwIfAborted } from '../base/async.js'
import type { Delivery } from '../base/delivery.js'
import { TuttiError } from '../base/errors.js'
import { countDrop } from '../protocol/contract/counters.js'
import { windowOf } from '../protocol/multicast/flow-control.js'
import { CHANGES_TAG, channelTag, classOfChannel, TAG_BYTES, tagOfClass } from '../wire/channel-tags.js'
import { DURABLE_CLASS } from '../wire/order.js'
import type { AgreedView } from '../wire/view-codec.js'
import type { MemberContext } from './context.js'
import type { SendManager } from './send-manager.js'
import { bytesOf, classOf } from './send-options.js'
import { rejectSoon, type SendOutcome } from './send-outcome.js'
import { notMember } from './send-queue.js'
import type { Traffic } from './traffic.js'
import type { ReadAhead } from './unread/read-ahead.js'

export interface MulticastOptions {
  readonly safe: boolean
  /** Withdraws the message while it waits for the window. */
  readonly signal?: AbortSignal | undefined
  readonly traffic: Traffic
}

/**
 * The reserved channel of one service. Unlike the application, a service can still send while the member leaves.
 *
 * A reserved channel needs no check. So a message that has the tag of an application's channel in its payload can take
 * that channel's `check` along. The send stream then leaves the check out if a receiver cannot read it.
 */
export class ServiceChannel {
  readonly tag: number
  readonly readAhead: ReadAhead
  readonly #class: number
  /** Of its multicasts in a group with logs. */
  readonly #loggedClass: number
  readonly #context: MemberContext
  readonly #sends: SendManager

  constructor(name: string, context: MemberContext, sends: SendManager, readAhead: ReadAhead) {
    this.tag = channelTag(name)
    this.#class = classOfChannel(this.tag)
    const isDurable = this.tag === CHANGES_TAG && context.engine.crashTolerant !== undefined
    this.#loggedClass = classOf('total', true) + (isDurable ? DURABLE_CLASS : 0)
    this.#context = context
    this.#sends = sends
    this.readAhead = readAhead
    sends.unreported.add(this.#class)
  }

  get payloadBytesMax(): number {
    return this.#context.engine.messageBytesMax - TAG_BYTES
  }

  /** The size of this member's send window in that view. */
  windowBytesIn(view: AgreedView): number {
    return windowOf(view, this.#context.options.windowBytesMax).windowBytes
  }

  /** Sends to all members in total order. Settles as `group.send` does. */
  multicast(data: Uint8Array, options: MulticastOptions): Promise<unknown> {
    const call = Promise.withResolvers<unknown>()
    this.post(data, options, call)
    return call.promise
  }

  /** Like `multicast`, for a caller that has its own record of the message. */
  post(data: Uint8Array, { safe, signal, traffic }: MulticastOptions, outcome: SendOutcome): void {
    const { engine, lifecycle } = this.#context
    try {
      lifecycle.checkOpen()
      throwIfAborted(signal)
      const messageClass = this.#class + (engine.isLogged ? this.#loggedClass : classOf('total', safe))
      this.#sends.toGroup.enqueue(bytesOf(data, this.payloadBytesMax), messageClass, signal, traffic, 0, outcome)
    } catch (error) {
      rejectSoon(outcome, error)
    }
  }

  /** Sends to all members in FIFO order. The message has no index, so no log keeps it. */
  async multicastFifo(data: Uint8Array, traffic: Traffic, signal?: AbortSignal, check = 0): Promise<unknown> {
    this.#context.lifecycle.checkOpen()
    const messageClass = this.#class + classOf('fifo', false)
    return this.#sends.toGroup.send(bytesOf(data, this.payloadBytesMax), messageClass, signal, traffic, check)
  }

  async tell(
    incarnation: string,
    data: Uint8Array,
    traffic: Traffic,
    signal?: AbortSignal,
    check = 0,
  ): Promise<unknown> {
    this.#context.lifecycle.checkOpen()
    throwIfAborted(signal)
    if (this.#context.member(incarnation) === undefined) throw notMember()
    return this.#sends.to(incarnation).send(bytesOf(data, this.payloadBytesMax), this.#class, signal, traffic, check)
  }

  /** Like `tell`, without a promise. If it returns false, nothing is sent, and `tell` would wait or fail. */
  offer(incarnation: string, data: Uint8Array, { lane }: Traffic, check = 0): boolean {
    return this.#sends.queueTo(incarnation)?.offer(data, this.#class, lane, check) ?? false
  }

  /**
   * Calls `act` when the multicasts that are queued now have left the queue. A `CONTROL` message that `act` sends
   * therefore does not overtake them.
   */
  afterQueued(act: () => void): void {
    this.#sends.toGroup.after(act)
  }

  /** Like `afterQueued`, but waits only for the multicasts of this channel. */
  afterOwn(act: () => void): void {
    this.#sends.toGroup.after(act, send => tagOfClass(send.class) === this.tag)
  }

  /** Rejects those of `messages` that are still queued with ERR_TUTTI_ABORTED, and returns them. */
  withdraw(messages: ReadonlySet<Uint8Array>): Set<Uint8Array> {
    const error = new TuttiError('ERR_TUTTI_ABORTED', 'the message was withdrawn')
    return new Set(this.#sends.toGroup.withdraw(({ data }) => messages.has(data), error).map(({ data }) => data))
  }

  /** These messages are processed, so their sender's window can open. */
  consume(delivery: Delivery): void {
    this.#context.unread.consume(delivery)
  }

  countMalformed(): void {
    countDrop(this.#context.engine.counters, 'message')
  }
}
