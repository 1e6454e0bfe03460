import type { FailureDetector } from '../failure/failure-detector.js'

const PROBE_MS = 20
/** After a longer round, a member that answered at its beginning may have stalled since. */
const ROUND_MS_MAX = 100

/**
 * Finds a moment at which all members of a view are running (M7 in docs/internals/majority.md). A ballot stops all
 * writes and lease renewals until the last member has answered, whereas a roll call stops nothing.
 */
export class RollCall {
  /** Ranks of the members that have not answered in this round. */
  missing: readonly number[] = []
  /** When the next probes are due. */
  deadlineMs = Number.NEGATIVE_INFINITY
  readonly #others: readonly number[]
  readonly #detector: Pick<FailureDetector, 'heardAtMs' | 'watch'>
  readonly #probe: (rank: number) => void
  #roundFromMs = Number.NEGATIVE_INFINITY

  constructor(
    others: readonly number[],
    detector: Pick<FailureDetector, 'heardAtMs' | 'watch'>,
    probe: (rank: number) => void,
  ) {
    this.#others = others
    this.#detector = detector
    this.#probe = probe
  }

  /** Probes the members that are missing. Returns whether all have just answered. */
  pollAnswers(nowMs: number): boolean {
    this.missing = this.missing.filter(rank => this.#detector.heardAtMs(rank) < this.#roundFromMs)
    if (this.missing.length === 0 && nowMs - this.#roundFromMs > ROUND_MS_MAX) {
      this.missing = this.#others
      this.#roundFromMs = this.deadlineMs = nowMs
    }
    if (nowMs >= this.deadlineMs) {
      this.deadlineMs = nowMs + PROBE_MS
      for (const rank of this.missing) {
        this.#probe(rank)
        // A dead follower should be suspected by the time that the change can wait no longer.
        if (nowMs > this.#roundFromMs + ROUND_MS_MAX) this.#detector.watch(rank, nowMs, this.#roundFromMs)
      }
    }
    return this.missing.length === 0
  }
}
