import { ancestorsFrom, withKnownAncestry } from '../../../wire/ancestry.js'
import { isSame } from '../../../wire/endpoints.js'
import { hasFeature, PRESENCE, REFORMS, SHARED_STATE, WEIGHT } from '../../../wire/features.js'
import { MEMBERS_MAX, VIEW_META_BYTES_MAX } from '../../../wire/limits.js'
import { firstLineage, lineageAfter } from '../../../wire/lineage-id.js'
import { metaBytes, totalMetaBytes, withMeta } from '../../../wire/meta.js'
import type { Profile } from '../../../wire/profile.js'
import { type Reforms, reformsOf } from '../../../wire/reforms.js'
import { allSeats, holdsSeat } from '../../../wire/seats.js'
import { withServed } from '../../../wire/served.js'
import { type AgreedView, lacksSeats, type Peer, type ViewDecision } from '../../../wire/view-codec.js'
import type { ClosableStreams, MembershipOptions } from '../effects.js'
import { weightOf } from '../quorum/precedence.js'
import { canTakeOverLater, nextEra, nextSeating, seatedQuorumMin, votesBySeats } from '../quorum/seating.js'
import { isAbleToVote, spreadVotes } from '../quorum/voters.js'
import {
  announced,
  isNextBacklogged,
  type Joiner,
  missingFeature,
  nextFeatures,
  nextServers,
  nextTerms,
  nextVotersMax,
  type Profiles,
  soleTerms,
  withConfirm,
} from './negotiation.js'
import { assignState, isSoleKeeper } from './state-holders.js'

/**
 * A view admits as many joiners as it keeps members, or this many if that is more. Forged joiners can therefore only
 * slow a group down.
 */
const JOINERS_MAX_MIN = 64

/** What the proposer of a view knows. */
export interface Knowledge extends Pick<MembershipOptions, 'mayVote' | 'hasChanges' | 'writeIndex'> {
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

/**
 * The view after `view`, and the lineages that its joiners have given up for it.
 *
 * At most as many members get a vote as voters stay, so those that stay are a quorum by themselves. (1. {a} admits b
 * and c, and both vote. 2. Both crash. 3. a is one voter of three, and blocks forever.) Votes go by seniority: the
 * voters of a view always come first, and `votersMax` limits their number. A member without the group's state, or
 * without a log in a group that keeps one, does not vote, and so stands behind those that do.
 *
 * Leavers stay if they would take the majority of the seats along, and a change of the seats can prevent that.
 *
 * @param staying  the members of `view` that neither leave nor are excluded, by seniority
 * @param last  the most senior member of `view`. It stays although it wants to leave, if the next view would have no
 *   voter, or if no other member has the group's log or replicated states yet
 * @param tag  random, not 0
 */
export function nextView(
  view: AgreedView,
  staying: readonly Peer[],
  last: Peer,
  joiners: readonly Joiner[],
  knowledge: Knowledge,
  tag: number,
): Successor {
  const without = successor(view, staying, last, joiners, { ...knowledge, leavers: [] }, tag)
  const leavers = knowledge.leavers?.filter(peer => holdsSeat(view, peer)) ?? []
  if (leavers.length === 0 || !lacksSeats(without.next)) return without
  const others = without.next.members.filter(peer => !isAmong(leavers, peer))
  if (!canTakeOverLater(without.next, others)) return without
  const present = view.members.filter(peer => isAmong(staying, peer) || isAmong(leavers, peer))
  const handover = successor(view, present, last, joiners, { ...knowledge, leavers }, tag)
  return lacksSeats(handover.next) ? without : handover
}

interface Successor extends Pick<ViewDecision, 'merged'> {
  readonly next: AgreedView
}

const isAmong = (peers: readonly Peer[], { incarnation }: Peer): boolean =>
  peers.some(peer => peer.incarnation === incarnation)

/** As `nextView`, but `staying` includes `knowledge.leavers`. They get no seat, and have no say in `servers`. */
function successor(
  view: AgreedView,
  staying: readonly Peer[],
  last: Peer,
  joiners: readonly Joiner[],
  knowledge: Knowledge,
  tag: number,
): Successor {
  const { received, profiles, leavers = [] } = knowledge
  const stays = (peer: Peer): boolean => !isAmong(leavers, peer)
  const others = [...staying, ...joiners.map(({ peer }) => peer)]
  const isLastNeeded = isLogLeaving(view, others, received) || areStatesLeaving(view, staying, others, knowledge)
  const remaining = isLastNeeded ? [last, ...staying] : staying
  const joining = admissible(view, remaining, joiners)
  const servers = nextServers(view, remaining.filter(stays), profiles, joining)
  const seatIn = (profile: Profile | undefined) => (view.logged && servers !== undefined ? profile?.seat : undefined)
  const features = nextFeatures(view, profiles, joining)
  const described = (peer: Peer, profile: Profile | undefined): Peer =>
    withMeta(
      { ...peer, seat: seatIn(profile) },
      hasFeature({ features }, PRESENCE) ? (peer.meta ?? profile?.meta) : undefined,
    )
  const withRole = (peer: Peer): Peer => {
    const profile = profiles.get(peer.incarnation)
    return described({ ...peer, role: profile?.role, packetBytes: profile?.packetBytes ?? peer.packetBytes }, profile)
  }
  const known = view.members.length === 1 ? remaining.map(peer => asSeenBy(joining, peer)) : remaining
  const entering = assignState(
    [...known.map(withRole), ...joining.map(({ peer, profile }) => described(peer, profile))],
    received,
    incarnation => profiles.get(incarnation)?.isDamaged === true,
  )
  const isShared = hasFeature({ features }, SHARED_STATE)
  const seating = nextSeating(view, entering.filter(stays), servers, knowledge.givenUp, leavers)
  const isSeated = seating.seats !== undefined
  const limit = nextVotersMax(view, remaining, profiles, joining)
  const votersMax = limit && Math.max(limit, servers ?? 0, allSeats(seating).length)
  const mayVote = isShared ? knowledge.mayVote : () => true
  const voting = isSeated ? votesBySeats(seating, entering) : assignVotes(view, entering, mayVote, votersMax)
  const members = voting ?? [withRole(last)]
  const terms = nextTerms(view, members, profiles, joining)
  // A logged group that states its size is provisional until all its servers have seats. Otherwise two servers with
  // new disks could found an empty group, and confirm writes beside the log of the third.
  const isFounding = view.logged && servers !== undefined && view.expect > 0
  const expect = isSeated ? 0 : isFounding ? servers : terms.expect
  const checkBodies = view.checkBodies || joining.some(joiner => joiner.checkBodies)
  const merged = new Set(joining.map(({ lineage }) => lineage).filter(lineage => lineage !== null))
  merged.delete(view.lineage)
  const packetBytes = Math.min(...members.map(peer => peer.packetBytes))
  const seen = Math.max(0, ...joining.map(({ token }) => token))
  // With `quorumMin`, lineages can take turns, and a restarted member that moves the majority remembers no token. Its
  // lineage could then issue a lower fencing token than the last holder of a lock has. So tokens follow the clock.
  const floor = terms.quorumMin > 1 ? Math.max(seen, knowledge.token) - knowledge.index : seen
  const tokenBase = Math.max(view.tokenBase, floor)
  const hasMessages = (isShared && (view.hasMessages || !knowledge.isEmpty)) || undefined
  const { reforms, reformedAt }: Reforms = hasFeature(terms, REFORMS) ? reformsOf(view, knowledge.writeIndex()) : {}
  const next = {
    ...view,
    ...terms,
    ...seating,
    servers,
    quorumMin: seatedQuorumMin(view, seating, servers, terms.quorumMin),
    expect,
    era: isSeated ? nextEra(view, announced(members, profiles, joining), tag) : view.era,
    votersMax,
    weight: (hasFeature(terms, WEIGHT) && weightOf(view, knowledge.hasChanges())) || undefined,
    reforms,
    reformedAt,
    hasMessages,
    isBacklogged: isNextBacklogged(view, members, profiles, joining),
    id: view.id + 1,
    tag,
    checkBodies,
    tokenBase,
    packetBytes,
    replaced: [],
  }
  const profileOf = ({ incarnation }: Peer): Profile | undefined =>
    profiles.get(incarnation) ?? joining.find(({ peer }) => peer.incarnation === incarnation)?.profile
  return { next: withConfirm(view, withServed(view, withKnownAncestry(next)), profileOf), merged: [...merged] }
}

/**
 * A founder with the endpoint at which its joiners reach it. Behind an address translator it knows only its private
 * one, and members drop packets that do not come from an endpoint in their view.
 */
function asSeenBy(joiners: readonly Joiner[], founder: Peer): Peer {
  const endpoint = joiners.find(({ invitedFrom }) => invitedFrom !== undefined)?.invitedFrom
  return endpoint === undefined || isSame(endpoint, founder.endpoint) ? founder : { ...founder, endpoint }
}

/** The members with their votes, voters first; null if none of them can vote. */
function assignVotes(
  view: AgreedView,
  members: readonly Peer[],
  mayVote: Knowledge['mayVote'],
  votersMax: number | undefined,
): Peer[] | null {
  const able = members.filter(peer => isAbleToVote(view, peer))
  if (able.length === 0) return null
  const ready = able.filter(({ voter, incarnation }) => voter || mayVote(incarnation))
  const eligible = new Set(spreadVotes(ready.length > 0 ? ready : able, votersMax))
  const votes = Math.min(2 * able.filter(({ voter }) => voter).length || members.length, votersMax ?? members.length)
  // Followers never request a vote, so members that could vote later must rank before those that never can.
  const ranked = [
    ...new Set([...eligible, ...(members.length > (votersMax ?? members.length) ? able : []), ...members]),
  ]
  return ranked.map((peer, i) => ({ ...peer, voter: i < votes && eligible.has(peer) }))
}

/**
 * Whether a leaver must first hand over the log, because some of `others` keep logs and none has received it yet. (1. a
 * and c are the view; b, which lacks the last messages, joins. 2. a leaves, and c fails. 3. b alone would continue
 * without those messages.)
 */
export function isLogLeaving({ logged }: AgreedView, others: readonly Peer[], received: ReadonlySet<string>): boolean {
  const keepers = others.filter(({ hasLog }) => hasLog)
  const hasAll = ({ state, incarnation }: Peer) => state === 'held' || received.has(incarnation)
  return logged && keepers.length > 0 && !keepers.some(hasAll)
}

/**
 * Whether a leaver must stay for one more view, because only joiners would continue a group without logs. They would
 * open its replicated states empty. A sole voter has already given the joiners in its view time to open them.
 */
function areStatesLeaving(
  view: AgreedView,
  staying: readonly Peer[],
  others: readonly Peer[],
  { mayVote, hasChanges }: Knowledge,
): boolean {
  const hasWaited = isSoleKeeper(view, 0) && staying.length > 0
  if (view.logged || hasWaited || !others.some(peer => isAbleToVote(view, peer))) return false
  return !staying.some(peer => peer.voter || (isAbleToVote(view, peer) && mayVote(peer.incarnation))) && hasChanges()
}

/** Those of `joiners` that may enter the view after `view`, in which `staying` stay. */
function admissible(view: AgreedView, staying: readonly Peer[], joiners: readonly Joiner[]): Joiner[] {
  const names = new Set(staying.map(({ name }) => name))
  // 1. A joiner repeats its request during the vote on the view that admits it. 2. It enters, and is excluded soon
  // after. 3. Its second request must not bring this same incarnation back: it would believe that it had stayed, though
  // its messages do not count. It must learn that it is excluded.
  const present = new Set(view.members.map(({ incarnation }) => incarnation))
  // A joiner with a copy of a member's log would give that seat two votes, so that two majorities need not overlap.
  const seats = new Set(staying.map(({ seat }) => seat))
  const isNew = ({ incarnation }: Peer) => !present.has(incarnation)
  let metaRoom = VIEW_META_BYTES_MAX - totalMetaBytes(staying)
  const hasRoom = ({ profile: { meta } }: Joiner) => {
    metaRoom -= metaBytes(meta)
    return meta === undefined || metaRoom >= 0
  }
  // Of two joiners with one name the first enters; the other one repeats its request, and is refused then.
  return joiners
    .filter(joiner => missingFeature(view, joiner) === null)
    .filter(({ profile: { seat } }) => seat === undefined || (!seats.has(seat) && seats.add(seat)))
    .filter(({ peer }) => isNew(peer) && !names.has(peer.name) && names.add(peer.name))
    .filter(hasRoom)
    .slice(0, Math.min(MEMBERS_MAX - staying.length, Math.max(JOINERS_MAX_MIN, staying.length)))
}

/** The first view of a new lineage, with its founder alone. */
export function firstView(
  options: MembershipOptions,
  lineage = firstLineage(options.timeOfDayMs(), options.random),
): AgreedView {
  const { random } = options
  const founder = alone(options)
  const terms = soleTerms(founder, options.profile, options.persisted?.last?.view)
  const expect = Math.max(options.expect, terms.quorumMin)
  return {
    lineage,
    origin: options.persisted?.last?.view.origin ?? lineage,
    id: 1,
    tag: random() || 1,
    ...terms,
    expect: expect > 1 ? expect : 0,
    primary: true,
    forks: 0,
    ...options.rules,
    checkBodies: options.checkBodies,
    messageBytesMax: options.messageBytesMax,
    tokenBase: options.tokens.base,
    era: 0,
    replaced: [],
    packetBytes: founder.packetBytes,
  }
}

/** This member in a view without others. Its application's state is the group's. */
const alone = ({ self }: MembershipOptions): Peer => ({
  ...self,
  voter: true,
  state: self.state === 'none' ? 'none' : 'held',
})

interface Closed {
  readonly view: AgreedView
  readonly streams: Pick<ClosableStreams, 'hasMessages'>
}

/**
 * The view after `view` if this member continues alone, in a new lineage.
 * @param forks  1 if others may continue too
 */
export function aloneAfter({ view, streams }: Closed, forks: 0 | 1, options: MembershipOptions): AgreedView {
  const { lineage, tag, members, packetBytes } = firstView(options, lineageAfter(view.lineage, options.random))
  const terms = soleTerms(members[0], options.profile, view)
  const primary = view.primary && forks === 0
  const hasMessages = streams.hasMessages || undefined
  return {
    ...view,
    ...terms,
    lineage,
    ancestors: ancestorsFrom(view),
    weight: weightOf(view, options.hasChanges()) || undefined,
    hasMessages,
    id: view.id + 1,
    tag,
    packetBytes,
    forks: view.forks + forks,
    primary,
  }
}

/**
 * The view `next` in a new lineage, for survivors that have decided on it. Its parent is the view that the old lineage
 * would have had next, because their decision has closed the last one.
 */
export const forSurvivors = (next: AgreedView, random: () => number): AgreedView =>
  withKnownAncestry({ ...next, lineage: lineageAfter(next.lineage, random), ancestors: ancestorsFrom(next) })
