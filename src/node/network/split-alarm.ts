import { optionError } from '../../base/errors.js'

/** Reports a group of the same name that this process cannot enter: it rejects a joiner, and warns a member. */
export class SplitAlarm {
  readonly #warn: (problem: string) => void
  readonly #rejection = new AbortController()
  #isJoining = true

  constructor(warn: (problem: string) => void) {
    this.#warn = warn
  }

  /** Aborts with the error for `join`. */
  get rejection(): AbortSignal {
    return this.#rejection.signal
  }

  get isJoining(): boolean {
    return this.#isJoining
  }

  /** From now on the alarm only warns, so that no other process can end the member. */
  onJoined(): void {
    this.#isJoining = false
  }

  raise(problem: string): void {
    if (this.#isJoining) this.#rejection.abort(optionError(problem))
    else this.#warn(problem)
  }
}
