import { inspect } from 'node:util'
import { AsyncScope } from '../../base/async-scope.js'
import { describeThrown, optionError, TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import { bytesOf } from '../../runtime/send-options.js'
import type { ChannelId } from '../../wire/channel-id.js'
import { frames, type HandlerFrame } from './nesting.js'
import { AnswerStatus, bufferOf, idsOf, type RequestPayload } from './payload.js'
import { type CallHandler, CallRequest } from './types.js'

/**
 * Bounds on the requests whose answers are not sent. A replica refuses more: if it hangs, it must not stop the others.
 */
const BACKLOG_MAX = 10_000
const BACKLOG_BYTES_MAX = 64 * 1_048_576
const ERROR_BYTES_MAX = 1_000
const POLL_MS = 20
/** How long a request waits for a loop that reads nothing, before that counts as a deadlock. */
const READER_STUCK_MS = 5_000

/** What a responder needs of the service. */
export interface ResponderHost {
  readonly context: MemberContext
  readonly answerBytesMax: number
  /** Whether the application's state and its replicated states are those of the group. */
  hasState(): boolean
  /** Resolves when the answer is sent, or is no longer needed. */
  respond(to: Member, id: number, status: AnswerStatus, data?: Uint8Array): Promise<unknown>
  onReaderStuck(tag: number): void
}

interface Job {
  readonly payload: RequestPayload
  readonly request: CallRequest
  /** The application has received the messages before the request. */
  isDue: boolean
}

/** Runs the handler of one channel: one request at a time, each after the messages that precede it. */
export class CallResponder {
  /** Resolves when this member is in the electorate. */
  readonly opened = Promise.withResolvers<void>()
  readonly channel: ChannelId
  readonly #handler: CallHandler
  readonly #scope = new AsyncScope()
  readonly #events: EventQueue
  readonly #host: ResponderHost
  readonly #jobs: Job[] = []
  #running: Job | undefined
  #requestsEnd = new AbortController()
  #backlog = 0
  #backlogBytes = 0
  #hasWarned = false
  #isPolling = false
  #stalledMs = 0

  constructor(channel: ChannelId, handler: CallHandler, events: EventQueue, host: ResponderHost) {
    this.channel = channel
    this.#handler = handler
    this.#events = events
    this.#host = host
    // An application need not await `answer`, and may leave at once.
    this.opened.promise.catch(() => {})
  }

  get isIdle(): boolean {
    return this.#backlog === 0
  }

  add(from: Member, index: number, payload: RequestPayload): void {
    if (this.#backlog >= BACKLOG_MAX || this.#backlogBytes >= BACKLOG_BYTES_MAX) return this.#refuse(from, payload.id)
    const request = new CallRequest(from, bufferOf(payload.data), index, this.#requestsEnd.signal)
    const job: Job = { payload, request, isDue: false }
    this.#backlog++
    this.#backlogBytes += payload.data.length
    this.#jobs.push(job)
    const reached = (): void => {
      job.isDue = true
      this.#run()
    }
    if (this.#events.hasReader) this.#events.mark(reached)
    else reached()
    if (!job.isDue) this.#poll()
  }

  /** Drops all requests. Their callers learn of it from a view. */
  abandon(): void {
    const requestsEnd = this.#requestsEnd
    this.#requestsEnd = new AbortController()
    for (const { payload } of this.#jobs.splice(0)) this.#release(payload.data.length)
    requestsEnd.abort()
  }

  /** Drops all requests, and tells their callers. */
  stop(reason: unknown): void {
    this.opened.reject(reason)
    for (const job of [this.#running, ...this.#jobs])
      if (job !== undefined) this.#host.respond(job.request.from, job.payload.id, AnswerStatus.STOPPED)
    this.abandon()
  }

  #run(): void {
    while (this.#running === undefined && this.#jobs.length > 0) {
      const isDue = this.#jobs[0].isDue || !this.#events.hasReader
      if (!isDue || !this.#host.hasState()) return this.#poll()
      this.#start(this.#jobs.shift()!)
    }
  }

  /** A synchronous handler finishes within this call, so that the next request also runs exactly at its place. */
  #start(job: Job): void {
    const { ancestors, ancestorChecks } = job.payload
    const frame: HandlerFrame = { member: this.#host, channels: [...idsOf(ancestors, ancestorChecks), this.channel] }
    const finish = (status: AnswerStatus, data: Uint8Array): void => {
      frame.channels = []
      this.#running = undefined
      this.#send(job, status, data)
    }
    const returned = (value: unknown): void =>
      finish(AnswerStatus.RETURNED, answerBytes(value, this.#host.answerBytesMax))
    const threw = (error: unknown): void => finish(AnswerStatus.THREW, errorBytes(error, this.#host.answerBytesMax))
    this.#running = job
    this.#stalledMs = 0
    try {
      const value = this.#scope.run(() => frames.run(frame, () => this.#handler(job.request)))
      if (isData(value)) return returned(value)
      Promise.resolve(value)
        .then(returned)
        .catch(threw)
        .then(() => this.#run())
    } catch (error) {
      threw(error)
    }
  }

  #send({ request, payload }: Job, status: AnswerStatus, data: Uint8Array): void {
    if (request.signal.aborted) return this.#release(payload.data.length)
    const bytes = data.length
    this.#backlogBytes += bytes - payload.data.length
    this.#host.respond(request.from, payload.id, status, data).then(() => this.#release(bytes))
  }

  #release(bytes: number): void {
    this.#backlogBytes -= bytes
    if (--this.#backlog === 0) this.#hasWarned = false
  }

  #refuse(from: Member, id: number): void {
    this.#host.respond(from, id, AnswerStatus.OVERLOADED)
    if (this.#hasWarned) return
    this.#hasWarned = true
    const problem = `the handler for calls is ${this.#backlog} requests behind, so this member skips further requests`
    this.#host.context.reporter.warn('TUTTI_CALLS_REFUSED', `${problem}. Check whether the handler hangs`)
  }

  /** The next request waits for the state, or for the application's reader. */
  #poll(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    const { taken } = this.#events
    this.#host.context.driver.after(POLL_MS, () => {
      this.#isPolling = false
      const isStalled = this.#jobs[0]?.isDue === false && this.#events.isHolding && taken === this.#events.taken
      this.#stalledMs = isStalled ? this.#stalledMs + POLL_MS : 0
      if (this.#stalledMs >= READER_STUCK_MS) {
        this.#stalledMs = 0
        this.#host.onReaderStuck(this.channel.tag)
      }
      this.#run()
    })
  }
}

const isData = (value: unknown): value is Uint8Array | string =>
  typeof value === 'string' || value instanceof Uint8Array

function answerBytes(value: unknown, bytesMax: number): Uint8Array {
  if (isData(value)) return bytesOf(value, bytesMax)
  throw optionError(`a handler must return a string or a Uint8Array, not ${inspect(value)}`)
}

function errorBytes(error: unknown, bytesMax: number): Uint8Array {
  const code = error instanceof TuttiError ? ` (${error.code})` : ''
  const text = describeThrown(error, thrown =>
    thrown instanceof Error ? `${thrown.name}: ${thrown.message}${code}` : inspect(thrown),
  )
  return Buffer.from(text).subarray(0, Math.min(ERROR_BYTES_MAX, bytesMax))
}
