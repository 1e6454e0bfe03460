import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import { isAbleToVote } from '../quorum/voters.js'

/** Whether members wait for the application's state, and only member `rank` has it. */
export const isSoleProvider = ({ members }: AgreedView, rank: number): boolean =>
  members.some(({ state }) => state === 'awaited') &&
  members.every(({ state }, each) => (state === 'held') === (each === rank))

/** Whether joiners of a group without logs can get the replicated states only from member `rank`. */
export const isSoleKeeper = (view: AgreedView, rank: number): boolean =>
  !view.logged &&
  view.members.some(peer => !peer.voter && isAbleToVote(view, peer)) &&
  view.members.every(({ voter }, each) => voter === (each === rank))

/**
 * Determines which members of the next view hold the application's state, and which member sends it to each of the
 * others. A member keeps its provider as long as that one stays. If no holder is left, the most senior member that
 * waits begins with its own state, and sends it to the others.
 *
 * @param members  of the next view, by seniority
 * @param received  incarnations of the members that have reported that they have the state now
 * @param isDamaged  such a member provides only if no other can
 */
export function assignState(
  members: readonly Peer[],
  received: ReadonlySet<string>,
  isDamaged: (incarnation: string) => boolean = () => false,
): Peer[] {
  const hold = (peer: Peer): Peer => ({ ...peer, state: 'held', provider: null })
  const known = members.map(peer => (peer.state === 'awaited' && received.has(peer.incarnation) ? hold(peer) : peer))
  if (!known.some(({ state }) => state === 'held')) {
    const first = known.findIndex(({ state }) => state === 'awaited')
    if (first >= 0) known[first] = hold(known[first])
  }
  const all = known.filter(({ state }) => state === 'held').map(({ incarnation }) => incarnation)
  const holders = all.every(isDamaged) ? all : all.filter(each => !isDamaged(each))
  const isServed = ({ state, provider }: Peer) => state !== 'awaited' || holders.includes(provider ?? '')
  return known.map((peer, i) => (isServed(peer) ? peer : { ...peer, provider: holders[i % holders.length] }))
}
