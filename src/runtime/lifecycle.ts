import { setMaxListeners } from 'node:events'
import { aborted } from '../base/async.js'
import { invariant, type MemberFailure, TuttiError } from '../base/errors.js'
import type { ExclusionReason } from '../base/types.js'

/** 'stopping': the member has begun to leave, but accepts calls until the application's work has ended. */
export type LifecyclePhase = 'joining' | 'joined' | 'stopping' | 'leaving' | 'closed'

const SUCCESSORS: Record<LifecyclePhase, readonly LifecyclePhase[]> = {
  joining: ['joined', 'stopping', 'closed'],
  joined: ['stopping', 'closed'],
  stopping: ['leaving', 'closed'],
  // An exclusion or a refusal makes the member leave while its wind-down is still running.
  leaving: ['leaving', 'closed'],
  // A log that does not close is a further cause.
  closed: ['closed'],
}

/** The phases of a member, and the signal of its current incarnation. */
export class Lifecycle {
  /** `join` has resolved. */
  hasJoined = false
  /** The simulator has ended this member's process, and has then aborted its signals. No call settles any more. */
  isHalted = false
  #phase: LifecyclePhase = 'joining'
  /** A fatal error has ended the membership, after `join` had resolved and before any call of `leave`. */
  #hasFailed = false
  readonly #failed = Promise.withResolvers<MemberFailure>()
  readonly #group: string
  readonly #left = Promise.withResolvers<void>()
  #incarnation = newController()
  /** Why the member has ended, unless it left on request. */
  #cause: TuttiError | undefined

  constructor(group: string) {
    this.#group = group
    // Only a caller of `leave` awaits this. Any other end is reported as an event.
    this.#left.promise.catch(() => {})
  }

  get phase(): LifecyclePhase {
    return this.#phase
  }

  /** The member is leaving, or has left. */
  get isLeaving(): boolean {
    return this.#phase === 'stopping' || this.#phase === 'leaving' || this.#phase === 'closed'
  }

  get acceptsCalls(): boolean {
    return this.#phase !== 'leaving' && this.#phase !== 'closed'
  }

  get isClosed(): boolean {
    return this.#phase === 'closed'
  }

  /** Aborts when the group excludes the member, its lineage ends, or it leaves. */
  get signal(): AbortSignal {
    return this.#incarnation.signal
  }

  /** Settles when the member has left. */
  get left(): Promise<void> {
    return this.#left.promise
  }

  /** Resolves after `left`, but only if the member has failed. */
  get failed(): Promise<MemberFailure> {
    return this.#failed.promise
  }

  /** The error for calls after `leave`. */
  get error(): TuttiError {
    return new TuttiError('ERR_TUTTI_LEFT', `this member has left ${this.#group}, or is leaving`, {
      cause: this.#cause,
    })
  }

  /** Throws if the member accepts no calls, or if the signal is aborted. */
  check(signal: AbortSignal | undefined): void {
    if (!this.acceptsCalls) throw this.error
    if (signal?.aborted) throw aborted(signal)
  }

  checkOpen(): void {
    if (this.isClosed) throw this.error
  }

  /** `join` resolves. The member may have begun to leave before. */
  onJoined(): void {
    invariant(!this.hasJoined && !this.isClosed, '`join` resolves once, and not after the member has closed')
    this.hasJoined = true
    if (this.#phase === 'joining') this.#enter('joined')
  }

  /** Ends this incarnation. Unless the member is leaving, the next one has a new signal. */
  renew(exclusion?: ExclusionReason): void {
    this.#incarnation.abort(exclusion && abortedBy(excluded(exclusion)))
    if (!this.isLeaving) this.#incarnation = newController()
  }

  onFatalError(): void {
    this.#hasFailed ||= this.#phase === 'joined'
  }

  /** Aborts the signal, although the member neither leaves nor continues. */
  halt(): void {
    this.isHalted = true
    this.#incarnation.abort()
  }

  stop(): void {
    this.#enter('stopping')
  }

  /** Aborts the signal of a member that is leaving. */
  abort(): void {
    this.#incarnation.abort()
  }

  leave(): void {
    this.#enter('leaving')
    this.#incarnation.abort()
  }

  close(cause: TuttiError | undefined): void {
    this.onFatalError()
    this.#enter('closed')
    this.#cause = cause
    this.#incarnation.abort(cause && abortedBy(cause))
  }

  /**
   * Settles `left`, once the ports are closed and all events have been emitted.
   * @param failure  what `failed` resolves with, if the member has failed
   */
  settle(failure: MemberFailure): void {
    invariant(this.isClosed, '`leave` settles only after the member has closed')
    if (this.#cause === undefined) this.#left.resolve()
    else this.#left.reject(this.#cause)
    if (this.#hasFailed) this.#failed.resolve(failure)
  }

  #enter(next: LifecyclePhase): void {
    invariant(SUCCESSORS[this.#phase].includes(next), `a member that is ${this.#phase} is never ${next} next`)
    this.#phase = next
  }
}

const excluded = (reason: ExclusionReason): TuttiError =>
  new TuttiError('ERR_TUTTI_EXCLUDED', `the group has excluded this member (${reason})`)

/** An AbortError like the default reason of a signal, because applications test for that name. */
function abortedBy(cause: TuttiError): DOMException {
  return Object.assign(new DOMException(cause.message, 'AbortError'), { cause })
}

function newController(): AbortController {
  const controller = new AbortController()
  // Any number of locks and tasks can share the signal, and Node should not warn of a leak.
  setMaxListeners(0, controller.signal)
  return controller
}
