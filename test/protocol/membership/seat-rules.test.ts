import { expect, test } from 'vitest'
import { RestartDelay } from '../../../src/protocol/membership/leases/restart-delay.js'
import { nextSeating } from '../../../src/protocol/membership/quorum/seating.js'
import { electorateOf } from '../../../src/protocol/membership/quorum/voters.js'
import { GroupRestart } from '../../../src/protocol/membership/restart/group-restart.js'
import { type AnnouncedLog, isRestartQuorum } from '../../../src/protocol/membership/restart/restart-rules.js'
import { Sightings } from '../../../src/protocol/membership/sightings.js'
import { ballotOf } from '../../../src/protocol/paxos/ballot.js'
import { FEATURES } from '../../../src/wire/features.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { type AgreedView, decodeView, encodeView, type Peer } from '../../../src/wire/view-codec.js'
import { incarnationOf, installed, peerOf, standingOf, viewOf, voted } from './views.js'

const idOf = (name: string) => `${name}0`.repeat(8)
const seatsOf = (names: string) => [...names].map(name => ({ id: idOf(name), name }))

/** A capital letter is a member that still receives the log. */
const memberOf = (letter: string): Peer => {
  const name = letter.toLowerCase()
  return { ...peerOf(`${name}1`), seat: idOf(name), ...(letter !== name && { voter: false, state: 'awaited' }) }
}

const seated = (id: number, members: string, seats: string, former?: string): AgreedView => ({
  ...viewOf(id),
  members: [...members].map(memberOf),
  servers: 3,
  seats: seatsOf(seats),
  formerSeats: former === undefined ? undefined : seatsOf(former),
})

const logOf = (name: string, view: AgreedView, vote?: AgreedView): AnnouncedLog => ({
  incarnation: incarnationOf(`${name}2`),
  lives: [incarnationOf(`${name}1`)],
  view,
  index: 0,
  promised: 0,
  vote: vote === undefined ? null : { ballot: 65_536, value: vote },
  seat: idOf(name),
})

function after(view: AgreedView, members: string, servers = 3) {
  const { seats, formerSeats } = nextSeating(view, [...members].map(memberOf), servers)
  return [seats, formerSeats].map(list => list?.map(({ name }) => name).join(''))
}

test.each([
  ['ab', true],
  ['abd', true],
  ['ad', false],
  ['bc', false],
  ['bcd', true],
])('during a change from abc to abd, %s restart the group: %s (S4)', (names, expected) => {
  const change = seated(8, 'abd', 'abd', 'abc')
  expect(isRestartQuorum([...names].map(name => logOf(name, change)))).toBe(expected)
})

test('a change ends only if each member with a seat has the log (S4)', () => {
  expect(after(seated(8, 'abd', 'abd', 'abc'), 'abd')).toEqual(['abd', undefined])
  expect(after(seated(8, 'adB', 'abd', 'abc'), 'adb')).toEqual(['abd', 'abc'])
})

test('a change begins only for a member with the log, and if the next view has its quorum (S4)', () => {
  const view = seated(7, 'abD', 'abc')
  expect([after(view, 'abD'), after(view, 'abd'), after(view, 'ad')]).toEqual([
    ['abc', undefined],
    ['abd', 'abc'],
    ['abc', undefined],
  ])
})

test('a smaller group keeps the seats that are present', () => {
  expect(after(seated(7, 'bde', 'abcde'), 'bde')).toEqual(['bde', 'abcde'])
})

test('seats that all lack the log are no quorum (S2)', () => {
  const electorate = electorateOf(seated(7, 'aBC', 'abc'))
  expect([electorate.isQuorum(rank => rank !== 2), electorate.isQuorum(rank => rank !== 0)]).toEqual([true, false])
})

test('a restart needs the quorum of a view without seats, even if a later vote has them (S4)', () => {
  const [last, unseated, again] = [seated(7, 'abc', 'abc'), viewOf(8, 'a1'), seated(12, 'aB', 'abc')]
  const others = [logOf('b', last, again), logOf('c', last, unseated)]
  expect([isRestartQuorum(others), isRestartQuorum([...others, logOf('a', last)])]).toEqual([false, true])
})

test('a log that has voted for an era enters no view with seats of an older one (S3)', () => {
  const view = seated(7, 'abc', 'abc')
  const era = ballotOf(3, 1)
  const persisted = standingOf(installed('b1', view), voted('b1', { ...view, id: 9, era }))
  const parts = { profile: { features: 0 }, hasPeers: false, random: () => 7, send() {}, persistVote() {} }
  const restart = new GroupRestart(
    {
      self: peerOf('b2'),
      persisted,
      tokens: { base: 0 },
      sightings: new Sightings(),
      restartDelay: new RestartDelay(0),
      ...parts,
    },
    0,
  )
  expect([0, era].map(era => restart.forbids({ ...view, id: 10, era }))).toEqual([true, false])
})

test.each([
  ['one seat twice', { seats: seatsOf('aab') }],
  ['former seats alone', { seats: undefined, formerSeats: seatsOf('abc') }],
  ['a short id', { seats: [{ id: 'ab', name: 'a' }] }],
])('a view with %s is malformed', (_, fields) => {
  const view = seated(8, 'abd', 'abd', 'abc')
  expect(decodeView(encodeView(view))).toMatchObject({ seats: view.seats, formerSeats: view.formerSeats })
  expect(decodeView(encodeView({ ...view, ...fields }))).toBeUndefined()
})

test('a server that has pledged neither begins nor promises a restart until the timeout has passed', () => {
  const view = { ...seated(7, 'abc', 'abcde'), servers: 5, features: FEATURES, failureTimeoutMs: 5_000 }
  const start = (name: string, nowMs: number) => {
    const sent: tutti.Revive.$Properties[] = []
    const restart = new GroupRestart(
      {
        self: peerOf(`${name}2`),
        profile: { features: FEATURES, seat: idOf(name) },
        persisted: standingOf(installed(`${name}1`, view)),
        hasPeers: false,
        tokens: { base: 0 },
        sightings: new Sightings(),
        restartDelay: new RestartDelay(nowMs),
        random: () => 7,
        send: (_, { revive }) => sent.push(revive!),
        persistVote: (_, __, act) => act(),
      },
      nowMs,
    )
    return { restart, sent }
  }
  const [b, d, e] = [start('b', 1_000), start('d', 0), start('e', 0)]
  for (const { restart, sent } of [d, e]) {
    restart.pollRestart(0)
    b.restart.onRevive(sent[0], peerOf('d2').endpoint, 5_000)
  }
  for (const nowMs of [5_000, 5_200]) b.restart.pollRestart(nowMs)
  expect(b.sent.splice(0).map(({ step }) => step)).toEqual(Array(2).fill(tutti.Revive.Step.STANDING))
  const prepare = { ...d.sent[0], step: tutti.Revive.Step.PREPARE, ballot: ballotOf(1, 1) }
  b.restart.onRevive(prepare, peerOf('d2').endpoint, 5_399)
  expect(b.sent).toEqual([])
  b.restart.onRevive(prepare, peerOf('d2').endpoint, 5_400)
  expect(b.sent).toMatchObject([{ step: tutti.Revive.Step.PROMISE }])
})
