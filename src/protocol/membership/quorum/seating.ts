import type { Profile } from '../../../wire/profile.js'
import { absentSeats, holdsSeat, isSeatMajority, type Seat, type Seating } from '../../../wire/seats.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import { ballotOf, roundOf } from '../../paxos/ballot.js'
import { isAbleToVote } from './voters.js'

/** Ballots of restarts use the ranks below this value. Eras that begin with a decided view use the ranks from it on. */
export const RESTART_RANKS = 2 ** 15
/** One view raises the era by at most this many rounds, so that a forged request cannot use them up. */
const ROUNDS_MAX = 500

const NO_SEATS: Seating = { seats: undefined, formerSeats: undefined }

/**
 * The seats of the view after `view`: docs/internals/seats.md.
 *
 * @param members  of that view, by seniority, without `leavers`
 * @param servers  its value of the option
 * @param givenUp  ids of the absent seats that an operator has given up
 * @param leavers  members that are in that view only to hand their seats over
 */
export function nextSeating(
  view: AgreedView,
  members: readonly Peer[],
  servers: number | undefined,
  givenUp: ReadonlySet<string> = new Set(),
  leavers: readonly Peer[] = [],
): Seating {
  if (!view.logged || servers === undefined) return NO_SEATS
  if (view.seats === undefined) {
    const seats = filled([], members, servers)
    // If a majority could found a group, one lost disk and one latecomer would begin a second history.
    const needed = view.expect > 0 ? servers : majorityOf(servers)
    return seats.length >= needed ? { seats, formerSeats: undefined } : NO_SEATS
  }
  const seats = renamed(view.seats, members)
  if (isChangeOpen(view)) return { seats, formerSeats: view.formerSeats }
  const gone = absentSeats(seats, members).filter(({ id }) => givenUp.has(id))
  const kept = seats.filter(seat => !gone.includes(seat))
  const wanted = wantedSeats(kept, members, servers)
  const change = { seats: wanted, formerSeats: seats }
  const isDue = !isSameSeats(wanted, seats) && isSeatMajority(change, [...members, ...leavers])
  return isDue ? change : { seats, formerSeats: undefined }
}

/**
 * The `quorumMin` of the view after `view`. The majority that `servers` implies rises only as the seats do. Otherwise a
 * group that grows to more than twice its size would stop until the new servers have the log.
 */
export function seatedQuorumMin(
  view: AgreedView,
  { seats }: Seating,
  servers: number | undefined,
  stated: number,
): number {
  if (view.seats === undefined || seats === undefined || stated > majorityOf(servers!)) return stated
  return Math.min(stated, Math.max(view.quorumMin, majorityOf(seats.length)))
}

const majorityOf = (size: number): number => Math.floor(size / 2) + 1

const wantedSeats = (seats: readonly Seat[], members: readonly Peer[], servers: number): Seat[] =>
  spread(filled(trimmed(seats, members, servers), members, servers), members)

/** Whether a change of the seats could make `members` a majority: by seats for spares, or by a lower `servers`. */
export const canTakeOver = ({ seats, servers }: AgreedView, members: readonly Peer[]): boolean =>
  seats !== undefined &&
  servers !== undefined &&
  isSeatMajority({ seats: wantedSeats(seats, members, servers) }, members)

/** As `canTakeOver`, once those that are receiving the log have it. */
export const canTakeOverLater = (view: AgreedView, members: readonly Peer[]): boolean =>
  canTakeOver(
    view,
    members.map(peer => (peer.state === 'awaited' ? { ...peer, state: 'held' } : peer)),
  )

/** Whether the next view must keep the former seats. No other change can begin until then. */
export const isChangeOpen = (view: AgreedView): boolean => view.formerSeats !== undefined && !isChangeStored(view)

/**
 * Whether any quorum that decides on the next view has this one on disk. A voter stores its view before its vote; a
 * joiner may not.
 */
const isChangeStored = (view: AgreedView): boolean => view.members.every(peer => peer.voter || !holdsSeat(view, peer))

/** Whether a view change with the same members would change the seats. */
export function wouldReseat(view: AgreedView, givenUp: ReadonlySet<string>): boolean {
  const { seats, formerSeats } = nextSeating(view, view.members, view.servers, givenUp)
  return !isSameSeats(seats, view.seats) || !isSameSeats(formerSeats, view.formerSeats)
}

export const isSameSeats = (a: readonly Seat[] = [], b: readonly Seat[] = []): boolean =>
  a.length === b.length && a.every(({ id }, i) => id === b[i].id)

const renamed = (seats: readonly Seat[], members: readonly Peer[]): Seat[] =>
  seats.map(({ id, name }) => ({ id, name: members.find(({ seat }) => seat === id)?.name ?? name }))

/** At most `servers` of the seats. The absent ones go first, then those of the most junior members. */
function trimmed(seats: readonly Seat[], members: readonly Peer[], servers: number): Seat[] {
  const present = members.flatMap(peer => seats.filter(({ id }) => id === peer.seat))
  const kept = [...present, ...absentSeats(seats, members)].slice(0, servers)
  return seats.filter(seat => kept.includes(seat))
}

/** The members that have the log and no seat. */
const sparesOf = (seats: readonly Seat[], members: readonly Peer[]): Peer[] =>
  members.filter(peer => peer.seat !== undefined && isAbleToVote({ logged: true }, peer) && !holdsSeat({ seats }, peer))

/** The number of seats that members hold on the host of `peer`. */
const seatsAt = (peer: Peer, seats: readonly Seat[], members: readonly Peer[]): number =>
  members.filter(each => each.endpoint.address === peer.endpoint.address && holdsSeat({ seats }, each)).length

/**
 * Moves one seat from the most junior member on the host with the most seats to a spare, if the spare's host has at
 * least two fewer. Otherwise a host that has rebooted would never get its seat back.
 */
function spread(seats: readonly Seat[], members: readonly Peer[]): Seat[] {
  const spares = sparesOf(seats, members)
  const holders = members.filter(peer => holdsSeat({ seats }, peer))
  if (spares.length === 0 || holders.length === 0) return [...seats]
  const load = (peer: Peer): number => seatsAt(peer, seats, holders)
  const crowded = holders.reduce((a, b) => (load(b) >= load(a) ? b : a))
  const spare = spares.reduce((a, b) => (load(b) < load(a) ? b : a))
  const isUneven = load(spare) + 1 < load(crowded)
  return seats.map(seat => (isUneven && seat.id === crowded.seat ? { id: spare.seat!, name: spare.name } : seat))
}

/** Gives free and absent seats to members that have the log and no seat, first to those on hosts with few seats. */
function filled(before: readonly Seat[], members: readonly Peer[], servers: number): Seat[] {
  const seats = [...before]
  const load = (peer: Peer): number => seatsAt(peer, seats, members)
  const spares = sparesOf(seats, members)
  while (spares.length > 0) {
    const absent = absentSeats(seats, members)
    if (seats.length >= servers && absent.length === 0) break
    // A server that has lost its disk takes its own seat again.
    const namesake = spares.find(peer => absent.some(({ name }) => name === peer.name))
    const peer = namesake ?? spares.reduce((a, b) => (load(b) < load(a) ? b : a))
    const replaced = absent.find(({ name }) => name === peer.name) ?? (seats.length < servers ? undefined : absent[0])
    seats[replaced === undefined ? seats.length : seats.indexOf(replaced)] = { id: peer.seat!, name: peer.name }
    spares.splice(spares.indexOf(peer), 1)
  }
  return seats
}

/**
 * Assigns the votes, and orders the members so that all seat holders are in the core, voters first. A founder without a
 * seat keeps its vote until a seat holder has the log. Returns null if no member has the log.
 */
export function votesBySeats(seating: Seating, members: readonly Peer[]): Peer[] | null {
  const able = members.filter(peer => isAbleToVote({ logged: true }, peer))
  const seated = members.filter(peer => holdsSeat(seating, peer))
  const ready = able.filter(peer => seated.includes(peer))
  const voters = ready.length > 0 ? ready : able.slice(0, 1)
  if (voters.length === 0) return null
  return [...new Set([...voters, ...seated, ...members])].map(peer => ({ ...peer, voter: voters.includes(peer) }))
}

/**
 * The era of a view with seats that follows `view`. A log that has promised a restart enters no view of an older era,
 * so the group outbids that ballot. The majority that decides this has not promised it, and from then on never will.
 *
 * @param random  32 bits, which keep eras apart that were proposed in the same round
 */
export function nextEra({ era }: AgreedView, profiles: readonly (Profile | undefined)[], random: number): number {
  const promised = Math.max(0, ...profiles.map(profile => profile?.promised ?? 0))
  if (promised <= era) return era
  const round = Math.min(roundOf(promised), roundOf(era) + ROUNDS_MAX) + 1
  return ballotOf(round, RESTART_RANKS + (random % RESTART_RANKS))
}
