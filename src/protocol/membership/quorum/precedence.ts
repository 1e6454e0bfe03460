import type { tutti } from '../../../wire/generated/control.js'
import { foundingOf } from '../../../wire/lineage-id.js'
import { type AgreedView, headcount } from '../../../wire/view-codec.js'

/**
 * When two lineages of a group meet, one ends, and its members join the other. Where their states differ, the loser's
 * changes can be lost. Precedence picks the winner so that the loss is as small as a beacon can tell. (A lineage with
 * logged messages wins before precedence is asked: see MEETING in choice.ts.)
 *
 * Each side compares the two claims on its own. So for two different lineages, exactly one of `precedes(a, b)` and
 * `precedes(b, a)` must hold. Otherwise both would end, or neither. That is why a criterion counts only if both claims
 * carry it, and why the id breaks the last tie. The price is that precedence is not always transitive among three
 * lineages.
 *
 * The first difference decides, so the criteria go from what applications were promised to mere guesses. The winner:
 * 1. Is not provisional. Nobody has relied on a provisional lineage.
 * 2. Has been re-formed more often (with logs). Servers that an operator has given up must not undo later writes.
 * 3. Is no minority of `servers`, or became one later. A minority confirms nothing.
 * 4. Has changed a replicated state, and meets a `quorumMin` above 1. This precedes weight, because a majority has
 *    confirmed those changes, however large the other lineage once was.
 * 5. Has more weight (`weightOf`). This precedes the current size, so that a lone survivor wins against several
 *    servers that have restarted empty. Weight does not count if one lineage has forked from the other.
 * 6. Has forked less often, that is, continued without a quorum. The primary side of a partition stays primary.
 * 7. Has more history: changes of a replicated state, then any messages, then none.
 * 8. Has more voters and followers.
 * 9. Continues from a later view, if both are equally old.
 * 10. Has the lower id. An id begins with the time of the founding, so the older group wins against a newcomer.
 *
 * Criteria 3 to 5 and 9 apply only without logs. See docs/internals/membership.md, "Precedence".
 */

/** A provisional lineage claims this many forks in its beacons. */
export const PROVISIONAL_FORKS = 0xffffffff

/** What a beacon says about its lineage. */
export interface LineageClaim {
  readonly lineage: string
  /** The first lineage of its history. Survivors and forks keep the origin, whereas a new group has its own. */
  readonly origin: string
  readonly forks: number
  /** The history, voters and weight by which lineages are ranked. */
  readonly substance?: tutti.Substance.$Properties | null | undefined
}

/**
 * The largest size of any primary view so far in which the state had changes. Unlike the current size, it survives an
 * outage, and so distinguishes the group from servers that have restarted empty. Groups with logs do not need it.
 */
export function weightOf(view: AgreedView, hasChanges: boolean): number {
  const counts = hasChanges && view.primary && view.expect === 0 && !view.logged
  return Math.max(view.weight ?? 0, counts ? headcount(view) : 0)
}

/** Whether lineage `a` continues if it meets `b`. The first difference decides. */
export function precedes(a: LineageClaim, b: LineageClaim): boolean {
  const lead =
    Number(b.forks === PROVISIONAL_FORKS) - Number(a.forks === PROVISIONAL_FORKS) ||
    compareReforms(a.substance?.reforms, b.substance?.reforms) ||
    compareLastQuorum(a, b) ||
    compareConfirmed(a, b) ||
    (areForks(a, b) ? 0 : compareWeight(a, b)) ||
    b.forks - a.forks ||
    compareHistoryAndVoters(a.substance, b.substance) ||
    compareParentViews(a, b)
  return lead === 0 ? a.lineage < b.lineage : lead > 0
}

/**
 * Whether `a` is another group than `b`, and was founded later. A difference of one tick does not count, because a
 * lineage that continues `b` after `reform` is that much younger (wire/lineage-id.ts).
 */
export const isYounger = (a: LineageClaim, b: Pick<LineageClaim, 'lineage' | 'origin'>): boolean =>
  a.origin !== b.origin && foundingOf(a.lineage) > foundingOf(b.lineage) + 1

/**
 * `minoritySince` is 0 while a lineage has a quorum of the servers. Otherwise it is the id of the last view that had
 * one, and the lineage has confirmed nothing since. So of two lineages with a common origin, the one that had the
 * quorum last has the latest confirmed writes. That does not follow for different origins: the lineage with the quorum
 * may consist of servers that have restarted empty.
 */
function compareLastQuorum(a: LineageClaim, b: LineageClaim): number {
  const [ours, theirs] = [a, b].map(({ substance }) => substance?.minoritySince)
  if (a.origin !== b.origin || ours == null || theirs == null) return 0
  return Number(ours === 0) - Number(theirs === 0) || ours - theirs
}

/**
 * Two lineages that continue one parent are equally old, and the one that continues from the later view has more of its
 * changes. A lineage that continues none reports no such view.
 */
function compareParentViews(a: LineageClaim, b: LineageClaim): number {
  const [ours, theirs] = [a, b].map(({ substance }) => substance?.parentView)
  return ours == null || theirs == null || foundingOf(a.lineage) !== foundingOf(b.lineage) ? 0 : ours - theirs
}

/** Compares the numbers of re-forms. A lineage without logs reports none. */
const compareReforms = (a: number | null | undefined, b: number | null | undefined): number =>
  a == null || b == null ? 0 : a - b

/** Whether both beacons carry a weight. A lineage with logs has none, and both sides must apply the same rule. */
const haveWeights = (a: LineageClaim, b: LineageClaim): boolean =>
  a.substance?.weight != null && b.substance?.weight != null

/** Positive if `a` is heavier. */
export const compareWeight = (a: LineageClaim, b: LineageClaim): number =>
  haveWeights(a, b) ? a.substance!.weight! - b.substance!.weight! : 0

const compareConfirmed = (a: LineageClaim, b: LineageClaim): number =>
  haveWeights(a, b) ? Number(a.substance!.confirms ?? false) - Number(b.substance!.confirms ?? false) : 0

/**
 * Whether one lineage has forked from the other. Weight is then ignored: the fork can be heavier only through a first
 * change that it applied alone, before it noticed the partition.
 */
const areForks = (a: LineageClaim, b: LineageClaim): boolean => a.origin === b.origin && a.forks !== b.forks

/** Compares history and voters only if both beacons carry them, and both or neither group has logs. */
function compareHistoryAndVoters(a: LineageClaim['substance'], b: LineageClaim['substance']): number {
  if (!a || !b || Boolean(a.logged) !== Boolean(b.logged)) return 0
  return (a.history ?? 0) - (b.history ?? 0) || (a.voters ?? 0) - (b.voters ?? 0)
}
