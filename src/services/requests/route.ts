import type { Message } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import { Fifo } from '../../runtime/fifo.js'
import { type ListenerRun, OPEN_REQUESTS_MAX } from './limit.js'
import type { FOR_CHANNEL, FOR_RESPONDER } from './messages.js'

/** How long a request that its caller has given up still counts against its member, whose handler may hang. */
const GIVEN_UP_MS = 30_000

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
  /** The routes of `ask`, by the tag of their channel. */
  readonly channels = new Map<number, RequestRoute>()
  /** When each request that was given up stops counting. */
  readonly #givenUp = new Fifo<number>()

  constructor(member: Member) {
    this.member = member
  }

  get load(): number {
    return this.open.size + this.#givenUp.size
  }

  onGivenUp(nowMs: number): void {
    this.forgetGivenUp(nowMs)
    this.#givenUp.push(nowMs + GIVEN_UP_MS)
  }

  forgetGivenUp(nowMs: number): void {
    while (this.#givenUp.size > 0 && this.#givenUp.first! <= nowMs) this.#givenUp.shift()
  }
}

/** Where a request can go: a channel of a member, or one of its responders. */
export class RequestTarget {
  readonly callee: Callee
  readonly kind: typeof FOR_CHANNEL | typeof FOR_RESPONDER
  readonly address: number
  /** The number of open requests, without those of `#openByRun`. */
  #open = 0
  #openByRun: WeakMap<ListenerRun, number> | undefined

  constructor(callee: Callee, kind: RequestTarget['kind'], address: number) {
    this.callee = callee
    this.kind = kind
    this.address = address
  }

  hasRoom(run: ListenerRun | undefined): boolean {
    return (run === undefined ? this.#open : (this.#openByRun?.get(run) ?? 0)) < OPEN_REQUESTS_MAX
  }

  count(run: ListenerRun | undefined, change: 1 | -1): void {
    if (run === undefined) this.#open += change
    else {
      this.#openByRun ??= new WeakMap()
      this.#openByRun.set(run, (this.#openByRun.get(run) ?? 0) + change)
    }
  }
}

/** The targets among which a request can choose. A route never changes: it is replaced. */
export class RequestRoute {
  readonly targets: ReadonlySet<RequestTarget>
  /** The targets of each member. */
  readonly #byCallee: RequestTarget[][]
  /** The index of the member that is next among equals. */
  #turn: number

  /** @param turn  any whole number. If all callers began with the same member, short-lived ones would use no other */
  constructor(targets: readonly RequestTarget[], turn = 0) {
    const byCallee = new Map<Callee, RequestTarget[]>()
    for (const target of targets) byCallee.set(target.callee, [...(byCallee.get(target.callee) ?? []), target])
    this.targets = new Set(targets)
    this.#byCallee = [...byCallee.values()]
    this.#turn = turn
  }

  get members(): Member[] {
    return this.#byCallee.map(([{ callee }]) => callee.member)
  }

  /** Picks a target with room, at the member with the fewest open requests. Equals take turns. */
  pick(run: ListenerRun | undefined, clock: { now(): number }): RequestTarget | undefined {
    const byCallee = this.#byCallee
    const nowMs = byCallee.length > 1 ? clock.now() : 0
    let best: RequestTarget | undefined
    let bestAt = 0
    for (let i = 0; i < byCallee.length; i++) {
      const at = (this.#turn + i) % byCallee.length
      const target = firstWithRoom(byCallee[at], run)
      target?.callee.forgetGivenUp(nowMs)
      if (target === undefined || (best !== undefined && best.callee.load <= target.callee.load)) continue
      best = target
      bestAt = at
    }
    if (best === undefined) return undefined
    this.#turn = bestAt + 1
    const siblings = byCallee[bestAt]
    if (siblings.length > 1) siblings.push(siblings.shift()!)
    return best
  }
}

function firstWithRoom(targets: readonly RequestTarget[], run: ListenerRun | undefined): RequestTarget | undefined {
  for (let i = 0; i < targets.length; i++) if (targets[i].hasRoom(run)) return targets[i]
  return undefined
}
