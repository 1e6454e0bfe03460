import { type Confirmed, compareConfirmed, NOTHING_CONFIRMED } from '../../../wire/confirmed.js'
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

/** Whether a member of the view `before` gets the state from a joiner in the next one, whatever it has by now. */
export const isStateReplaced = (before: AgreedView | undefined, { provider }: Peer): boolean =>
  before !== undefined && provider !== null && !before.members.some(({ incarnation }) => incarnation === provider)

export interface StateKnowledge {
  /** Incarnations of the members that have reported that they have the state now. */
  readonly received: ReadonlySet<string>
  /** Such a member provides only if no other can. */
  isDamaged(incarnation: string): boolean
  /** See `Profile.confirmed`. Undefined also in a group that does not guard its lineage. */
  confirmedOf(incarnation: string): Confirmed | undefined
}

export interface StateAssignment {
  readonly members: Peer[]
  /** See `AgreedView.confirmed`. */
  readonly confirmed: Confirmed | undefined
  /** The member whose own state becomes the group's, if any. */
  readonly elected: Peer | undefined
}

/**
 * Determines which members of the next view hold the application's state, and which member sends it to each of the
 * others. A member keeps its provider as long as that one stays.
 *
 * A member that waits is *elected*, and sends its own state to all others, in two cases: no holder is left, or the
 * holders have confirmed nothing in this lineage and its state was confirmed later than theirs.
 *
 * @param members  of the next view, by seniority
 */
export function assignState(members: readonly Peer[], knowledge: StateKnowledge): StateAssignment {
  const { received, isDamaged, confirmedOf } = knowledge
  const hold = (peer: Peer): Peer => ({ ...peer, state: 'held', provider: null })
  const wait = (peer: Peer): Peer => (peer.state === 'held' ? { ...peer, state: 'awaited' } : peer)
  const reported = members.map(peer => (peer.state === 'awaited' && received.has(peer.incarnation) ? hold(peer) : peer))
  const elected = electedAmong(reported, confirmedOf)
  const known = elected === undefined ? reported : reported.map(peer => (peer === elected ? hold(peer) : wait(peer)))
  const all = known.filter(({ state }) => state === 'held').map(({ incarnation }) => incarnation)
  const holders = all.every(isDamaged) ? all : all.filter(each => !isDamaged(each))
  const isServed = ({ state, provider }: Peer) => state !== 'awaited' || holders.includes(provider ?? '')
  return {
    members: known.map((peer, i) => (isServed(peer) ? peer : { ...peer, provider: holders[i % holders.length] })),
    confirmed: confirmedAt(all, confirmedOf),
    elected,
  }
}

/** Of members with equal histories, the most senior one is elected. */
function electedAmong(members: readonly Peer[], confirmedOf: StateKnowledge['confirmedOf']): Peer | undefined {
  const historyOf = ({ incarnation }: Peer): Confirmed => confirmedOf(incarnation) ?? NOTHING_CONFIRMED
  const holders = members.filter(({ state }) => state === 'held').map(({ incarnation }) => incarnation)
  // A member that has stayed has been compared with these holders before.
  const candidates = members.filter(
    ({ state, provider }) => state === 'awaited' && (holders.length === 0 || provider === null),
  )
  const [best] = candidates.toSorted((a, b) => compareConfirmed(historyOf(b), historyOf(a)))
  if (best === undefined || holders.length === 0) return best
  const held = confirmedAt(holders, confirmedOf)
  return held !== undefined && compareConfirmed(historyOf(best), held) > 0 ? best : undefined
}

/** How far the state of these holders goes. Undefined if there are none, or if one of them can confirm messages. */
function confirmedAt(holders: readonly string[], confirmedOf: StateKnowledge['confirmedOf']): Confirmed | undefined {
  const histories = holders.map(confirmedOf)
  return histories.every(each => each !== undefined) ? histories.sort(compareConfirmed).at(-1) : undefined
}
