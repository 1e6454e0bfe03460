import { TuttiError } from '../../base/errors.js'

/**
 * How long a source must report no entry before its last answer is dropped. A resolver that restarts reports none for a
 * moment.
 */
const GONE_MS = 5_000

/** The source has answered, and has no such entry. */
export class NoEntry extends TuttiError {}

/** A question that is asked again and again, one at a time, such as the one for the addresses of a name. */
export class Lookup<T> {
  /** The last good answer. */
  answer: readonly T[] = []
  /** Why the last attempt failed; undefined if it did not. */
  failure: TuttiError | undefined
  /** Some attempt has ended. */
  hasEnded = false
  /** Some attempt has succeeded. */
  hasSucceeded = false
  readonly #ask: () => Promise<readonly T[]>
  readonly #onEnded: () => void
  #isPending = false
  #failedFromMs: number | undefined
  #goneFromMs: number | undefined

  /** @param ask  rejects with a TuttiError  @param ended  called after each attempt */
  constructor(ask: () => Promise<readonly T[]>, ended: () => void) {
    this.#ask = ask
    this.#onEnded = ended
  }

  /** For how long all attempts have failed. */
  get failedMs(): number {
    return this.#failedFromMs === undefined ? 0 : performance.now() - this.#failedFromMs
  }

  /** Begins an attempt, unless one is pending. */
  async refresh(): Promise<void> {
    if (this.#isPending) return
    this.#isPending = true
    try {
      this.answer = await this.#ask()
      this.hasSucceeded = true
      this.failure = this.#failedFromMs = this.#goneFromMs = undefined
    } catch (error) {
      this.#fail(error as TuttiError)
    }
    this.#isPending = false
    this.hasEnded = true
    this.#onEnded()
  }

  #fail(error: TuttiError): void {
    const nowMs = performance.now()
    this.failure = error
    this.#failedFromMs ??= nowMs
    this.#goneFromMs = error instanceof NoEntry ? (this.#goneFromMs ?? nowMs) : undefined
    // Another deployment may get the addresses of a host that is gone.
    if (this.#goneFromMs !== undefined && nowMs - this.#goneFromMs >= GONE_MS) this.answer = []
  }
}
