// @module-tag slow

import { expect, test } from 'vitest'
import { nextView } from '../../../src/protocol/membership/agreement/next-view.js'
import { electorateOf } from '../../../src/protocol/membership/quorum/voters.js'
import { FEATURES } from '../../../src/wire/features.js'
import type { Profile } from '../../../src/wire/profile.js'
import { type AgreedView, lacksSeats, lacksVoters, type Peer } from '../../../src/wire/view-codec.js'
import { SOAK } from '../../tier.js'
import { peerOf, viewOf } from './views.js'

/**
 * Every view that a group with seats can reach from one server, as servers with different options join, receive the
 * log, leave and crash. The successor of a view is the real one. Ballots, restarts and time are left out.
 */

const NAMES = [...(SOAK ? 'abcde' : 'abcd')]
const OPTIONS = [
  { servers: 1, quorumMin: 1 },
  { servers: 3, quorumMin: 2 },
  { servers: 5, quorumMin: 3 },
  { servers: 3, quorumMin: 3 },
]

interface State {
  readonly view: AgreedView
  /** By incarnation. */
  readonly profiles: ReadonlyMap<string, Profile>
}

interface Move {
  readonly joiner?: { readonly peer: Peer; readonly profile: Profile }
  readonly received?: Peer
  readonly crashed?: Peer
  readonly leaver?: Peer
}

const majorityOf = (size: number) => Math.floor(size / 2) + 1
const serverOf = (name: string): Peer => ({ ...peerOf(`${name}1`), seat: name })
const profileOf = (name: string, options: object): Profile => ({ features: FEATURES, seat: name, ...options })

function* movesFrom(view: AgreedView): Generator<Move> {
  if (lacksSeats(view)) return
  yield {}
  for (const [rank, peer] of view.members.entries()) {
    if (peer.state === 'awaited') yield { received: peer }
    if (electorateOf(view).isQuorum(other => other !== rank)) yield { crashed: peer }
    else if (peer.voter && view.members.filter(({ voter }) => voter).length > 1) yield { leaver: peer }
  }
  for (const name of NAMES.filter(name => view.members.every(peer => peer.name !== name))) {
    const peer: Peer = { ...serverOf(name), voter: false, state: 'awaited' }
    for (const options of OPTIONS) yield { joiner: { peer, profile: profileOf(name, options) } }
  }
}

function after({ view, profiles: known }: State, { joiner, received, crashed, leaver }: Move): State {
  const profiles = joiner ? new Map(known).set(joiner.peer.incarnation, joiner.profile) : known
  const staying = view.members.filter(peer => peer !== crashed && peer !== leaver)
  const joiners = joiner ? [{ ...joiner, expect: 0, checkBodies: false, lineage: null, token: 0 }] : []
  const knowledge = {
    profiles,
    received: new Set(received && [received.incarnation]),
    leavers: leaver ? [leaver] : [],
    mayVote: () => true,
    hasChanges: () => false,
    writeIndex: () => 0,
    index: 0,
    isEmpty: true,
    token: 0,
  }
  const { next } = nextView(view, staying, view.members[0], joiners, knowledge, 1)
  return { view: next, profiles }
}

/** Equal for states that differ only in names and seniority. */
function keyOf({ view, profiles }: State): string {
  const servers = NAMES.map(name => {
    const peer = view.members.find(each => each.name === name)
    const profile = peer && profiles.get(peer.incarnation)
    const seats = [view.seats, view.formerSeats].map(list => (list?.some(({ id }) => id === name) ? 'seat' : '-'))
    return `${seats} ${profile ? `${peer.state} ${profile.servers}/${profile.quorumMin}` : 'absent'}`
  })
  return `${view.servers}/${view.quorumMin}: ${servers.sort().join('; ')}`
}

/** The quorums of a view, as bit masks over NAMES. */
function quorumsOf(view: AgreedView): number[] {
  const { isQuorum } = electorateOf(view)
  const sets = [...Array(2 ** NAMES.length).keys()]
  return sets.filter(set => isQuorum(rank => (set & (1 << NAMES.indexOf(view.members[rank].name))) !== 0))
}

/** A seat that still receives the log confirms nothing. */
const confirmsWrites = (view: AgreedView): boolean =>
  !lacksVoters(view) && electorateOf(view).isQuorum(rank => view.members[rank].voter)

function* brokenRules(before: AgreedView, { crashed, leaver }: Move, { view, profiles }: State): Generator<string> {
  const stated = Math.max(...view.members.map(({ incarnation }) => profiles.get(incarnation)!.quorumMin!))
  const isImplied = stated <= majorityOf(view.servers!)
  const seats = view.seats!.length
  if (view.quorumMin > stated) yield 'quorumMin exceeds what the members state'
  if (view.quorumMin < Math.min(stated, majorityOf(seats))) yield 'quorumMin is below a majority of the seats'
  if (view.quorumMin < Math.min(stated, before.quorumMin)) yield 'quorumMin falls although a member states it'
  if (!isImplied && view.quorumMin !== stated) yield 'a quorumMin above the majority does not apply at once'
  if (isImplied && !crashed && !leaver && confirmsWrites(before) && lacksVoters(view)) yield 'growth stops the group'
  if (`${before.seats!.map(({ id }) => id)}` === `${view.seats!.map(({ id }) => id)}`) return
  const quorums = quorumsOf(view)
  if (quorumsOf(before).some(old => quorums.some(set => (set & old) === 0))) yield 'two quorums share no server'
}

test('quorumMin follows the seats in every order of joins, transfers, leaves and crashes', () => {
  const founder = serverOf('a')
  const view = { ...viewOf(1), members: [founder], features: FEATURES, servers: 1, seats: [{ id: 'a', name: 'a' }] }
  const first = { view, profiles: new Map([[founder.incarnation, profileOf('a', OPTIONS[0])]]) }
  const states = new Map<string, State>([[keyOf(first), first]])
  const faults = new Map<string, string>()
  for (const [from, state] of states) {
    for (const move of movesFrom(state.view)) {
      const next = after(state, move)
      const key = keyOf(next)
      for (const rule of brokenRules(state.view, move, next))
        if (!faults.has(rule)) faults.set(rule, `${from} → ${key}`)
      if (!states.has(key)) states.set(key, next)
    }
  }
  expect(Object.fromEntries(faults)).toEqual({})
  expect(new Set([...states.values()].map(({ view }) => view.seats!.length)).size).toBe(NAMES.length)
})
