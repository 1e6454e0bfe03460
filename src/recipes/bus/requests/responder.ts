import { inspect } from 'node:util'
import type { Channel, Member, Message } from 'tutti'
import { NOTHING, onAbort } from '../../../base/async.js'
import { AsyncScope } from '../../../base/async-scope.js'
import type { HandlerPool } from '../../../services/requests/handler-pool.js'
import type { IncomingRequest } from '../../../services/requests/incoming.js'
import { REPLY } from '../../../services/requests/messages.js'
import { COLLECT_MS } from '../../../services/responders/announcers.js'
import { failureFrame, readerOf, replyFrame } from './codec.js'
import { isAbort } from './failure.js'
import type { LateFailures } from './late-failures.js'
import type { RequestHandler, Responder, RespondOptions, TopicRequest } from './types.js'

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
  readonly #ended = Promise.withResolvers<void>()
  readonly #runningMax: number
  /** 'draining': it is closed, but requests still wait for a handler. 'closing': only the running ones are left. */
  #state: 'joining' | 'open' | 'draining' | 'closing' = 'joining'
  #detach = NOTHING
  /** Stops the requests. */
  #withdraw = NOTHING
  /** Both are set when the responder opens. */
  #channel!: Channel
  #pool: HandlerPool | undefined

  constructor(pattern: string, handler: RequestHandler, options: RespondOptions, lateFailures: LateFailures) {
    const { runningMax = Number.POSITIVE_INFINITY, signal } = options
    this.#lateFailures = lateFailures
    this.#pattern = pattern
    this.#handler = handler
    this.#runningMax = runningMax
    this.closed = this.#ended.promise
    if (signal?.aborted) void this.close()
    else this.#detach = onAbort(signal, this.close)
  }

  get isRunning(): boolean {
    return this.#pool !== undefined && this.#pool.running > 0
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
    this.#withdraw = responders.open(channel.name, this.#pattern, (request, message) => this.#accept(request, message))
    const pool = requests.openPool(channel.name, this.#pattern, this.#runningMax, this.#onProgress)
    this.#channel = channel
    this.#pool = pool
    this.#state = 'open'
    void this.closed.then(() => requests.closePool(pool))
    void this.closed.then(internals.beforeLeaving(this.close))
    void this.closed.then(internals.finishBeforeLeaving(() => (this.isRunning ? this.closed : undefined)))
  }

  /** The responder could not open. */
  fail(error: unknown): void {
    this.#ended.reject(error)
    void this.close().catch(NOTHING)
  }

  readonly close = (): Promise<void> => {
    if (this.#state === 'draining' || this.#state === 'closing') return this.closed
    this.#state = 'draining'
    this.#detach()
    this.#withdraw()
    if (this.#pool?.hasQueue) this.#findOthers()
    this.#onProgress()
    return this.closed
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Hands the queue to other responders, and works on it until there are any. The first search only asks the other
   * members, and they may be closing their responders too. So each result is used after their notices have had time.
   */
  #findOthers(): void {
    const { name, group } = this.#channel
    const { directory } = group.internals.requestServices.responders
    const hasOther = (topic: string): boolean => directory.routeOf(name, topic, true).targets.length > 0
    for (const { topic } of this.#pool!.queued) hasOther(topic)
    group.internals.after(COLLECT_MS, () => {
      this.#pool!.refuse(hasOther)
      if (this.#state === 'draining') this.#findOthers()
    })
  }

  readonly #onProgress = (): void => {
    if (this.#state === 'draining' && !this.#pool?.hasQueue) {
      this.#state = 'closing'
      const remedy =
        `a handler for ${inspect(this.#pattern)} is still running although its responder is closing. ` +
        'Do not await `close` or `leave` inside a handler'
      if (this.isRunning) void this.#channel.group.internals.watchTask(this.closed, remedy)
    }
    if (this.#state === 'closing' && !this.isRunning) this.#ended.resolve()
  }

  #accept(request: IncomingRequest, message: Message<'told'>): void {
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
    if (this.#pool!.enter()) this.#run(request, handled, data, undefined)
    else this.#enqueue(request, handled, data)
  }

  #enqueue(request: IncomingRequest, handled: TopicRequest, data: unknown): void {
    const start = (queuedAtMs: number): void => this.#run(request, handled, data, queuedAtMs)
    this.#pool!.enqueue({ request, topic: handled.topic, start })
  }

  #run(request: IncomingRequest, handled: TopicRequest, data: unknown, queuedAtMs: number | undefined): void {
    const pool = this.#pool!
    try {
      const handle = (): unknown => this.#handler(data, handled)
      const result = this.#scope.run(() => request.handle(pool.tally, handle))
      if (typeof (result as PromiseLike<unknown> | undefined)?.then === 'function') {
        request.defer()
        return void Promise.resolve(result).then(
          reply => {
            this.#reply(request, handled, reply)
            pool.onFinished(request, queuedAtMs)
          },
          error => {
            this.#fail(request, handled, error)
            pool.onFinished(request, queuedAtMs)
          },
        )
      }
      this.#reply(request, handled, result)
    } catch (error) {
      this.#fail(request, handled, error)
    }
    pool.onFinished(request, queuedAtMs)
  }

  #reply(request: IncomingRequest, handled: TopicRequest, reply: unknown): void {
    try {
      request.answer(REPLY, replyFrame(reply, request.answerBytesMax))
    } catch (error) {
      this.#fail(request, handled, error)
    }
  }

  #fail(request: IncomingRequest, handled: TopicRequest, error: unknown): void {
    request.fail(failureFrame(error, request.answerBytesMax))
    if (request.isGivenUp && !isAbort(error, request.abortReason))
      this.#lateFailures.report(this.#channel.group, handled, error)
  }
}
