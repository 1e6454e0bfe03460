/** The time constant with which a penalty fades. */
const FADE_MS = 30_000
/** Healthy handlers throw too, such as for bad input. So a target may fail for this share more than the others. */
const TOLERATED_SHARE = 0.25
/** It may fail this many requests beyond that share by chance. */
const TOLERATED_FAILURES = 5
/** So many replies in a row show that a target has been repaired. */
const REPAIRED_AFTER = 12
/** A penalty is at most twice the requests at the busiest target, plus this. */
const LIMIT_MARGIN = 16

/** How a request that was sent has ended. */
export type ResponderOutcome = 'replied' | 'threw' | 'given up'

/**
 * A number of requests that counts against a target as if they were open. Without it, a target that fails would look
 * idle. It is a cumulative sum, as in a control chart, of the failures beyond those of the other targets.
 */
export class Penalty {
  #sum = -TOLERATED_FAILURES
  #fadedAtMs = 0
  #repliesInRow = 0
  /** Whether the last request has ended without a reply, and whether the last answer was a failure. */
  #hasFailed = false
  #hasThrown = false

  /** As of the last `update`. */
  get requests(): number {
    return this.#sum > 0 ? Math.round(this.#sum) : 0
  }

  /** @param rivals  the targets that could have taken the request, including this penalty's own */
  onOutcome(
    outcome: ResponderOutcome,
    rivals: readonly { readonly penalty: Penalty }[],
    clock: { now(): number },
  ): void {
    const hasFailed = outcome !== 'replied'
    this.#hasFailed = hasFailed
    if (outcome !== 'given up') this.#hasThrown = hasFailed
    this.#repliesInRow = hasFailed ? 0 : this.#repliesInRow + 1
    if (!hasFailed && this.#sum === -TOLERATED_FAILURES) return
    if (this.#repliesInRow >= REPAIRED_AFTER) this.#sum = Math.min(0, this.#sum)
    const others = rivals.map(({ penalty }) => penalty).filter(penalty => penalty !== this)
    // Users who cancel requests at the others are no excuse for throwing.
    const alike = others.filter(other => (outcome === 'threw' ? other.#hasThrown : other.#hasFailed))
    const usualShare = others.length === 0 ? 1 : alike.length / others.length
    const excess = (Number(hasFailed) - usualShare - TOLERATED_SHARE) / (1 - TOLERATED_SHARE)
    this.#fade(clock.now())
    this.#sum = Math.max(-TOLERATED_FAILURES, this.#sum + excess)
  }

  /**
   * A penalty need only outweigh the requests at the others. A higher one would keep a repaired target idle after a
   * burst.
   * @param busiest  the number of requests at the busiest target
   */
  update(busiest: number, nowMs: number): void {
    this.#fade(nowMs)
    this.#sum = Math.min(this.#sum, 2 * busiest + LIMIT_MARGIN)
  }

  #fade(nowMs: number): void {
    if (this.#sum > 0) this.#sum *= Math.exp((this.#fadedAtMs - nowMs) / FADE_MS)
    this.#fadedAtMs = nowMs
  }
}
