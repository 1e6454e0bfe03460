import { invariant } from '../../../base/errors.js'
import { allSeats } from '../../../wire/seats.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import { isSameSeats, nextEra, nextSeating, seatedQuorumMin, votesBySeats } from '../quorum/seating.js'
import { announced, nextTerms } from './negotiation.js'
import { isAmong, type Knowledge, type ViewDraft, type VotingTerms } from './view-draft.js'
import { votingByMembers } from './voting-by-members.js'

/**
 * Decides who votes in a group with logs and `servers`. A vote then belongs to a log, as a *seat*, and a quorum is a
 * majority of all seats. A server keeps its seat while it is absent, so the quorum does not shrink with the view.
 */
export function votingBySeats(view: AgreedView, draft: ViewDraft, knowledge: Knowledge): VotingTerms {
  const { servers, joining } = draft
  const { profiles, givenUp, leavers = [] } = knowledge
  const withLogId = (peer: Peer): Peer => ({ ...peer, seat: draft.profileOf(peer)?.seat })
  const [entering, last] = [draft.members.map(withLogId), withLogId(draft.last)]
  const candidates = entering.filter(peer => !isAmong(leavers, peer))
  const seating = nextSeating(view, candidates, servers, givenUp, leavers)
  invariant(
    view.seats === undefined || isSameSeats(seating.seats, view.seats) || isSameSeats(seating.formerSeats, view.seats),
    'a view that changes the seats still counts the former ones',
  )
  if (seating.seats === undefined) return votingBeforeSeats(view, { ...draft, members: entering, last }, knowledge)
  const members = votesBySeats(seating, entering) ?? [last]
  const terms = nextTerms(view, members, profiles, joining)
  return {
    ...terms,
    ...seating,
    servers,
    quorumMin: seatedQuorumMin(view, seating, servers, terms.quorumMin),
    statedQuorumMin: terms.quorumMin,
    expect: 0,
    era: nextEra(view, announced(members, profiles, joining), draft.tag),
    votersMax: draft.votersMax && Math.max(draft.votersMax, allSeats(seating).length),
  }
}

/**
 * Until enough servers have the log to create the seats, the members vote as in any other group. A new group stays
 * provisional for that time. Otherwise two servers with new disks could found an empty group, and confirm writes beside
 * the log of the third (S6 in docs/internals/seats.md).
 */
function votingBeforeSeats(view: AgreedView, draft: ViewDraft, knowledge: Knowledge): VotingTerms {
  const terms = votingByMembers(view, draft, knowledge)
  return view.expect > 0 ? { ...terms, expect: draft.servers! } : terms
}
