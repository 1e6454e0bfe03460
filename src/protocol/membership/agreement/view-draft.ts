import type { Profile } from '../../../wire/profile.js'
import type { Seating } from '../../../wire/seats.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import type { MembershipOptions } from '../effects.js'
import type { Joiner, Profiles, Terms } from './negotiation.js'

/** What the proposer of a view knows. */
export interface Knowledge extends Pick<MembershipOptions, 'mayVote' | 'hasChanges' | 'hasDirectory' | 'writeIndex'> {
  /** Incarnations of the members that have received the state. */
  readonly received: ReadonlySet<string>
  readonly profiles: Profiles
  /** Ids of the absent seats that an operator has given up. */
  readonly givenUp?: ReadonlySet<string>
  /** The members that want to leave, and take part in the decision. */
  readonly leavers?: readonly Peer[]
  /** Index of the last message that it has delivered in total order. */
  readonly index: number
  /** No message was sent in the closing view, and none in total order before it. */
  readonly isEmpty: boolean
  /** The token with which a lineage would begin now. */
  readonly token: number
}

/** The next view when its members are known, but not yet their votes (next-view.ts). */
export interface ViewDraft extends Pick<AgreedView, 'tag' | 'features' | 'servers' | 'votersMax' | 'confirmed'> {
  /** By seniority, with the joiners last. `voter` still refers to the closing view. */
  readonly members: readonly Peer[]
  /** The only member of the next view, if none of `members` can vote. */
  readonly last: Peer
  /** See `StateAssignment`. */
  readonly elected: Peer | undefined
  /** The joiners among `members`. */
  readonly joining: readonly Joiner[]
  readonly profileOf: (peer: Peer) => Profile | undefined
}

/** The parts of a view that depend on how the group counts its quorums. The voters come first in `members`. */
export interface VotingTerms extends Terms, Seating, Pick<AgreedView, 'era'> {
  /** The `quorumMin` that the members ask for. The view's own can be lower while a group gains seats. */
  readonly statedQuorumMin: number
}

export const isAmong = (peers: readonly Peer[], { incarnation }: Peer): boolean =>
  peers.some(peer => peer.incarnation === incarnation)
