import { inspect } from 'node:util'
import type { Channel, Member, Message } from 'tutti'
import { deferred, NOTHING, onAbort } from '../../../base/async.js'
import { AsyncScope } from '../../../base/async-scope.js'
import type { IncomingRequest } from '../../../services/requests/incoming.js'
import { REPLY } from '../../../services/requests/messages.js'
import type { RequestTally } from '../../../services/requests/tally.js'
import { failureFrame, readerOf, replyFrame } from './codec.js'
import { isAbort } from './failure.js'
import type { LateFailures } from './late-failures.js'
import type { RequestHandler, Responder, TopicRequest } from './types.js'

class HandledRequest implements TopicRequest {
  readonly topic: string
  readonly from: Member
  readonly #request: IncomingRequest

  constructor(topic: string, request: IncomingRequest) {
    this.topic = topic
    this.from = request.from
    this.#request = request
  }

  get signal(): AbortSignal {
    return this.#request.signal
  }

  /** Lets a handler send this object on, like a plain one. */
  toJSON(): Omit<TopicRequest, 'signal'> {
    return { topic: this.topic, from: this.from }
  }
}

/** Runs a handler for the requests to one pattern. */
export class TopicResponder implements Responder {
  readonly closed: Promise<void>
  readonly #pattern: string
  readonly #handler: RequestHandler
  readonly #lateFailures: LateFailures
  readonly #scope = new AsyncScope()
  readonly #ended = deferred<void>()
  #state: 'joining' | 'open' | 'closing' = 'joining'
  #detach = NOTHING
  /** Stops the requests, and reports handlers that take long to finish. */
  #withdraw = NOTHING
  #running = 0
  /** Both are set when the responder opens. */
  #channel!: Channel
  #tally!: RequestTally

  constructor(pattern: string, handler: RequestHandler, signal: AbortSignal | undefined, lateFailures: LateFailures) {
    this.#lateFailures = lateFailures
    this.#pattern = pattern
    this.#handler = handler
    this.closed = this.#ended.promise
    if (signal?.aborted) void this.close()
    else this.#detach = onAbort(signal, this.close)
  }

  get isRunning(): boolean {
    return this.#running > 0
  }

  /** @throws TuttiError if this member cannot respond */
  open(channel: Channel): void {
    try {
      if (this.#state === 'joining') this.#open(channel)
    } catch (error) {
      this.fail(error)
      throw error
    }
  }

  #open(channel: Channel): void {
    const { internals } = channel.group
    const { requests, responders } = internals.requestServices
    const { lifecycle } = channel.group.internals
    if (lifecycle.isLeaving) throw lifecycle.error
    const withdraw = responders.open(channel.name, this.#pattern, (request, message) => this.#run(request, message))
    this.#channel = channel
    this.#tally = requests.tallies.of(channel.name, this.#pattern)
    const remedy =
      `a handler for ${inspect(this.#pattern)} is still running although its responder is closing. ` +
      'Do not await `close` or `leave` inside a handler'
    this.#state = 'open'
    this.#withdraw = () => {
      withdraw()
      if (this.#running > 0) void internals.watchTask(this.closed, remedy)
    }
    void this.closed.then(internals.beforeLeaving(this.close))
    void this.closed.then(internals.finishBeforeLeaving(() => (this.isRunning ? this.closed : undefined)))
  }

  /** The responder could not open. */
  fail(error: unknown): void {
    this.#ended.reject(error)
    void this.close().catch(NOTHING)
  }

  readonly close = (): Promise<void> => {
    if (this.#state === 'closing') return this.closed
    this.#state = 'closing'
    this.#detach()
    this.#withdraw()
    if (this.#running === 0) this.#ended.resolve()
    return this.closed
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #run(request: IncomingRequest, message: Message<'told'>): void {
    const reader = readerOf(message)
    let handled: HandledRequest
    let data: unknown
    try {
      const topic = reader.read()
      data = reader.readAll()
      if (typeof topic !== 'string') throw new TypeError('a request begins with its topic')
      handled = new HandledRequest(topic, request)
    } catch (error) {
      this.#channel.countMalformed()
      return request.fail(failureFrame(error, request.answerBytesMax))
    }
    this.#running++
    try {
      const handle = (): unknown => this.#handler(data, handled)
      const result = this.#scope.run(() => request.handle(this.#tally, handle))
      const isPending = typeof (result as PromiseLike<unknown> | undefined)?.then === 'function'
      if (!isPending) return this.#reply(request, handled, result)
      request.defer()
      Promise.resolve(result).then(
        reply => this.#reply(request, handled, reply),
        error => this.#fail(request, handled, error),
      )
    } catch (error) {
      this.#fail(request, handled, error)
    }
  }

  #reply(request: IncomingRequest, handled: TopicRequest, reply: unknown): void {
    try {
      request.answer(REPLY, replyFrame(reply, request.answerBytesMax))
    } catch (error) {
      return this.#fail(request, handled, error)
    }
    this.#onFinished()
  }

  #fail(request: IncomingRequest, handled: TopicRequest, error: unknown): void {
    request.fail(failureFrame(error, request.answerBytesMax))
    this.#onFinished()
    if (request.isGivenUp && !isAbort(error, request.abortReason))
      this.#lateFailures.report(this.#channel.group, handled, error)
  }

  #onFinished(): void {
    if (--this.#running === 0 && this.#state === 'closing') this.#ended.resolve()
  }
}
