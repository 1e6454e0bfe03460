import { holdsSeat, isSeatMajority } from '../../../wire/seats.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import { type Electorate, electorateOfVoters } from '../../paxos/quorum.js'

/** Ranks of a view's voters, in order of seniority. */
export const votersOf = ({ members }: AgreedView): number[] => [...members.keys()].filter(rank => members[rank].voter)

/**
 * The quorums of a view, by rank. With seats, a member counts as soon as it is in the view, even while it receives the
 * log; but each quorum needs a voter, which has the log.
 */
export function electorateOf(view: AgreedView): Electorate {
  const { members, seats } = view
  if (seats === undefined) return electorateOfVoters(votersOf(view))
  const acceptors = [...members.keys()].filter(rank => members[rank].voter || holdsSeat(view, members[rank]))
  const isQuorum = (present: (rank: number) => boolean): boolean => {
    const peers = acceptors.filter(present).map(rank => members[rank])
    return peers.some(({ voter }) => voter) && isSeatMajority(view, peers)
  }
  return { acceptors, isQuorum }
}

/** Whether a member could vote: it has the group's state, and a log if the group keeps them. */
export const isAbleToVote = ({ logged }: Pick<AgreedView, 'logged'>, { state, hasLog, role }: Peer): boolean =>
  state !== 'awaited' && (hasLog || !logged) && role !== 'non-voter'

/**
 * Moves the members that should vote to the front. Senior members tend to share a host, whose failure would end the
 * quorum. So a free vote goes to the host with the fewest votes. If none is free, one vote per view moves away from the
 * host with the most.
 *
 * @param candidates  by seniority, and so with the present voters first
 */
export function spreadVotes(candidates: readonly Peer[], votersMax: number | undefined): readonly Peer[] {
  if (votersMax === undefined || candidates.length <= votersMax) return candidates
  const chosen = candidates.filter(({ voter }) => voter).slice(0, votersMax)
  const votesAt = ({ endpoint }: Peer): number =>
    chosen.filter(each => each.endpoint.address === endpoint.address).length
  const others = (): Peer[] => candidates.filter(peer => !chosen.includes(peer))
  const best = (): Peer => others().reduce((a, b) => (votesAt(b) < votesAt(a) ? b : a))
  if (chosen.length === votersMax) {
    const crowded = chosen.reduce((a, b) => (votesAt(b) >= votesAt(a) ? b : a))
    if (votesAt(best()) + 1 < votesAt(crowded)) chosen.splice(chosen.indexOf(crowded), 1)
  }
  while (chosen.length < votersMax) chosen.push(best())
  return [...chosen, ...others()]
}
