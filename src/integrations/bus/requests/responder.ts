import { inspect } from 'node:util'
import type { Channel, Message } from 'tutti'
import { deferred, NOTHING, onAbort } from '../../../base/async.js'
import { AsyncScope } from '../../../base/async-scope.js'
import type { IncomingRequest } from '../../../services/requests/incoming.js'
import { REPLY } from '../../../services/requests/messages.js'
import { failureFrame, readerOf, replyFrame } from './codec.js'
import type { RequestHandler, Responder } from './types.js'

/** Runs a handler for the requests to one pattern. */
export class TopicResponder implements Responder {
  readonly closed: Promise<void>
  readonly #pattern: string
  readonly #handler: RequestHandler
  readonly #scope = new AsyncScope()
  readonly #ended = deferred<void>()
  #state: 'joining' | 'open' | 'closing' = 'joining'
  #detach = NOTHING
  /** Stops the requests, and reports handlers that take long to finish. */
  #withdraw = NOTHING
  #running = 0

  constructor(pattern: string, handler: RequestHandler, signal: AbortSignal | undefined) {
    this.#pattern = pattern
    this.#handler = handler
    this.closed = this.#ended.promise
    if (signal?.aborted) void this.close()
    else this.#detach = onAbort(signal, this.close)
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
    const { responders } = internals.requestServices
    const { lifecycle } = channel.group.internals
    if (lifecycle.isLeaving) throw lifecycle.error
    const withdraw = responders.open(channel.name, this.#pattern, (request, message) => {
      this.#run(request, message, channel)
    })
    const remedy =
      `a handler for ${inspect(this.#pattern)} is still running although its responder is closing. ` +
      'Do not await `close` or `leave` inside a handler'
    this.#state = 'open'
    this.#withdraw = () => {
      withdraw()
      if (this.#running > 0) void internals.watchTask(this.closed, remedy)
    }
    void this.closed.then(internals.beforeLeaving(this.close))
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

  #run(request: IncomingRequest, message: Message<'told'>, channel: Channel): void {
    const reader = readerOf(message)
    let topic: string
    let data: unknown
    try {
      topic = reader.read() as string
      data = reader.readAll()
      if (typeof topic !== 'string') throw new TypeError('a request begins with its topic')
    } catch (error) {
      channel.countMalformed()
      return request.fail(failureFrame(error))
    }
    this.#running++
    try {
      const handle = (): unknown => this.#handler(data, { topic, from: request.from })
      const result = this.#scope.run(() => request.handle(handle))
      if (typeof (result as PromiseLike<unknown> | undefined)?.then !== 'function') return this.#reply(request, result)
      Promise.resolve(result).then(
        reply => this.#reply(request, reply),
        error => this.#fail(request, error),
      )
    } catch (error) {
      this.#fail(request, error)
    }
  }

  #reply(request: IncomingRequest, reply: unknown): void {
    try {
      request.answer(REPLY, replyFrame(reply, request.answerBytesMax))
    } catch (error) {
      return this.#fail(request, error)
    }
    this.#onFinished()
  }

  #fail(request: IncomingRequest, error: unknown): void {
    request.fail(failureFrame(error))
    this.#onFinished()
  }

  #onFinished(): void {
    if (--this.#running === 0 && this.#state === 'closing') this.#ended.resolve()
  }
}
