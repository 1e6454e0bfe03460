import { inspect } from 'node:util'
import { type Channel, type Message, TuttiError } from 'tutti'
import { aborted, NOTHING, onAbort } from '../../../base/async.js'
import { type Timer, TimerHeap } from '../../../runtime/timer-heap.js'
import type { Waiting } from '../../../runtime/wait-monitor.js'
import { NO_LISTENER, REPLY } from '../../../services/requests/messages.js'
import type { OutgoingRequests } from '../../../services/requests/outgoing.js'
import { OutgoingRequest } from '../../../services/requests/outgoing-request.js'
import type { RequestRoute } from '../../../services/requests/route.js'
import type { RequestTally } from '../../../services/requests/tally.js'
import type { RequestTarget } from '../../../services/requests/target.js'
import { COLLECT_MS } from '../../../services/responders/announcers.js'
import type { ResponderDirectory } from '../../../services/responders/directory.js'
import { errorOf, readerOf } from './codec.js'

/** Holding back a joiner's burst takes at most a tenth of a request's time, because the handler may need the rest. */
const HELD_TIMEOUT_MS_MIN = 10 * COLLECT_MS

export const TIMEOUT_MS = 10_000

/** A call of `bus.request`, with its arguments checked and its data encoded. */
export interface RequestCall {
  readonly topic: string
  readonly frame: Uint8Array
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
}

/** Makes the requests of one bus, and ends them at their deadlines. */
export class Requester {
  readonly channel: Channel
  readonly outgoing: OutgoingRequests
  readonly directory: ResponderDirectory
  readonly openMax: number
  /** Counts the requests that have no responder. */
  readonly unrouted: RequestTally
  readonly #deadlines = new TimerHeap<PendingRequest>()
  #alarmAtMs = Number.POSITIVE_INFINITY
  /** Why no more requests are sent. */
  closedBy: TuttiError | undefined

  /** @throws TuttiError in a Byzantine group */
  constructor(channel: Channel, openMax: number) {
    const { requests, responders } = channel.group.internals.requestServices
    this.channel = channel
    this.outgoing = requests.outgoing
    this.directory = responders.directory
    this.openMax = openMax
    this.unrouted = requests.tallies.of(channel.name, null)
  }

  /**
   * @param elapsedMs  how long the call has waited for `join`
   * @throws TuttiError if the request cannot be made
   */
  request(call: RequestCall, elapsedMs = 0): Promise<unknown> {
    const { lifecycle, clock } = this.channel.group.internals
    lifecycle.check(call.signal)
    const request = new PendingRequest(this, call, clock.now() - elapsedMs)
    this.outgoing.submit(request)
    this.#deadlines.add(request)
    if (request.dueMs < this.#alarmAtMs) this.#setAlarm()
    if (call.signal !== undefined) request.cancelOn(call.signal)
    return request.reply
  }

  /** Rejects the requests that have not been sent. The others still get their replies. */
  close(error: TuttiError): void {
    this.closedBy = error
    for (const request of this.outgoing.backlog.requests)
      if (request instanceof PendingRequest && request.requester === this) request.reject(error)
  }

  onEnded(request: PendingRequest): void {
    this.#deadlines.delete(request)
  }

  #setAlarm(): void {
    const { internals } = this.channel.group
    internals.cancel(this.#expire)
    this.#alarmAtMs = this.#deadlines.firstDueMs
    if (Number.isFinite(this.#alarmAtMs)) internals.after(this.#alarmAtMs - internals.clock.now(), this.#expire)
  }

  readonly #expire = (): void => {
    const due = this.#deadlines.expired(this.channel.group.internals.clock.now())
    // The latest first, or the place of each would go to a request that has expired too.
    for (const request of due.sort((a, b) => b.position - a.position)) request.expire()
    this.#setAlarm()
  }
}

class PendingRequest extends OutgoingRequest implements Timer {
  readonly requester: Requester
  readonly reply: Promise<unknown>
  readonly dueMs: number
  heapIndex = 0
  readonly #call: RequestCall
  #resolve!: (reply: unknown) => void
  #reject!: (error: TuttiError) => void
  #detach = NOTHING

  constructor(requester: Requester, call: RequestCall, calledAtMs: number) {
    super(call.frame, calledAtMs)
    this.requester = requester
    this.dueMs = calledAtMs + call.timeoutMs
    this.#call = call
    this.reply = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  findRoute(): RequestRoute {
    const { topic, timeoutMs } = this.#call
    return this.requester.directory.routeOf(this.requester.channel.name, topic, timeoutMs < 2 * COLLECT_MS)
  }

  /** A request cannot be taken back, so a burst must not fill the queues of the responders that are heard of first. */
  get openMax(): number {
    const { directory, openMax } = this.requester
    return directory.mayBeIncomplete && this.#call.timeoutMs >= HELD_TIMEOUT_MS_MIN ? 1 : openMax
  }

  get hasTimeout(): boolean {
    return this.dueMs !== Number.POSITIVE_INFINITY
  }

  tallyOn({ targets }: RequestRoute): RequestTally {
    return targets.length > 0 ? targets[0].tally : this.requester.unrouted
  }

  cancelOn(signal: AbortSignal): void {
    this.signal = signal
    this.#detach = onAbort(signal, () => this.reject(aborted(signal, this.#describe())))
  }

  expire(): void {
    this.reject(this.#timeoutError())
  }

  onAnswer(kind: number, message: Message<'told'>, target: RequestTarget): void {
    if (kind === NO_LISTENER) return this.#retryWithout(target)
    if (kind !== REPLY) return this.#fail(handlerThrew(this.#call.topic, message))
    try {
      this.#resolve(readerOf(message).readAll())
    } catch (cause) {
      this.requester.channel.countMalformed()
      const problem = `the reply of ${message.from.name} is malformed`
      return this.#fail(new TuttiError('ERR_TUTTI_FATE_UNKNOWN', problem, { cause }))
    }
    this.#end(undefined)
  }

  onUndelivered(error: TuttiError, target: RequestTarget): void {
    if (error.code === 'ERR_TUTTI_NOT_MEMBER') this.#retryWithout(target)
    else this.#fail(error)
  }

  reject(error: TuttiError): void {
    this.requester.outgoing.giveUp(this)
    this.#fail(error)
  }

  /** A request with the default timeout needs no report on a missing responder, because it soon fails. */
  waiting(route: RequestRoute, waitedMs: number): Waiting | undefined {
    if (route.targets.length > 0) return this.behindLimit('request', route, waitedMs, RAISE_LIMIT)
    if (waitedMs < TIMEOUT_MS || this.#call.timeoutMs <= TIMEOUT_MS) return undefined
    const remedy = `${noResponder(this.#call.topic)}${this.#whyNoResponder}`
    return { call: 'request', reason: 'responder', members: [], remedy }
  }

  #describe(): string {
    const request = `the request to ${inspect(this.#call.topic)}`
    if (this.target !== undefined) return `${request} has had no reply from ${this.target.callee.member.name}`
    if (this.findRoute().targets.length === 0) return `${request} has found no responder`
    return `${request} has not been sent, because no responder had room for it`
  }

  #timeoutError(): TuttiError {
    const within = `within ${this.#call.timeoutMs} ms`
    if (this.target === undefined && this.findRoute().targets.length === 0)
      return new TuttiError(
        'ERR_TUTTI_NO_LISTENER',
        `${noResponder(this.#call.topic)} ${within}${this.#whyNoResponder}`,
      )
    const sentences = [`${this.#describe()} ${within} (timeoutMs)`]
    if (this.target === undefined) sentences.push('No handler has run')
    if (this.#isCutOff) sentences.push(`Meanwhile, ${NO_QUORUM}`)
    else if (this.target === undefined)
      sentences.push(`Add responders, or ${RAISE_LIMIT}, which is ${this.requester.openMax}`)
    return new TuttiError('ERR_TUTTI_TIMEOUT', sentences.join('. '))
  }

  get #isCutOff(): boolean {
    return !this.requester.channel.group.internals.reachesQuorum
  }

  /** The rest of a text that begins with `noResponder`. */
  get #whyNoResponder(): string {
    if (this.#isCutOff) return `, and ${NO_QUORUM}`
    const absence = this.requester.directory.explainAbsence(this.requester.channel.name, this.#call.topic)
    return absence === undefined ? `. ${RESPOND}` : `: ${absence}. Check the process and the network there`
  }

  #retryWithout(target: RequestTarget): void {
    this.requester.directory.forget(target)
    this.onRefused()
  }

  onRefused(): void {
    const { closedBy, outgoing } = this.requester
    if (closedBy === undefined) outgoing.retry(this)
    else this.#fail(closedBy)
  }

  /** Ends a request whose handler is known not to be running. */
  #fail(error: TuttiError): void {
    this.#reject(error)
    this.#end(error)
  }

  #end(error: TuttiError | undefined): void {
    this.#detach()
    this.requester.onEnded(this)
    this.requester.outgoing.end(this, error)
  }
}

const RAISE_LIMIT = "raise the bus's option openRequestsMax"
const NO_QUORUM = 'this member cannot reach a quorum of its group. Check the network and the other members'
const RESPOND = 'Check the topic, and that a member has called `respond` on a bus with the same name'

const noResponder = (topic: string): string => `no responder for ${inspect(topic)} has appeared`

function handlerThrew(topic: string, message: Message): TuttiError {
  const cause = errorOf(message)
  const problem = `the handler for ${inspect(topic)} at ${message.from.name} threw: ${cause.message}`
  return new TuttiError('ERR_TUTTI_ANSWER', problem, { cause })
}

/** Makes a request once the member has joined. Until then it has no clock, so a real timer limits the wait. */
export function requestAfterJoin(call: RequestCall, joined: Promise<void>, open: () => Requester): Promise<unknown> {
  const { topic, timeoutMs, signal } = call
  const calledAtMs = Date.now()
  const stillJoining = `the request to ${inspect(topic)} has not been sent, because this member is still joining`
  return new Promise(resolve => {
    let isWaiting = true
    const endWait = (result: () => Promise<unknown>): void => {
      if (!isWaiting) return
      isWaiting = false
      clearTimeout(timer)
      detach()
      resolve((async () => result())())
    }
    const fail = (error: unknown): void => endWait(() => Promise.reject(error))
    const expire = (): void => fail(new TuttiError('ERR_TUTTI_NO_LISTENER', `${stillJoining} after ${timeoutMs} ms`))
    const timer = timeoutMs < 2 ** 31 ? setTimeout(expire, timeoutMs) : undefined
    const detach = onAbort(signal, () => fail(aborted(signal!, stillJoining)))
    const request = (requester: Requester): Promise<unknown> =>
      // A simulated time of day lies far in the past, so real time does not count there.
      requester.request(call, Math.max(0, requester.channel.group.internals.clock.timeOfDay() - calledAtMs))
    void joined.then(() => endWait(() => request(open())))
  })
}
