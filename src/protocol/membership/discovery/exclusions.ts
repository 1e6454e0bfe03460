import type { Peer } from '../../../wire/view-codec.js'
import type { PastRank } from '../agreement/decision-log.js'

/** How long an excluded member waits before it rejoins. The time doubles with each exclusion. */
const BACKOFF_MS_MIN = 1_000
const BACKOFF_MS_MAX = 30_000
/** After this time in the group the next exclusion counts as the first one. */
const STEADY_MS = 60_000
/** More broken links than this are a fault of the member itself. */
export const UNREACHED_MAX = 4

/** The exclusions of one member, which limit how soon and in which way it rejoins. */
export class Exclusions {
  /** Whether this member held state of the group at its last exclusion (heir.ts). */
  holdsState = false
  /** The last exclusion happened while this member received no multicast, so it must receive some before it rejoins. */
  isDeaf = false
  /** The members to which its link was broken at that exclusion. Each must answer or leave before it rejoins. */
  unreached: readonly Peer[] = []
  #atMs = Number.NEGATIVE_INFINITY
  #from: PastRank | null = null
  #backoffMs = 0

  /**
   * The group has excluded this member.
   * @param isDeaf  it had received no multicast for long
   * @param from  the last view with this member, if the decision is known
   */
  add(isDeaf: boolean, unreached: readonly Peer[], from: PastRank | null, nowMs: number): void {
    this.isDeaf = isDeaf
    this.unreached = unreached.length <= UNREACHED_MAX ? unreached : []
    this.#from = from
    const isRare = nowMs - this.rejoinAtMs > STEADY_MS
    this.#backoffMs = isRare ? 0 : Math.min(Math.max(2 * this.#backoffMs, BACKOFF_MS_MIN), BACKOFF_MS_MAX)
    this.#atMs = nowMs
  }

  /** The view from which this member was excluded since `sinceMs`, if it knows the decision. */
  lastFrom(sinceMs: number): PastRank | null {
    return this.#atMs >= sinceMs ? this.#from : null
  }

  /**
   * The earliest time to rejoin. Without a back-off, a broken link would disrupt the group again and again
   * (C12 in docs/internals/schedules.md).
   */
  get rejoinAtMs(): number {
    return this.#atMs + this.#backoffMs
  }
}
