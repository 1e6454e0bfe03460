// Two members that ask each other back would deadlock if all their requests shared one limit: each has filled it with
// requests whose listeners wait for a request in the other direction. So the requests that a listener makes have a
// limit of their own. An `AsyncLocalStorage` tells which listener makes a request, but each run takes time.
// Therefore only the listeners in the second half of a caller's limit are tracked. That half can always proceed, and
// makes room for the rest.
//
// A member does not know its callers' limits, so it goes by its own lowest one. That is enough: in a cycle of members
// that wait for each other, at least one has a limit that is no higher than its caller's.
import { AsyncLocalStorage } from 'node:async_hooks'
import { describeThrown, TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { tooLarge } from '../../runtime/send-options.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { IN_ORDER } from '../../runtime/traffic.js'
import type { ListenerRun } from './limit.js'
import { FAILED, frameOf, NO_LISTENER, REASON_CHARACTERS_MAX, REPLY, writeHeader } from './messages.js'
import type { RequestEnding } from './request.js'
import type { RequestTallies, RequestTally } from './tally.js'

const runs = new AsyncLocalStorage<ListenerRun>()

export const currentRun = (): ListenerRun | undefined => runs.getStore()

interface UnansweredAsks {
  count: number
}

/** A member that sends requests to this one. */
export class RemoteCaller {
  /** The number of its last request that has arrived. */
  lastId: number | undefined
  /** How many of its requests have not been answered. */
  held = 0
  /** By number: its requests to responders that were not answered at once, and for which it still waits. */
  readonly awaited = new Map<number, IncomingRequest>()
  /** Its calls of `ask` that a listener has yet to answer. `close` ends them all, and replaces this object. */
  asks: UnansweredAsks = { count: 0 }
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #incarnation: string

  constructor(incarnation: string, channel: ServiceChannel, context: MemberContext) {
    this.#incarnation = incarnation
    this.#channel = channel
    this.#context = context
  }

  get answerBytesMax(): number {
    return this.#channel.payloadBytesMax
  }

  /** @throws TuttiError if the frame is too large */
  answer(frame: Uint8Array): void {
    const channel = this.#channel
    if (frame.length > this.answerBytesMax) throw tooLarge(frame.length, this.answerBytesMax)
    this.held--
    if (channel.offer(this.#incarnation, frame, IN_ORDER)) return
    channel.tell(this.#incarnation, frame, IN_ORDER).catch(this.#context.onSendError)
  }

  /** One of the two members is out of the group, so no answer will reach the caller. */
  close(tallies: RequestTallies): void {
    // A listener may forget such a request, whereas the end of a handler is seen.
    if (this.asks.count > 0) tallies.ofAsk.running -= this.asks.count
    this.asks = { count: 0 }
    for (const request of this.awaited.values()) request.onGivenUp()
  }
}

/** A request of another member, until its answer. */
export class IncomingRequest implements RequestEnding {
  readonly from: Member
  readonly #caller: RemoteCaller
  readonly #id: number
  /** Called if the caller gives up. */
  onAbandoned: (() => void) | undefined
  /** Undefined unless its listener is tracked. It is not this object, because a timer of the listener keeps it. */
  readonly #run: ListenerRun | undefined
  /** Set when the handler begins. */
  #tally: RequestTally | undefined
  /** For `ask`: where it counts at its caller. */
  #asks: UnansweredAsks | undefined
  #state: 'new' | 'awaited' | 'given up' = 'new'
  #controller: AbortController | undefined

  /** @param lowestLimit  the lowest limit of open requests with which this member calls others */
  constructor(from: Member, caller: RemoteCaller, id: number, lowestLimit: number) {
    this.from = from
    this.#caller = caller
    this.#id = id
    caller.lastId = id
    this.#run = ++caller.held > lowestLimit / 2 ? {} : undefined
  }

  get answerBytesMax(): number {
    return this.#caller.answerBytesMax
  }

  get isGivenUp(): boolean {
    return this.#state === 'given up'
  }

  /** It is created on demand, because a signal costs about as much as the rest of a request. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.isGivenUp) this.#abort()
    }
    return this.#controller.signal
  }

  /** Undefined unless the handler has read its signal, and that is aborted. */
  get abortReason(): unknown {
    return this.#controller?.signal.reason
  }

  /** Calls the application's listener or handler. */
  handle<T>(tally: RequestTally, listener: () => T): T {
    this.#tally = tally
    tally.running++
    return this.#run === undefined ? listener() : runs.run(this.#run, listener)
  }

  /** Like `handle`, for the listeners of `ask`. */
  emit<T>(tally: RequestTally, listeners: () => T): T {
    this.#asks = this.#caller.asks
    this.#asks.count++
    return this.handle(tally, listeners)
  }

  /** The answer comes later. Until then, the caller may give up. */
  defer(): void {
    this.#state = 'awaited'
    this.#caller.awaited.set(this.#id, this)
  }

  onGivenUp(): void {
    this.#state = 'given up'
    this.#caller.awaited.delete(this.#id)
    this.onAbandoned?.()
    // The signal's listeners must not run in the middle of a view change.
    if (this.#controller !== undefined) queueMicrotask(() => this.#abort())
  }

  /** @throws TuttiError if the frame is too large. The request then still needs an answer */
  answer(kind: number, frame: Uint8Array): void {
    writeHeader(frame, kind, this.#id, 0)
    this.#caller.answer(frame)
    if (this.#state === 'awaited') this.#caller.awaited.delete(this.#id)
    if (this.#tally !== undefined) this.#count(this.#tally, kind)
  }

  #count(tally: RequestTally, kind: number): void {
    const hasLostCaller = this.#asks !== undefined && this.#asks !== this.#caller.asks
    if (this.#asks !== undefined) this.#asks.count--
    if (!hasLostCaller) tally.running--
    if (kind === NO_LISTENER) return
    tally.handled[hasLostCaller || this.isGivenUp ? 'given-up' : kind === REPLY ? 'replied' : 'threw']++
  }

  refuse(): void {
    this.answer(NO_LISTENER, frameOf(''))
  }

  reply(data: Uint8Array | string): void {
    const frame = frameOf(data)
    try {
      this.answer(REPLY, frame)
    } catch (error) {
      this.onFailed(error)
    }
  }

  onFailed(error: unknown): void {
    this.fail(frameOf(describeThrown(error, String).slice(0, REASON_CHARACTERS_MAX)))
  }

  /** Sends as much of a failure's description as fits into a message. */
  fail(frame: Uint8Array): void {
    this.answer(FAILED, frame.subarray(0, this.answerBytesMax))
  }

  #abort(): void {
    this.#controller!.abort(new TuttiError('ERR_TUTTI_ABORTED', `${this.from.name} no longer waits for the reply`))
  }
}
