import type { Message } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import { Fifo } from '../../runtime/fifo.js'
import type { ListenerRun } from './limit.js'
import type { FOR_CHANNEL, FOR_RESPONDER } from './messages.js'
import type { RequestTally } from './tally.js'

/** How long a request that its caller has given up can still count against its target, whose handler may hang. */
const GIVEN_UP_MS = 30_000
/** How long a failure counts as an open request. Otherwise a target that fails at once would look idle. */
const FAILURE_MS = 1_000
/** Healthy handlers throw too, such as for bad input. So this many failures in a row do not count. */
const TOLERATED_FAILURES = 4

/** A request that waits for the answer of a callee. */
export interface OpenRequest {
  /** Undefined unless the request has been sent. */
  readonly target: RequestTarget | undefined
  /** The reply or the failure that the target has sent. */
  onAnswer(kind: number, message: Message<'told'>, target: RequestTarget): void
  /** The target has declared that it will not run the request. */
  onRefused(): void
  /** Ends the request at once. */
  reject(error: TuttiError): void
}

/** A member to which this one sends requests. */
export class Callee {
  readonly member: Member
  /** The requests that were sent and have not ended, by number. */
  readonly open = new Map<number, OpenRequest>()
  /** The requests that were given up and still count, by number and from the oldest on. */
  readonly #givenUp = new Map<number, { readonly target: RequestTarget; readonly untilMs: number }>()
  /** No request of `#givenUp` stops counting before this time. */
  #nextExpiryMs = 0

  constructor(member: Member) {
    this.member = member
  }

  /** The requests at all targets of this member. */
  get load(): number {
    return this.open.size + this.#givenUp.size
  }

  onGivenUp(id: number, target: RequestTarget, nowMs: number): void {
    this.tick(nowMs)
    this.#givenUp.set(id, { target, untilMs: nowMs + GIVEN_UP_MS })
    target.givenUp++
  }

  /** The target of a request that was given up, as long as that request counts. */
  targetOfGivenUp(id: number): RequestTarget | undefined {
    return this.#givenUp.get(id)?.target
  }

  forgetGivenUp(id: number): void {
    const target = this.targetOfGivenUp(id)
    if (target === undefined) return
    this.#givenUp.delete(id)
    target.givenUp--
  }

  tick(nowMs: number): void {
    if (this.#givenUp.size === 0 || nowMs < this.#nextExpiryMs) return
    for (const [id, { untilMs }] of this.#givenUp) {
      this.#nextExpiryMs = untilMs
      if (untilMs > nowMs) return
      this.forgetGivenUp(id)
    }
  }
}

/** Where a request can go: a channel of a member, or one of its responders. */
export abstract class RequestTarget {
  readonly callee: Callee
  readonly kind: typeof FOR_CHANNEL | typeof FOR_RESPONDER
  readonly address: number
  /** How many of the callee's given-up requests are at this target. */
  givenUp = 0
  /** The number of open requests, and of those that no tracked listener has made. */
  #open = 0
  #openWithoutRun = 0
  #openByRun: WeakMap<ListenerRun, number> | undefined
  #failuresInRow = 0
  /** When each failure stops counting. */
  readonly #failures = new Fifo<number>()
  /** The number of the last given-up request that has failed since the last success. */
  #lateFailure: number | undefined

  constructor(callee: Callee, kind: RequestTarget['kind'], address: number) {
    this.callee = callee
    this.kind = kind
    this.address = address
  }

  abstract get tally(): RequestTally

  /** The failures that count, as of the last `tick`. */
  get failures(): number {
    return this.#failures.size
  }

  get load(): number {
    return this.#open + this.givenUp + this.#failures.size
  }

  /** How many places the requests of that run have taken. */
  openOf(run: ListenerRun | undefined): number {
    return run === undefined ? this.#openWithoutRun : (this.#openByRun?.get(run) ?? 0)
  }

  count(run: ListenerRun | undefined, change: 1 | -1): void {
    this.#open += change
    if (run === undefined) this.#openWithoutRun += change
    else {
      this.#openByRun ??= new WeakMap()
      this.#openByRun.set(run, this.openOf(run) + change)
    }
  }

  onSuccess(): void {
    this.#forgetLateFailure()
    if (this.#failuresInRow === 0) return
    this.#failuresInRow = 0
    if (this.#failures.size > 0) this.#failures.takeAll()
  }

  onFailure(nowMs: number): void {
    this.tick(nowMs)
    if (++this.#failuresInRow > TOLERATED_FAILURES) this.#failures.push(nowMs + FAILURE_MS)
  }

  /**
   * A handler that hangs may fail as soon as its signal is aborted, and would then look idle. So the last request that
   * has failed after it was given up goes on counting.
   */
  onLateFailure(id: number): void {
    this.#forgetLateFailure()
    this.#lateFailure = id
  }

  tick(nowMs: number): void {
    this.callee.tick(nowMs)
    while (this.#failures.size > 0 && this.#failures.first! <= nowMs) this.#failures.shift()
  }

  #forgetLateFailure(): void {
    if (this.#lateFailure !== undefined) this.callee.forgetGivenUp(this.#lateFailure)
    this.#lateFailure = undefined
  }
}
