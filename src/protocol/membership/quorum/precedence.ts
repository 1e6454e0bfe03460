import type { tutti } from '../../../wire/generated/control.js'
import { foundingOf } from '../../../wire/lineage-id.js'
import { type AgreedView, headcount } from '../../../wire/view-codec.js'

/**
 * A provisional lineage claims this many forks in its beacons. It therefore loses against every established one, even
 * under the rules of a release that has no provisional lineages.
 */
export const PROVISIONAL_FORKS = 0xffffffff

/** What a beacon says about its lineage. */
export interface LineageClaim {
  readonly lineage: string
  readonly origin: string
  readonly forks: number
  /** The history, voters and weight by which lineages are ranked. Absent if the lineage has members of 0.1. */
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

/** Whether `a` is another group than `b`, and was founded later. A lineage that `reform` began is one tick younger. */
export const isYounger = (a: LineageClaim, b: Pick<LineageClaim, 'lineage' | 'origin'>): boolean =>
  a.origin !== b.origin && foundingOf(a.lineage) > foundingOf(b.lineage) + 1

/**
 * Within one origin, a minority has confirmed nothing since its last quorum, so it yields to a lineage with a later
 * one. It does not yield to other origins for that reason, because those may be servers that have restarted empty.
 */
function compareLastQuorum(a: LineageClaim, b: LineageClaim): number {
  const [ours, theirs] = [a, b].map(({ substance }) => substance?.minoritySince)
  if (a.origin !== b.origin || ours == null || theirs == null) return 0
  return Number(ours === 0) - Number(theirs === 0) || ours - theirs
}

/**
 * Two lineages that continue one parent are equally old, and the one that continues from the later view has more of its
 * changes. Older releases do not send that view, and then both sides compare only the ids.
 */
function compareParentViews(a: LineageClaim, b: LineageClaim): number {
  const [ours, theirs] = [a, b].map(({ substance }) => substance?.parentView)
  return ours == null || theirs == null || foundingOf(a.lineage) !== foundingOf(b.lineage) ? 0 : ours - theirs
}

/** Compares the numbers of re-forms. A lineage without logs, or with members of an older release, reports none. */
const compareReforms = (a: number | null | undefined, b: number | null | undefined): number =>
  a == null || b == null ? 0 : a - b

/** Whether both beacons carry a weight. Older releases send none, and both sides must apply the same rule. */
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
