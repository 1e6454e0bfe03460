import { TuttiError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Dispatcher } from '../../runtime/dispatcher.js'
import type { MemberParts } from '../../runtime/member-parts.js'
import type { SendManager } from '../../runtime/send-manager.js'
import type { ServiceRegistry } from '../../runtime/service-registry.js'
import type { EventGate } from '../../services/event-gate.js'
import type { Diagnostics } from '../advice/diagnostics.js'
import type { ModeServices } from '../mode.js'
import type { WindDown } from './wind-down.js'

interface LeavingMember {
  readonly context: MemberContext
  readonly sends: SendManager
  readonly registry: ServiceRegistry
  readonly services: ModeServices
  readonly parts: MemberParts
  readonly gate: EventGate | undefined
  readonly dispatcher: Dispatcher
  readonly diagnostics: Diagnostics
  readonly windDown: WindDown
}

const logLeftOpen = (): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG', 'this member has left, but its log stays locked until the disk answers again')

/**
 * Ends a membership, in four steps:
 *
 * 1. `leave`: the `WindDown` lets the application's work end.
 * 2. `#handOver`: the member accepts no more calls, and the services finish.
 * 3. `depart`: the waiting messages are sent, and the engine leaves the view.
 * 4. `close`: the engine has left. The ports close, and the application gets its last events.
 *
 * An exclusion skips to step 3, and a failure of the engine or the log to step 4.
 */
export class Leaving {
  readonly #member: LeavingMember
  readonly #group: Pick<Leaving, 'leave'>
  readonly #rejectJoin: (error: TuttiError) => void
  /** Why this member may not stay. `join` rejects once it has left, so that its name and its log are free again. */
  #refusal: TuttiError | undefined
  /** The first error that has made this member leave. */
  #fatalError: TuttiError | undefined
  /** `events.once(group, 'left')` removes its listener at an 'error', so this is also noted before that event. */
  #isEndHandled = false

  constructor(member: LeavingMember, group: Pick<Leaving, 'leave'>, rejectJoin: (error: TuttiError) => void) {
    this.#member = member
    this.#group = group
    this.#rejectJoin = rejectJoin
  }

  get isRefused(): boolean {
    return this.#refusal !== undefined
  }

  /** See `Group.leave`. */
  leave(): Promise<void> {
    const { context, windDown } = this.#member
    context.driver.scope.run(() => {
      if (!context.lifecycle.isLeaving) windDown.run(() => this.#handOver())
    })
    return context.lifecycle.left
  }

  /** Reports a fatal error, and leaves. */
  fail(error: TuttiError): void {
    const { context } = this.#member
    context.lifecycle.onFatalError()
    if (context.lifecycle.hasJoined) this.#alert(error)
    this.#rejectJoin(error)
    this.#leaveUnasked()
    context.lifecycle.abort()
  }

  /** This member may not stay in its view, and leaves at once. */
  refuse(refusal: TuttiError): void {
    const { lifecycle } = this.#member.context
    if (this.isRefused || lifecycle.isClosed) return
    this.#refusal = refusal
    if (lifecycle.hasJoined) this.fail(refusal)
    else this.#leaveUnasked()
    // During a wind-down, the application could still commit writes.
    if (lifecycle.phase === 'stopping') this.depart()
  }

  #alert(error: TuttiError): void {
    const { diagnostics } = this.#member
    this.#fatalError ??= error
    this.#isEndHandled ||= diagnostics.isEndHandled
    diagnostics.alert(error)
  }

  /** This goes through `Group.leave`, where the simulator records that a member begins to leave. */
  #leaveUnasked(): void {
    // The application gets the error that has caused this, which matters more than a failure to leave.
    this.#group.leave().catch(() => {})
  }

  #handOver(): void {
    const { context, registry } = this.#member
    if (context.lifecycle.isClosed) return
    context.lifecycle.leave()
    context.waits.begin()
    registry.leave(() => this.depart())
  }

  /** Lets the engine leave the view. That cuts a wind-down short. */
  depart(): void {
    const { context, sends, services } = this.#member
    if (context.lifecycle.phase === 'stopping') context.lifecycle.leave()
    sends.leave(() => services.transfer.isGiving)
  }

  /** @param error  undefined if the member has left as requested */
  close(error: TuttiError | undefined): void {
    const { context, gate, windDown, sends, registry, parts, services } = this.#member
    const { lifecycle, driver, nextTurn } = context
    // The log can report further faults until its files are closed.
    if (lifecycle.isClosed) return
    gate?.end()
    const isUnexpected = lifecycle.phase === 'joined'
    lifecycle.close(error)
    context.stint.end()
    windDown.close()
    sends.close(lifecycle.error)
    registry.close(lifecycle.error)
    parts.close(lifecycle.error)
    driver
      .close(services.close())
      .then(isLogClosed => isLogClosed || lifecycle.close(error ?? logLeftOpen()))
      // The 'lost' events come one turn later, and before 'left'.
      .then(nextTurn, nextTurn)
      .then(() => windDown.finish())
      .then(() => this.#finish(error, isUnexpected))
  }

  #finish(error: TuttiError | undefined, isUnexpected: boolean): void {
    const { context, sends, dispatcher, diagnostics } = this.#member
    const { lifecycle } = context
    if (!lifecycle.hasJoined) this.#rejectJoin(this.#refusal ?? error ?? lifecycle.error)
    sends.end()
    dispatcher.end()
    if (isUnexpected && error !== undefined) this.#alert(error)
    const isHandled = this.#isEndHandled || diagnostics.isEndHandled
    diagnostics.onLeft()
    lifecycle.settle({ error: this.#fatalError ?? lifecycle.error, isHandled })
  }
}
