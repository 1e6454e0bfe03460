import { isQuorum } from '../paxos/quorum.js'

/** How long two members can fail to reach each other before one of them is excluded. */
const PAIR_MS = 3_000
/** How long a member can report that it hears from no quorum before it is excluded. */
const DEAF_MS = 300
/** How long a suspicion counts after its last report. Its reporter has withdrawn it since, or has failed. */
export const VALID_MS = 1_500

const NOBODY: ReadonlySet<number> = new Set()

/**
 * Collects which members of a view suspect which others, and derives whom to exclude. The suspicion of one member is not enough if another
 * one could confirm it, because the fault may lie in the one link between the two (C12).
 */
export class Suspicions {
  readonly #self: number
  readonly #voters: readonly number[]
  /** By reporter: the members that it suspects, and since when. */
  readonly #since: Map<number, number>[]
  readonly #reportedAtMs: Float64Array
  /** By rank: until when the member counts as slow. */
  readonly #slowUntilMs: Float64Array
  /** No member suspects another one, which is the usual state. */
  #isPeaceful = true

  /** @param voters  ranks, in order of seniority */
  constructor(size: number, self: number, voters: readonly number[]) {
    this.#self = self
    this.#voters = voters
    this.#since = Array.from({ length: size }, () => new Map())
    this.#reportedAtMs = new Float64Array(size)
    this.#slowUntilMs = new Float64Array(size)
  }

  /** Member `reporter` suspects these members, and no others. */
  reported(reporter: number, suspects: Iterable<number>, nowMs: number): void {
    const before = this.#since[reporter]
    const now = new Map<number, number>()
    for (const rank of suspects) {
      if (rank >= 0 && rank < this.#since.length && rank !== reporter) now.set(rank, before.get(rank) ?? nowMs)
    }
    this.#since[reporter] = now
    this.#reportedAtMs[reporter] = nowMs
    this.#isPeaceful = this.#since.every(suspects => suspects.size === 0)
  }

  /**
   * The applications of these members do not read. One report is enough, because the members themselves have sent the numbers that show
   * it.
   */
  slow(ranks: readonly number[], nowMs: number): void {
    for (const rank of ranks) if (rank < this.#slowUntilMs.length) this.#slowUntilMs[rank] = nowMs + VALID_MS
    if (ranks.length > 0) this.#isPeaceful = false
  }

  #suspects(reporter: number, rank: number): boolean {
    return this.#since[reporter].has(rank)
  }

  /** Whether the members that this one does not suspect are a quorum of the voters. */
  get hasQuorum(): boolean {
    return this.#isPeaceful || isQuorum(this.#voters, rank => !this.#suspects(this.#self, rank))
  }

  /** Ranks of the members that should be excluded, as far as this member knows. */
  excludable(nowMs: number): ReadonlySet<number> {
    if (this.#isPeaceful) return NOBODY
    this.#expire(nowMs)
    const excluded = new Set<number>(this.#since[this.#self].keys())
    for (const rank of this.#since.keys()) if (rank !== this.#self && this.#isDeaf(rank, nowMs)) excluded.add(rank)
    // A member that stays after all may confirm the suspicion of others, so repeat until nothing changes.
    for (let before = -1; before !== excluded.size; ) {
      before = excluded.size
      const staying = [...this.#since.keys()].filter(rank => !excluded.has(rank))
      for (const rank of excluded) {
        const reporters = staying.filter(other => this.#suspects(other, rank)).length
        if (reporters >= Math.min(2, staying.length)) continue
        if (!this.#isDeaf(rank, nowMs)) excluded.delete(rank)
      }
    }
    for (const rank of this.#disconnected(nowMs)) if (rank !== this.#self) excluded.add(rank)
    const isSlow = (rank: number) => nowMs < this.#slowUntilMs[rank]
    // If no quorum would remain, the group waits for them after all.
    if (isQuorum(this.#voters, rank => !excluded.has(rank) && !isSlow(rank))) {
      for (const rank of this.#since.keys()) if (isSlow(rank)) excluded.add(rank)
    }
    return excluded
  }

  /** Whether this member, or another one besides `proposer`, has its own reason to exclude `rank`. */
  isShared(rank: number, proposer: number, nowMs: number): boolean {
    this.#expire(nowMs)
    if (nowMs < this.#slowUntilMs[rank] || this.#isDeaf(rank, nowMs) || this.#disconnected(nowMs).has(rank)) return true
    return this.#since.some(
      (suspects, other) => other !== proposer && suspects.has(rank) && !this.#suspects(this.#self, other),
    )
  }

  #expire(nowMs: number): void {
    for (const [reporter, suspects] of this.#since.entries()) {
      if (reporter !== this.#self && nowMs - this.#reportedAtMs[reporter] > VALID_MS) suspects.clear()
    }
    const isAnySlow = this.#slowUntilMs.some(untilMs => nowMs < untilMs)
    this.#isPeaceful = !isAnySlow && this.#since.every(suspects => suspects.size === 0)
  }

  /** The member has reported for DEAF_MS that it hears from no quorum. */
  #isDeaf(rank: number, nowMs: number): boolean {
    if (rank === this.#self) return false
    return !isQuorum(this.#voters, other => {
      const sinceMs = this.#since[rank].get(other)
      return sinceMs === undefined || nowMs - sinceMs < DEAF_MS
    })
  }

  /**
   * Members to exclude because two of them have not heard from each other for long, though this member receives both: the junior one of
   * each pair. Pairs with senior members come first, because a pair is settled once one of its members goes. If no quorum would remain,
   * the senior ones go instead.
   */
  #disconnected(nowMs: number): Set<number> {
    const self = this.#self
    const pairs: { readonly senior: number; readonly junior: number }[] = []
    for (const [reporter, suspects] of this.#since.entries()) {
      for (const [rank, sinceMs] of suspects) {
        if (nowMs - sinceMs < PAIR_MS) continue
        const receivesBoth = !this.#suspects(self, reporter) && (reporter === self || !this.#suspects(self, rank))
        if (receivesBoth) pairs.push({ senior: Math.min(reporter, rank), junior: Math.max(reporter, rank) })
      }
    }
    const going = new Set<number>()
    pairs.sort((p, q) => p.junior - q.junior)
    for (const { senior, junior } of pairs) if (!going.has(senior)) going.add(junior)
    return isQuorum(this.#voters, rank => !going.has(rank)) ? going : new Set(pairs.map(({ senior }) => senior))
  }
}
