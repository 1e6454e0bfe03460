import { aborted, deferred } from '../async.js'
import { TuttiError } from '../errors.js'

/** The end of a member's part in the group. */
export class Ending {
  /** The member leaves, or has left. */
  isLeaving = false
  /** It is out of the group, and accepts nothing. */
  isClosed = false
  readonly #group: string
  readonly #left = deferred<void>()
  /** The reason if the member has not left as requested. */
  #cause: TuttiError | undefined

  constructor(group: string) {
    this.#group = group
    this.#left.promise.catch(() => {})
  }

  /** Settles when the member has left. */
  get left(): Promise<void> {
    return this.#left.promise
  }

  /** The error of calls that come too late. */
  get error(): TuttiError {
    return new TuttiError('ERR_TUTTI_LEFT', `this member has left ${this.#group}, or is leaving`, {
      cause: this.#cause,
    })
  }

  /** Throws if the member accepts no messages, or if the signal is aborted. */
  check(signal: AbortSignal | undefined): void {
    if (this.isLeaving) throw this.error
    if (signal?.aborted) throw aborted(signal)
  }

  close(cause: TuttiError | undefined): void {
    this.isClosed = this.isLeaving = true
    this.#cause = cause
  }

  /** The ports are closed, and all events have been emitted. */
  settle(): void {
    if (this.#cause === undefined) this.#left.resolve()
    else this.#left.reject(this.#cause)
  }
}
