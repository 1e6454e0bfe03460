import type { tutti } from '../../wire/generated/control.js'

/**
 * A provisional lineage claims this many forks in its beacons. It so loses against every established one, also in the eyes of a release that
 * knows no provisional lineages.
 */
export const PROVISIONAL_FORKS = 0xffffffff

/** What a beacon says about the weight of its lineage. */
export interface Claim {
  readonly lineage: string
  readonly forks: number
  /** Absent if the lineage has members of an older release. */
  readonly substance?: tutti.Substance.$Properties | null | undefined
}

/** Whether lineage `a` continues if it meets `b`: fewer forks, then more history, then more voters, then the lower number. */
export function precedes(a: Claim, b: Claim): boolean {
  const lead = b.forks - a.forks || compareSubstance(a.substance, b.substance)
  return lead === 0 ? a.lineage < b.lineage : lead > 0
}

/** Both sides must apply the same rule, so substance counts only if both state it, and are of the same kind. */
function compareSubstance(a: Claim['substance'], b: Claim['substance']): number {
  if (!a || !b || Boolean(a.logged) !== Boolean(b.logged)) return 0
  return (a.history ?? 0) - (b.history ?? 0) || (a.voters ?? 0) - (b.voters ?? 0)
}
