import type { AgreedView, Peer } from '../base/agreed-view.js'
import { hasFeature, RELAYS } from './features.js'

/** Whether the member can never vote. Every other member is a *server*. */
export const isClientIn = ({ logged }: Pick<AgreedView, 'logged'>, { role, hasLog }: Peer): boolean =>
  role === 'non-voter' || (logged && !hasLog)

/** The members with the servers first, which is their order in a view with RELAYS. */
export function clientsLast(view: Pick<AgreedView, 'logged' | 'features' | 'members'>): readonly Peer[] {
  const isLast = (peer: Peer): number => Number(!peer.voter && isClientIn(view, peer))
  return hasFeature(view, RELAYS) ? view.members.toSorted((a, b) => isLast(a) - isLast(b)) : view.members
}

/** Whether that member may reach other clients through a server. @param hasPeers  the group does not multicast */
export const mayBeRelayed = (view: AgreedView, rank: number, hasPeers: boolean): boolean =>
  hasPeers && hasFeature(view, RELAYS) && isClientIn(view, view.members[rank])

/** Whether servers pass observers' requests on to that member. One of 0.10.0 would count them as the server's. */
export const isAskedThroughServer = (view: AgreedView, peer: Peer): boolean =>
  hasFeature(view, RELAYS) && isClientIn(view, peer)
