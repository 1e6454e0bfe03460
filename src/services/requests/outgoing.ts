import type { Message } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { tooLarge } from '../../runtime/send-options.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { REQUEST } from '../../runtime/traffic.js'
import type { ListenerRun } from './limit.js'
import { writeHeader } from './messages.js'
import type { OutgoingRequest, Place } from './outgoing-request.js'
import { RequestQueue } from './request-queue.js'
import { Callee, type RequestRoute, type RequestTarget } from './route.js'

const POLL_MS = 500

type Sent = Extract<Place, { is: 'sent' }>

const byPosition = (a: OutgoingRequest, b: OutgoingRequest): number => a.position - b.position

/**
 * The requests of this member that have not ended. A request gets its target only when one has room, so a slow member
 * takes no share of a backlog. It gets its number at the same time, so the numbers rise along each direct stream.
 */
export class OutgoingRequests {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  /** By incarnation. */
  readonly #callees = new Map<string, Callee>()
  readonly #queues = new Map<RequestRoute, Map<ListenerRun | undefined, RequestQueue>>()
  /** The requests that wait for `#reroute`. */
  readonly #returned = new Set<OutgoingRequest>()
  #areRoutesStale = false
  #lastPosition = 0
  #lastId = 0

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  get callees(): Iterable<Callee> {
    return this.#callees.values()
  }

  calleeOf(member: Member): Callee {
    let callee = this.#callees.get(member.incarnation)
    if (callee === undefined) {
      callee = new Callee(member)
      this.#callees.set(member.incarnation, callee)
    }
    return callee
  }

  /** @throws TuttiError if the request is too large */
  submit(request: OutgoingRequest): void {
    const { payloadBytesMax, readAhead } = this.#channel
    if (request.frame.length > payloadBytesMax) throw tooLarge(request.frame.length, payloadBytesMax)
    this.#reroute()
    request.position = ++this.#lastPosition
    request.stopReadingAhead = readAhead.during(request)
    this.#route(request)
  }

  /** Takes a request from its place, which the next one gets. */
  remove(request: OutgoingRequest): void {
    const { place } = request
    request.place = null
    if (place === null) return
    if (place.is === 'queued') return place.queue.delete(request)
    place.withdrawal?.abort()
    place.target.callee.open.delete(place.id)
    place.target.count(request.run, -1)
    if (this.#queues.size > 0) this.#refill(place.target, request.run)
  }

  /** Like `remove`, for a request whose handler may still be running. */
  giveUp(request: OutgoingRequest): void {
    request.target?.callee.onGivenUp(this.#context.clock.now())
    this.remove(request)
  }

  /** Sends a request again that has not run, ahead of the later ones that wait. */
  retry(request: OutgoingRequest): void {
    this.onRoutesChanged()
    this.remove(request)
    request.place = { is: 'queued', queue: this.#returned }
    this.#returned.add(request)
  }

  /** Nothing more is sent on the old routes. Changes come in bursts, so the waiting requests move in the next turn. */
  onRoutesChanged(): void {
    this.#areRoutesStale = true
    this.#context.driver.schedule(0, this.#reroute)
  }

  /** A request has been answered. */
  onAnswer(kind: number, id: number, message: Message<'told'>): void {
    const request = this.#callees.get(message.from.incarnation)?.open.get(id)
    request?.onAnswer(kind, message, request.target!)
  }

  /** Ends the requests to that member. @param leaver  which of the two members is out of the group */
  drop(callee: Callee, leaver: string): void {
    this.#callees.delete(callee.member.incarnation)
    const notSent = `${leaver} dropped out of the group before the request was sent`
    for (const route of callee.channels.values())
      for (const request of this.#queuedOn(route)) request.reject(new TuttiError('ERR_TUTTI_NOT_MEMBER', notSent))
    const unknown = `${leaver} dropped out of the group before the reply came, so the request may or may not have run`
    this.onRoutesChanged()
    for (const request of callee.open.values()) request.reject(new TuttiError('ERR_TUTTI_FATE_UNKNOWN', unknown))
  }

  /** The requests that have not been sent, in the order of the calls. */
  get queued(): OutgoingRequest[] {
    const queued = [...this.#queues.keys()].flatMap(route => this.#queuedOn(route))
    return [...this.#returned, ...queued].sort(byPosition)
  }

  #queuedOn(route: RequestRoute, beforePosition = Number.POSITIVE_INFINITY): OutgoingRequest[] {
    return [...(this.#queues.get(route)?.values() ?? [])].flatMap(queue => queue.before(beforePosition))
  }

  readonly #reroute = (): void => {
    if (!this.#areRoutesStale) return
    this.#areRoutesStale = false
    const { queued } = this
    for (const request of queued) this.remove(request)
    for (const request of queued) this.#route(request)
  }

  #route(request: OutgoingRequest): void {
    const { route, run } = request
    const target = route.pick(run, this.#context.clock)
    if (target !== undefined) return this.#sendInOrder(request, route, target)
    const queues = this.#queues.get(route) ?? new Map<ListenerRun | undefined, RequestQueue>()
    const queue = queues.get(run) ?? new RequestQueue(route, run, this.#onEmpty)
    this.#queues.set(route, queues.set(run, queue))
    queue.add(request)
    request.place = { is: 'queued', queue }
    request.queuedAtMs ??= this.#context.clock.now()
    this.#context.driver.schedule(POLL_MS, this.#reportWaits)
  }

  readonly #onEmpty = ({ route, run }: RequestQueue): void => {
    const queues = this.#queues.get(route)!
    queues.delete(run)
    if (queues.size === 0) this.#queues.delete(route)
  }

  /** Gives a free place at the target to a request that waits. Routes that share the target take turns. */
  #refill(target: RequestTarget, run: ListenerRun | undefined): void {
    if (this.#areRoutesStale || !target.hasRoom(run)) return
    for (const [route, queues] of this.#queues) {
      const queue = queues.get(run)
      if (queue === undefined || !route.targets.has(target)) continue
      if (this.#queues.size > 1 && this.#queues.delete(route)) this.#queues.set(route, queues)
      const request = queue.oldest!
      queue.delete(request)
      return this.#sendInOrder(request, route, target)
    }
  }

  /**
   * A listener has places of its own, so its request can have room while earlier ones wait. It must not overtake them,
   * and would deadlock if it waited for them. So it takes them along, beyond their limit.
   */
  #sendInOrder(request: OutgoingRequest, route: RequestRoute, target: RequestTarget): void {
    if (this.#queues.size > 0 && route.targets.size === 1) {
      for (const earlier of this.#queuedOn(route, request.position).sort(byPosition)) {
        this.remove(earlier)
        this.#send(earlier, target)
      }
    }
    this.#send(request, target)
  }

  #send(request: OutgoingRequest, target: RequestTarget): void {
    const { callee, kind, address } = target
    this.#lastId = (this.#lastId + 1) >>> 0
    const place: Sent = { is: 'sent', target, id: this.#lastId, withdrawal: undefined }
    request.place = place
    callee.open.set(place.id, request)
    target.count(request.run, 1)
    // It has got the place of a request with the same signal, and is about to be rejected too.
    if (request.signal?.aborted) return
    writeHeader(request.frame, kind, place.id, address)
    const { incarnation } = callee.member
    if (this.#context.lifecycle.acceptsCalls && this.#channel.offer(incarnation, request.frame, REQUEST)) return
    void this.#sendWhenWindowOpens(request, place)
  }

  async #sendWhenWindowOpens(request: OutgoingRequest, place: Sent): Promise<void> {
    const { incarnation } = place.target.callee.member
    place.withdrawal = new AbortController()
    // An error must come later, so that a long queue does not fail in one recursion.
    const tell = async (signal: AbortSignal): Promise<unknown> => {
      this.#context.lifecycle.check(undefined)
      return this.#channel.tell(incarnation, request.frame, REQUEST, signal)
    }
    try {
      await tell(place.withdrawal.signal)
      place.withdrawal = undefined
    } catch (error) {
      if (request.place === place) request.onUndelivered(error as TuttiError, place.target)
    }
  }

  readonly #reportWaits = (): void => {
    const { clock, driver, reporter } = this.#context
    for (const queue of [...this.#queues.values()].flatMap(queues => [...queues.values()])) {
      const first = queue.isReported ? undefined : queue.oldest
      const waiting = first?.waiting(clock.now() - first.queuedAtMs!)
      if (waiting === undefined) continue
      queue.isReported = true
      reporter.onWaiting(waiting)
    }
    if (this.#queues.size > 0) driver.schedule(POLL_MS, this.#reportWaits)
  }
}
