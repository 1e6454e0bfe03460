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
/** The weight of the latest outcome in a target's share of failures. */
const OUTCOME_WEIGHT = 1 / 16
/** After a failure, an idle target waits at least this long for a request that no other target has room for. */
const RETRY_MS_MIN = 1_000

/** How a request that was sent has ended. */
export type ResponderOutcome = 'replied' | 'threw' | 'given up'

interface Rival {
  readonly penalty: Penalty
}

/**
 * A number of requests that counts against a target as if they were open. Without it, a target that fails would look
 * idle. It is a cumulative sum, as in a control chart, of the failures beyond those of the other targets.
 */
export class Penalty {
  #sum = -TOLERATED_FAILURES
  #fadedAtMs = 0
  #repliesInRow = 0
  /** Whether the last answer was a failure. */
  #hasThrown = false
  /** The times of the first and the last failure since the last reply. */
  #outage: { readonly firstMs: number; readonly lastMs: number } | undefined
  /** Moving averages: the share of the requests that end without a reply, and that of the answers that are failures. */
  #failedShare = 0
  #thrownShare = 0

  /** As of the last `update`. */
  get requests(): number {
    return this.#sum > 0 ? Math.round(this.#sum) : 0
  }

  /** Whether the target deserves a request that would otherwise wait. The longer it fails, the rarer that is. */
  mayRetry(nowMs: number): boolean {
    if (this.#outage === undefined) return true
    const { firstMs, lastMs } = this.#outage
    return nowMs - lastMs >= Math.max(RETRY_MS_MIN, (lastMs - firstMs) / 2)
  }

  /** @param rivals  the targets that could have taken the request, including this penalty's own */
  onOutcome(outcome: ResponderOutcome, rivals: readonly Rival[], clock: { now(): number }): void {
    const hasFailed = outcome !== 'replied'
    this.#record(outcome, clock)
    if (!hasFailed && this.#sum === -TOLERATED_FAILURES) return
    if (this.#repliesInRow >= REPAIRED_AFTER) this.#pardon()
    const penalties = rivals.map(({ penalty }) => penalty)
    const others = penalties.filter(penalty => penalty !== this)
    // Users who cancel requests at the others are no excuse for throwing.
    const alike = others.filter(other => (outcome === 'threw' ? other.#hasThrown : other.#outage !== undefined))
    const usualShare = others.length === 0 ? 1 : alike.length / others.length
    const excess = (Number(hasFailed) - usualShare - TOLERATED_SHARE) / (1 - TOLERATED_SHARE)
    this.#fade(clock.now())
    this.#sum = Math.max(-TOLERATED_FAILURES, this.#sum + excess)
    if (hasFailed && others.length > 0) Penalty.#pardonUsual(penalties)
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

  #record(outcome: ResponderOutcome, clock: { now(): number }): void {
    const hasFailed = outcome !== 'replied'
    this.#repliesInRow = hasFailed ? 0 : this.#repliesInRow + 1
    this.#outage = hasFailed ? { firstMs: this.#outage?.firstMs ?? clock.now(), lastMs: clock.now() } : undefined
    this.#failedShare += OUTCOME_WEIGHT * (Number(hasFailed) - this.#failedShare)
    if (outcome === 'given up') return
    this.#hasThrown = hasFailed
    this.#thrownShare += OUTCOME_WEIGHT * (Number(hasFailed) - this.#thrownShare)
  }

  /**
   * Pardons the targets that have lately failed about as often as the others. The answers to a burst arrive target by
   * target, so the first one seems to fail alone until the others follow.
   */
  static #pardonUsual(penalties: readonly Penalty[]): void {
    const failed = penalties.reduce((sum, penalty) => sum + penalty.#failedShare, 0)
    const thrown = penalties.reduce((sum, penalty) => sum + penalty.#thrownShare, 0)
    const isUsual = (share: number, sum: number): boolean =>
      share <= (sum - share) / (penalties.length - 1) + TOLERATED_SHARE
    for (const penalty of penalties)
      if (isUsual(penalty.#failedShare, failed) && isUsual(penalty.#thrownShare, thrown)) penalty.#pardon()
  }

  #pardon(): void {
    this.#sum = Math.min(0, this.#sum)
  }

  #fade(nowMs: number): void {
    if (this.#sum > 0) this.#sum *= Math.exp((this.#fadedAtMs - nowMs) / FADE_MS)
    this.#fadedAtMs = nowMs
  }
}
