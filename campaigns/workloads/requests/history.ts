/** One call of a handler. */
export interface HandlerRun {
  readonly process: string
  /** The pattern of its responder, and what the handler was given. */
  readonly pattern: string
  readonly topic: string
  readonly from: string
  /** Its responder had been closed before it began, and the request cannot have been in its queue by then. */
  readonly beganLate: boolean
  /** Its responder's `closed` has resolved while it was running. */
  outlasted: boolean
  /**
   * When its signal was aborted before it ended, and whether its member had then parted from the caller: it had seen a
   * view without the caller, or its stint had ended.
   */
  abort?: { readonly atMs: number; readonly hadParted: boolean }
  /** Its reply, or the code of its error. Undefined while it runs. */
  result?: { readonly reply: string } | { readonly thrown: string }
}

/**
 * A period in which one caller puts a healthy group to a test.
 * - 'overload': a quarter more requests than the responders have room for
 * - 'broken worker': one responder throws at once
 * - 'cancellation': the caller gives up on handlers that wait for their signals
 */
export interface Trial {
  readonly kind: 'overload' | 'broken worker' | 'cancellation'
  readonly responders: number
  /** How long a handler runs. */
  readonly workMs: number
}

/** A request by topic, as its caller and the handlers saw it. */
export interface RequestRecord {
  readonly name: string
  /** The caller's process, and the name of its member. */
  readonly process: string
  readonly host: string
  readonly topic: string
  /** The simulator's time. */
  readonly calledAtMs: number
  readonly timeoutMs: number
  /** All faults have ended, and a responder for it will be there in time. */
  readonly isCalm: boolean
  readonly trial?: Trial | undefined
  /** The caller has aborted its signal, or has begun to leave. */
  isAborted: boolean
  isLeaving: boolean
  readonly runs: HandlerRun[]
  /** 'crashed' if its process has ended first. */
  outcome?: 'crashed' | CallerOutcome
}

export interface CallerOutcome {
  readonly reply?: unknown
  /** The codes of the error and of its cause. */
  readonly code?: string
  readonly causeCode?: unknown
  /** The simulator's time. */
  readonly atMs: number
  /** The time since the call by the caller's clock, and how much of it the caller's process was paused at most. */
  readonly afterMs: number
  readonly pausedMs: number
}
