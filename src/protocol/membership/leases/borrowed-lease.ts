import type { tutti } from '../../../wire/generated/control.js'
import { LEASE_MS } from '../../../wire/timing.js'

/** How long before its end a follower renews its lease. */
const RENEW_BEFORE_MS = 250
/** The retry intervals before and after the lease has expired. Without a quorum, all followers retry at once. */
const RETRY_MS = 50
const RETRY_ENDED_MS = 200

/**
 * The lease of a follower, which gets no echoes. It asks one voter for the rest of that voter's lease, and counts it
 * from the time of its request. So it ends no later than the voter's, and the handover in leadership.ts covers it.
 */
export class BorrowedLease {
  untilMs: number
  readonly #voters: readonly number[]
  /** Index of the voter to ask. It begins at the follower's rank, which spreads the load. */
  #turn: number
  #askedAtMs = Number.NEGATIVE_INFINITY

  /** @param untilMs  the end of the lease that this member has already */
  constructor(self: number, voters: readonly number[], untilMs: number) {
    this.#voters = voters
    this.#turn = self
    this.untilMs = untilMs
  }

  get deadlineMs(): number {
    const retryMs = this.#askedAtMs < this.untilMs ? RETRY_MS : RETRY_ENDED_MS
    return Math.max(this.untilMs - RENEW_BEFORE_MS, this.#askedAtMs + retryMs)
  }

  /** Returns the rank of the voter to ask now, if any. */
  pollLender(nowMs: number, suspects: ReadonlySet<number>): number | undefined {
    if (nowMs < this.deadlineMs) return undefined
    this.#askedAtMs = nowMs
    const alive = this.#voters.filter(rank => !suspects.has(rank))
    const voters = alive.length > 0 ? alive : this.#voters
    return voters[this.#turn++ % voters.length]
  }

  /** Returns false if the lease is malformed. */
  onGranted({ stamp, ms }: tutti.Lease.$Properties, nowMs: number): boolean {
    if (!(stamp! <= nowMs && ms! >= 0 && ms! <= LEASE_MS)) return false
    this.untilMs = Math.max(this.untilMs, stamp! + ms!)
    return true
  }
}
