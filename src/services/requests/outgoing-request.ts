import { NOTHING } from '../../base/async.js'
import type { Message } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import { listed } from '../../base/prose.js'
import type { AwaitedCall } from '../../runtime/unread/loop-calls.js'
import { REPORT_AFTER_MS, type Waiting } from '../../runtime/wait-monitor.js'
import { currentRun } from './incoming.js'
import type { ListenerRun } from './limit.js'
import type { RequestRoute } from './route.js'
import type { RequestTally } from './tally.js'
import type { OpenRequest, RequestTarget } from './target.js'

/** Where a request is: in a queue at its caller, or on its way to a target. */
export type Place =
  | {
      readonly is: 'queued'
      readonly tally: RequestTally
      readonly queue: { readonly patienceMs?: number | undefined; delete(request: OutgoingRequest): void }
    }
  | {
      readonly is: 'sent'
      readonly tally: RequestTally
      readonly route: RequestRoute
      readonly target: RequestTarget
      readonly id: number
      /** 'held' until the direct stream has accepted the message. 'given up' if the caller did so meanwhile. */
      stage: 'held' | 'given up' | 'under way'
      /** Takes the message back while it waits for the window. */
      withdrawal: AbortController | undefined
    }

/** A request of this member, from its call until it has ended. `OutgoingRequests` moves it from place to place. */
export abstract class OutgoingRequest implements OpenRequest, AwaitedCall {
  readonly behind = 'told'
  /** The content, behind the room for the header. */
  readonly frame: Uint8Array
  readonly calledAtMs: number
  /** The listener that has made the request, if it is tracked. */
  readonly run: ListenerRun | undefined = currentRun()
  /** Null before the request is submitted, and after its end. */
  place: Place | null = null
  /** The position among this member's requests, and the time at which it first had to wait. */
  position = 0
  queuedAtMs: number | undefined
  /** Its neighbours in a `RequestQueue`. */
  older: OutgoingRequest | undefined
  newer: OutgoingRequest | undefined
  /** The application's signal, whose abort rejects the request. */
  signal: AbortSignal | undefined
  /** Called at the end of the request. */
  stopReadingAhead = NOTHING

  constructor(frame: Uint8Array, calledAtMs: number) {
    this.frame = frame
    this.calledAtMs = calledAtMs
  }

  get target(): RequestTarget | undefined {
    return this.place?.is === 'sent' ? this.place.target : undefined
  }

  get rivals(): readonly RequestTarget[] {
    return this.place?.is === 'sent' ? this.place.route.targets : []
  }

  /** Returns the targets that can take the request now. It may ask other members for their responders. */
  abstract findRoute(): RequestRoute

  /** The request waits while this many are open at each target. */
  abstract get openMax(): number

  abstract get hasTimeout(): boolean

  /** Where the request counts while it waits on that route. */
  abstract tallyOn(route: RequestRoute): RequestTally

  abstract onAnswer(kind: number, message: Message<'told'>, target: RequestTarget): void

  /** The request did not reach that target, and never will. */
  abstract onUndelivered(error: TuttiError, target: RequestTarget): void

  abstract onRefused(): void

  abstract reject(error: TuttiError): void

  /** What to report after the request has been queued on that route for so long. */
  abstract waiting(route: RequestRoute, waitedMs: number): Waiting | undefined

  awaits(incarnation: string): boolean {
    if (this.target !== undefined) return this.target.callee.member.incarnation === incarnation
    return this.findRoute().targets.some(({ callee }) => callee.member.incarnation === incarnation)
  }

  /** @param advice  what to do if the replies are not slow */
  protected behindLimit(
    call: Waiting['call'],
    route: RequestRoute,
    waitedMs: number,
    advice: string,
  ): Waiting | undefined {
    if (waitedMs < REPORT_AFTER_MS) return undefined
    const members = route.members.map(({ name }) => name)
    const remedy =
      `${this.openMax} earlier requests to ${members.length > 1 ? 'each of ' : ''}${listed(members)} have no ` +
      `reply yet, and further ones wait for them. Check whether the replies are slow, or ${advice}`
    return { call, reason: 'requests', members, remedy }
  }
}
