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
 * So an heir founds the group in a newcomer's place, or beside it, and lets precedence decide. It first listens for
 * OWN_LINEAGE_MS, and simply rejoins if its old group answers. Of several heirs of one lineage, the one with the latest
 * view has the best copy, and the others leave the founding to it. `Discovery` notes the sightings, and FOUNDING and
 * JOINING in choice.ts act on them. What happens when an heir meets newcomers depends on how far they have got:
 *
 * - They are still searching. An heir with the option `state` founds the group before they do, if it has listened for
 *   long enough. They join it, and receive its state. An heir with only replicated states just repeats its request to
 *   join. The newcomer with the lowest incarnation then founds a group, but for a short time lets nobody open a state
 *   without the heir (services/replica/directory/former-members.ts). One of the next two cases follows.
 * - Their group would lose a merge against the heir alone, and is a 'yielding group'. The heir ignores its invitations,
 *   and founds a lineage beside it. The newcomers end their lineage, join the heir, and receive its state.
 * - Their group would win, and is a 'prevailing group'. The heir joins it. Their snapshot replaces the heir's `state`.
 *   The heir offers its replicated states (services/replica/directory/elected-directory.ts). Each of them survives
 *   unless the newcomers have changed that state too.
 *
 * The heir is older, so it wins a tie against one newcomer. But it counts as one member, so *two* newcomers win once
 * they have as much history as the heir. If the heir has changed a replicated state, they need such a change too.
 * Otherwise any message will do, even one that tutti sends when they open a map. With `servers: 3` or `expect: 2`,
 * their group is established, whereas the heir's would be provisional. They then win even without any history.
 *
 * An heir that founds a group warns that its copy may be stale (membership.ts). An heir that joins the newcomers warns
 * when its copy is elected, replaced or discarded.
 */

/** The first view of the heir of `last`. It inherits no weight, so the old group wins if it still runs elsewhere. */
export function heirView(last: AgreedView, options: MembershipOptions): AgreedView {
  const lineage = lineageAfter(last.lineage, options.random)
  return { ...firstView(options, lineage), hasMessages: true, ancestors: ancestorsFrom(last) }
}

/** Whether `theirs` is a new group that would give way to the one that the heir of `last` can found. */
export function yieldsToHeir(theirs: LineageClaim, last: AgreedView, options: MembershipOptions): boolean {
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
