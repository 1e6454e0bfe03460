import type { MemberContext } from '../../runtime/context.js'
import type { ListenerRun } from './limit.js'
import type { OutgoingRequest } from './outgoing-request.js'
import { RequestQueue } from './request-queue.js'
import type { RequestRoute } from './route.js'
import type { RequestTally } from './tally.js'
import type { RequestTarget } from './target.js'

const POLL_MS = 500

/** How many wasted requests are no sign of overload, given the limit of open ones. */
const toleratedWaste = (openMax: number): number => 4 + openMax / 32

type Send = (request: OutgoingRequest, route: RequestRoute, target: RequestTarget) => void

const byPosition = (a: OutgoingRequest, b: OutgoingRequest): number => a.position - b.position

/**
 * Decides when each request of this member is sent, and holds it until then. A request gets its target only when one
 * has room, so a slow member takes no share of a backlog.
 */
export class Backlog {
  readonly #context: MemberContext
  readonly #send: Send
  /** No queue is empty. */
  readonly #queues = new Map<RequestRoute, Map<ListenerRun | undefined, RequestQueue>>()
  /** The requests that wait for `#reroute`. */
  readonly #returned = new Set<OutgoingRequest>()
  #areRoutesStale = false
  #lastPosition = 0

  constructor(context: MemberContext, send: Send) {
    this.#context = context
    this.#send = send
  }

  /** All requests that wait, in the order of the calls. */
  get requests(): OutgoingRequest[] {
    const queued = this.#allQueues.flatMap(queue => queue.listWhile())
    return [...this.#returned, ...queued].sort(byPosition)
  }

  /** The requests that wait on that route. */
  on(route: RequestRoute): OutgoingRequest[] {
    return this.#queuesOn(route).flatMap(queue => queue.listWhile())
  }

  submit(request: OutgoingRequest): void {
    this.#reroute()
    request.position = ++this.#lastPosition
    this.#route(request)
  }

  /** Takes a request whose target has not run it. `onRoutesChanged` must have been called. */
  takeBack(request: OutgoingRequest, tally: RequestTally): void {
    request.place = { is: 'queued', tally, queue: this.#returned }
    this.#returned.add(request)
    tally.waiting++
  }

  remove(request: OutgoingRequest): void {
    const { place } = request
    if (place?.is !== 'queued') return
    request.place = null
    place.queue.delete(request)
    place.tally.waiting--
  }

  /** Nothing more is sent on the old routes. Changes come in bursts, so the waiting requests move in the next turn. */
  onRoutesChanged(): void {
    this.#areRoutesStale = true
    this.#context.driver.schedule(0, this.#reroute)
  }

  /** A request of that run has left the target. It can free several places, because a reply lowers the penalty. */
  onRoom(target: RequestTarget, run: ListenerRun | undefined): void {
    while (this.#queues.size > 0 && this.#refill(target, run));
  }

  /** A request was sent to that target, and then given up. */
  onWasted(request: OutgoingRequest, target: RequestTarget): void {
    const { signal, calledAtMs } = request
    // One signal that cancels a whole job counts once.
    if (signal?.aborted) {
      if (signal === target.wastedBy?.deref()) return
      target.wastedBy = new WeakRef(signal)
    }
    if (!target.waste.onWasted(toleratedWaste(request.openMax))) return
    const queue = this.#queues.get(request.findRoute())?.get(request.run)
    const lastedMs = this.#context.clock.now() - calledAtMs
    // The newest request of a burst has no more time left than the oldest, so a burst keeps its order.
    if (queue !== undefined && queue.newest!.calledAtMs > calledAtMs + lastedMs / 2) queue.onOverload(lastedMs)
  }

  get #allQueues(): RequestQueue[] {
    return [...this.#queues.keys()].flatMap(route => this.#queuesOn(route))
  }

  #queuesOn(route: RequestRoute): RequestQueue[] {
    return [...(this.#queues.get(route)?.values() ?? [])]
  }

  readonly #reroute = (): void => {
    if (!this.#areRoutesStale) return
    this.#areRoutesStale = false
    const { requests } = this
    // An overload outlasts the change, or a new responder would get the requests that are about to time out.
    const patiencesMs = requests.map(({ place }) => (place?.is === 'queued' ? place.queue.patienceMs : undefined))
    for (const request of requests) this.remove(request)
    for (const [i, request] of requests.entries()) {
      const patienceMs = patiencesMs[i]
      if (patienceMs === undefined) this.#route(request)
      else this.#enqueue(request, request.findRoute()).onOverload(patienceMs)
    }
    this.#sendAllThatFit()
  }

  #route(request: OutgoingRequest): void {
    const { run } = request
    const route = request.findRoute()
    const isBehindOthers = this.#queues.size > 0 && this.#queues.get(route)?.has(run)
    const target = isBehindOthers ? undefined : route.pick(run, request.openMax, this.#context.clock)
    if (target === undefined) this.#enqueue(request, route)
    else this.#sendInOrder(request, route, target)
  }

  #enqueue(request: OutgoingRequest, route: RequestRoute): RequestQueue {
    const { run } = request
    const queues = this.#queues.get(route) ?? new Map<ListenerRun | undefined, RequestQueue>()
    const queue = queues.get(run) ?? new RequestQueue(route, run, this.#onEmpty)
    const tally = request.tallyOn(route)
    this.#queues.set(route, queues.set(run, queue))
    queue.add(request)
    tally.waiting++
    request.place = { is: 'queued', tally, queue }
    request.queuedAtMs ??= this.#context.clock.now()
    this.#context.driver.schedule(POLL_MS, this.#poll)
    return queue
  }

  readonly #onEmpty = ({ route, run }: RequestQueue): void => {
    const queues = this.#queues.get(route)!
    queues.delete(run)
    if (queues.size === 0) this.#queues.delete(route)
  }

  /** Sends one request from a route with that target, and returns whether it has. Such routes take turns. */
  #refill(target: RequestTarget, run: ListenerRun | undefined): boolean {
    for (const [route, queues] of this.#queues) {
      const queue = queues.get(run)
      if (queue === undefined || !route.targets.includes(target) || !this.#sendNext(queue)) continue
      if (this.#queues.size > 1 && this.#queues.delete(route)) this.#queues.set(route, queues)
      return true
    }
    return false
  }

  #sendAllThatFit(): void {
    for (const queue of this.#allQueues) while (this.#sendNext(queue));
  }

  /** Returns false if the queue is empty, or no target has room. */
  #sendNext(queue: RequestQueue): boolean {
    const { route, run } = queue
    const request = queue.chooseNext(this.#context.clock)
    if (request === undefined || this.#areRoutesStale) return false
    const target = route.pick(run, request.openMax, this.#context.clock)
    if (target === undefined) return false
    this.remove(request)
    this.#sendInOrder(request, route, target)
    return true
  }

  /**
   * A listener has places of its own, so its request can have room while earlier ones wait. It must not overtake them,
   * and could deadlock if it waited for them. So it takes them along, beyond their limit. There is no order to keep on
   * a route with several targets, or in an overloaded queue.
   */
  #sendInOrder(request: OutgoingRequest, route: RequestRoute, target: RequestTarget): void {
    if (this.#queues.size > 0 && route.targets.length === 1) {
      const earlier: OutgoingRequest[][] = []
      for (const queue of this.#queues.get(route)?.values() ?? [])
        if (queue.patienceMs === undefined && queue.oldest!.position < request.position)
          earlier.push(queue.before(request.position))
      if (earlier.length > 0) this.#sendAll(earlier.flat().sort(byPosition), route, target)
    }
    this.#send(request, route, target)
  }

  #sendAll(requests: readonly OutgoingRequest[], route: RequestRoute, target: RequestTarget): void {
    for (const request of requests) {
      this.remove(request)
      this.#send(request, route, target)
    }
  }

  /** Time alone can free places, because penalties fade. */
  readonly #poll = (): void => {
    const { clock, driver, reporter } = this.#context
    this.#sendAllThatFit()
    for (const queue of this.#allQueues) {
      const first = queue.isReported ? undefined : queue.oldest
      const waiting = first?.waiting(queue.route, clock.now() - first.queuedAtMs!)
      if (waiting === undefined) continue
      queue.isReported = true
      reporter.onWaiting(waiting)
    }
    if (this.#queues.size > 0) driver.schedule(POLL_MS, this.#poll)
  }
}
