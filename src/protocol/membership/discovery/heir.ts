import { ancestorsFrom } from '../../../wire/ancestry.js'
import { toHex } from '../../../wire/bytes.js'
import { tutti } from '../../../wire/generated/control.js'
import { lineageAfter } from '../../../wire/lineage-id.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import { firstView } from '../agreement/new-lineage.js'
import type { MembershipOptions } from '../effects.js'
import { isYounger, type LineageClaim, PROVISIONAL_FORKS, precedes } from '../quorum/precedence.js'

/**
 * An *heir* is an excluded member that holds state of a group without logs. That may be the last copy: 1. a excludes b,
 * which is at a breakpoint. 2. a restarts, and founds a group. 3. b joins it, and gets a's empty state.
 *
 * So an heir founds the group in a newcomer's place, or beside it, and lets precedence decide. Of several heirs of
 * one lineage, the one with the latest view has the best copy. The others leave the founding to it.
 */

/** The first view of the heir of `last`. It has no weight, so that the group wins if it still runs elsewhere. */
export function heirView(last: AgreedView, options: MembershipOptions): AgreedView {
  const lineage = lineageAfter(last.lineage, options.random)
  return { ...firstView(options, lineage), hasMessages: true, ancestors: ancestorsFrom(last) }
}

/** Whether `theirs` is a new group that would give way to the one that the heir of `last` can found. */
export function wouldYield(theirs: LineageClaim, last: AgreedView, options: MembershipOptions): boolean {
  const { lineage, origin, expect } = heirView(last, options)
  const { CHANGES, MESSAGES } = tutti.Substance.History
  const hasChanges = options.hasChanges()
  const substance = { history: hasChanges ? CHANGES : MESSAGES, voters: 1, weight: Number(hasChanges && expect === 0) }
  const ours = { lineage, origin, forks: expect > 0 ? PROVISIONAL_FORKS : 0, substance }
  return !theirs.substance?.logged && isYounger(theirs, last) && precedes(ours, theirs)
}

/** Whether the joiner `incarnation` is a better heir of the same lineage than `self`, whose last view was `last`. */
export function isBetterHeir(
  incarnation: string,
  join: tutti.Join.$Properties,
  self: string,
  last: AgreedView,
): boolean {
  if (!join.heirOfView || toHex(join.lineage ?? new Uint8Array()) !== last.lineage) return false
  return join.heirOfView === last.id ? incarnation < self : join.heirOfView > last.id
}
