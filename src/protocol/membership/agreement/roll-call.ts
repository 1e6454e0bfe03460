import type { FailureDetector } from '../failure/failure-detector.js'

const PROBE_MS = 20
/** After a longer round, a member that answered at its beginning may have stalled since. */
const ROUND_MS_MAX = 100
/** Members that stall all the time may never run together, and the member to be excluded may hold a lock. */
const EXCLUSION_ROUNDS_MAX = 2

/** The members that the next view is to exclude, for which nobody waits. */
interface Exclusion {
  ranks: ReadonlySet<number>
  readonly byMs: number
  rounds: number
}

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
  readonly #failureTimeoutMs: number
  readonly #detector: Pick<FailureDetector, 'heardAtMs' | 'watch'>
  readonly #probe: (rank: number) => void
  #roundFromMs = Number.NEGATIVE_INFINITY
  #exclusion: Exclusion | undefined

  constructor(
    others: readonly number[],
    failureTimeoutMs: number,
    detector: Pick<FailureDetector, 'heardAtMs' | 'watch'>,
    probe: (rank: number) => void,
  ) {
    this.#others = others
    this.#failureTimeoutMs = failureTimeoutMs
    this.#detector = detector
    this.#probe = probe
  }

  /** Until when an exclusion may wait. Infinite if none is due. */
  get excludeByMs(): number {
    return this.#exclusion?.byMs ?? Number.POSITIVE_INFINITY
  }

  /** Sets the members that are to be excluded. If they have all returned, the round ends. */
  leaveOut(ranks: ReadonlySet<number>, nowMs: number): void {
    if (ranks.size > 0) {
      this.#exclusion ??= { ranks, byMs: nowMs + this.#failureTimeoutMs, rounds: 0 }
      this.#exclusion.ranks = ranks
    } else if (this.#exclusion !== undefined) {
      this.#exclusion = undefined
      this.missing = []
      this.#roundFromMs = Number.NEGATIVE_INFINITY
    }
  }

  /** Probes the missing members. Returns whether all have just answered, or an exclusion has had its rounds. */
  pollAnswers(nowMs: number): boolean {
    const exclusion = this.#exclusion
    const isAwaited = (rank: number): boolean => !exclusion?.ranks.has(rank)
    this.missing = this.missing.filter(rank => isAwaited(rank) && this.#detector.heardAtMs(rank) < this.#roundFromMs)
    if (this.missing.length === 0 && nowMs - this.#roundFromMs > ROUND_MS_MAX) {
      if (exclusion !== undefined && ++exclusion.rounds > EXCLUSION_ROUNDS_MAX) return true
      this.missing = this.#others.filter(isAwaited)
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
