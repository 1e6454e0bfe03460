import type { Message } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { ListenerRun } from './limit.js'
import type { FOR_CHANNEL, FOR_RESPONDER } from './messages.js'
import { Penalty } from './penalty.js'
import type { RequestTally } from './tally.js'
import { WasteCounter } from './waste-counter.js'

/** How long a request that its caller has given up can still count against its target, whose handler may hang. */
const GIVEN_UP_MS = 30_000

/** A request that waits for the answer of a callee. */
export interface OpenRequest {
  /** Undefined unless the request has been sent. */
  readonly target: RequestTarget | undefined
  /** The targets among which it was routed. */
  readonly rivals: readonly RequestTarget[]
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
  /** The requests that were given up and have no answer yet, by number and from the oldest on. */
  readonly #givenUp = new Map<number, { readonly target: RequestTarget; readonly untilMs: number }>()
  /** No request of `#givenUp` stops counting before this time. */
  #nextExpiryMs = 0
  /** A handler that hangs may fail once its signal is aborted. So a timeout counts even after its answer. */
  #suspectedUntilMs = 0

  constructor(member: Member) {
    this.member = member
  }

  /** The requests at all targets of this member. */
  loadAt(nowMs: number): number {
    return this.open.size + this.#givenUp.size + (nowMs < this.#suspectedUntilMs ? 1 : 0)
  }

  /** @param hasTimedOut  false if a user has cancelled it. That happens at healthy members too */
  onGivenUp(id: number, target: RequestTarget, hasTimedOut: boolean, nowMs: number): void {
    this.tick(nowMs)
    if (hasTimedOut) this.#suspectedUntilMs = nowMs + GIVEN_UP_MS
    this.#givenUp.set(id, { target, untilMs: nowMs + GIVEN_UP_MS })
    target.givenUp++
  }

  forgetGivenUp(id: number): void {
    const target = this.#givenUp.get(id)?.target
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
  /** The check of the channel; 0: none. */
  readonly check: number
  readonly penalty = new Penalty()
  readonly waste = new WasteCounter()
  /** The signal that has aborted the last wasted request. */
  wastedBy: WeakRef<AbortSignal> | undefined
  /** Rises whenever this target is picked. Among equals, the one with the lowest turn is next. */
  turn = 0
  /** How many of the callee's given-up requests are at this target. */
  givenUp = 0
  /** The number of open requests, and of those that no tracked listener has made. */
  #open = 0
  #openWithoutRun = 0
  #openByRun: WeakMap<ListenerRun, number> | undefined

  constructor(callee: Callee, kind: RequestTarget['kind'], address: number, check = 0) {
    this.callee = callee
    this.kind = kind
    this.address = address
    this.check = check
  }

  abstract get tally(): RequestTally

  get open(): number {
    return this.#open
  }

  /** The requests whose handlers may be running. */
  get busy(): number {
    return this.#open + this.givenUp
  }

  /** A request that was given up has also raised the penalty, and must not count twice. */
  get load(): number {
    return this.#open + Math.max(this.givenUp, this.penalty.requests)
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
}
