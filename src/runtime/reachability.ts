import type { MemberEngine } from '../protocol/engine/member-engine.js'
import { LEASE_MS } from '../wire/timing.js'
import { headcount, lacksVoters } from '../wire/view-codec.js'

/** Longer than the probation of new voters. A member that still has no lease then is not being heard. */
const LEASE_WAIT_MS = 3 * LEASE_MS

/** Distinguishes an outage from a lease that has yet to begin, as after a start or a pause of the process. */
export class Reachability {
  /** Infinite while the member has a lease. */
  #leaseDueMs = 0

  onLease(hasLease: boolean, nowMs: number): void {
    this.#leaseDueMs = hasLease ? Number.POSITIVE_INFINITY : nowMs + LEASE_WAIT_MS
  }

  onView(nowMs: number): void {
    this.#leaseDueMs = Math.max(this.#leaseDueMs, nowMs + LEASE_WAIT_MS)
  }

  reachesQuorum({ view, isStranded }: MemberEngine, nowMs: number): boolean {
    if (view === null || isStranded || nowMs >= this.#leaseDueMs) return false
    // Servers that are still catching up are about to vote.
    return !lacksVoters(view) || headcount(view) >= view.quorumMin
  }
}
