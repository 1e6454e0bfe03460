// Whether a group with `servers` has a place for a process that could vote: wire/standby.ts and wire/roster.ts.
import { listed } from '../../../base/prose.js'
import { isClientIn } from '../../../wire/clients.js'
import { hasFeature, LISTED_SERVERS } from '../../../wire/features.js'
import { SERVERS_MAX } from '../../../wire/limits.js'
import type { Profile } from '../../../wire/profile.js'
import { overlaps, unionOf } from '../../../wire/roster.js'
import { holdsSeat } from '../../../wire/seats.js'
import { limitsVoters } from '../../../wire/standby.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'

interface Applicant {
  readonly peer: Peer
  readonly profile: Profile
}

/** A process that omits `servers` takes no place. It refuses such a group by itself (group/member/refusals.ts). */
const needsPlace = (view: AgreedView, { peer, profile }: Applicant): boolean =>
  hasFeature(profile, LISTED_SERVERS) && profile.servers !== undefined && !isClientIn(view, peer)

export const serversAmong = (view: AgreedView, members: readonly Peer[]): Peer[] =>
  members.filter(peer => !isClientIn(view, peer) && !peer.isGuest)

/**
 * Whether `servers` others have the votes, and one more is the standby. A listed server always has its place, and so
 * has the owner of a seat.
 * @param wantsVote  the applicant has been the standby for too long, and does not take that place again
 */
export function isSurplus(view: AgreedView, others: readonly Peer[], applicant: Applicant, wantsVote = false): boolean {
  const { profile } = applicant
  if (!limitsVoters(view) || profile.isQuorumMinStated || !needsPlace(view, applicant)) return false
  if (profile.roster !== undefined || view.roster !== undefined || holdsSeat(view, profile)) return false
  return serversAmong(view, others).length + Number(wantsVote) > Math.max(view.servers!, profile.servers!)
}

/**
 * Why the applicant's `servers` does not fit the group's list, or null.
 * @param named  the names of that list for which an answer has room
 */
export function rosterMismatchOf(view: AgreedView, applicant: Applicant, named: readonly string[]): string | null {
  const [ours, theirs] = [view.roster, applicant.profile.roster]
  if (ours === undefined || !needsPlace(view, applicant)) return null
  const problem = `the servers of the group are ${listed(named.length < ours.length ? [...named, 'others'] : named)}`
  if (theirs === undefined)
    return ours.includes(applicant.peer.name) ? null : `${problem}: pass that list as \`servers\` (--servers)`
  if (!overlaps(ours, theirs))
    return (
      `${problem}, and this member's \`servers\` shares less than half of the names with that list. ` +
      'Change the list in smaller steps, or give the other group another name'
    )
  return unionOf([ours, theirs])!.length > SERVERS_MAX
    ? `the lists in \`servers\` would have more than ${SERVERS_MAX} names together: first remove some`
    : null
}
