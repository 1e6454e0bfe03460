/** One call of a handler. */
export interface HandlerRun {
  readonly process: string
  /** The pattern of its responder, and what the handler was given. */
  readonly pattern: string
  readonly topic: string
  readonly from: string
  /** Its responder had been closed before it began. */
  readonly beganLate: boolean
  /** Its responder's `closed` has resolved while it was running. */
  outlasted: boolean
  /** Its reply, or the code of its error. Undefined while it runs. */
  result?: { readonly reply: string } | { readonly thrown: string }
}

/** A request by topic, as its caller and the handlers saw it. */
export interface RequestRecord {
  readonly name: string
  /** The caller's process, and the name of its member. */
  readonly process: string
  readonly host: string
  readonly topic: string
  readonly timeoutMs: number
  /** All faults have ended, and a responder for it will be there in time. */
  readonly isCalm: boolean
  /** The caller has aborted its signal, or has begun to leave. */
  isAborted: boolean
  isLeaving: boolean
  readonly runs: HandlerRun[]
  /** 'crashed' if its process has ended first. */
  outcome?: 'crashed' | RequestOutcome
}

export interface RequestOutcome {
  readonly reply?: unknown
  /** The codes of the error and of its cause. */
  readonly code?: string
  readonly causeCode?: unknown
  /** The time since the call by the caller's clock, and how much of it the caller's process was paused at most. */
  readonly afterMs: number
  readonly pausedMs: number
}
