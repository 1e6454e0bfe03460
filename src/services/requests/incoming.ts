// Two members that ask each other back would deadlock if all their requests shared one limit: each has filled it with
// requests whose listeners wait for a request in the other direction. So the requests that a listener makes have a
// limit of their own. An `AsyncLocalStorage` tells which listener makes a request, but is slow before Node.js 24.
// Therefore only the listeners in the second half of a caller's limit are tracked. That half can always proceed, and
// makes room for the rest.
import { OnDemandStorage } from '../../base/on-demand-storage.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { tooLarge } from '../../runtime/send-options.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { IN_ORDER } from '../../runtime/traffic.js'
import { type ListenerRun, OPEN_REQUESTS_MAX } from './limit.js'
import { FAILED, frameOf, NO_LISTENER, REASON_CHARACTERS_MAX, REPLY, writeHeader } from './messages.js'
import type { RequestEnding } from './request.js'

const runs = new OnDemandStorage<ListenerRun>()

export const currentRun = (): ListenerRun | undefined => runs.current

/** A member that sends requests to this one. */
export class RemoteCaller {
  /** The number of its last request that has arrived. */
  lastId: number | undefined
  /** How many of its requests have not been answered. */
  held = 0
  /** Those of them that are tracked. */
  readonly #tracked = new Set<ListenerRun>()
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

  /** Calls the listener for a request. */
  handle<T>(request: IncomingRequest, listener: () => T): T {
    if (this.held <= OPEN_REQUESTS_MAX / 2) return listener()
    const run = request.track()
    this.#tracked.add(run)
    return runs.begin(run, listener)
  }

  /** @throws TuttiError if the frame is too large */
  answer(frame: Uint8Array, run: ListenerRun | undefined): void {
    const channel = this.#channel
    if (frame.length > this.answerBytesMax) throw tooLarge(frame.length, this.answerBytesMax)
    this.held--
    if (run !== undefined && this.#tracked.delete(run)) runs.end(this.#context.driver)
    if (channel.offer(this.#incarnation, frame, IN_ORDER)) return
    channel.tell(this.#incarnation, frame, IN_ORDER).catch(this.#context.onSendError)
  }

  /** One of the two members has left, so the listeners that never answer must not keep the storage enabled. */
  close(): void {
    for (const _ of this.#tracked) runs.end(this.#context.driver)
    this.#tracked.clear()
    runs.disableIfIdle()
  }
}

/** A request of another member, until its answer. */
export class IncomingRequest implements RequestEnding {
  readonly from: Member
  readonly #caller: RemoteCaller
  readonly #id: number
  #run: ListenerRun | undefined

  constructor(from: Member, caller: RemoteCaller, id: number) {
    this.from = from
    this.#caller = caller
    this.#id = id
    caller.lastId = id
    caller.held++
  }

  get answerBytesMax(): number {
    return this.#caller.answerBytesMax
  }

  /** Calls the application's listener or handler. */
  handle<T>(listener: () => T): T {
    return this.#caller.handle(this, listener)
  }

  /** The run is not this object, because a timer that the listener starts keeps it. */
  track(): ListenerRun {
    this.#run = {}
    return this.#run
  }

  /** @throws TuttiError if the frame is too large. The request then still needs an answer */
  answer(kind: number, frame: Uint8Array): void {
    writeHeader(frame, kind, this.#id, 0)
    this.#caller.answer(frame, this.#run)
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
    this.fail(frameOf(String(error).slice(0, REASON_CHARACTERS_MAX)))
  }

  /** Sends as much of a failure's description as fits into a message. */
  fail(frame: Uint8Array): void {
    this.answer(FAILED, frame.subarray(0, this.answerBytesMax))
  }
}
