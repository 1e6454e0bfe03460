import { expect, test } from 'vitest'
import type { LogEntry } from '../../../src/base/ports.js'
import { RestartDelay } from '../../../src/protocol/membership/leases/restart-delay.js'
import { GroupRestart } from '../../../src/protocol/membership/restart/group-restart.js'
import { Sightings } from '../../../src/protocol/membership/sightings.js'
import { ballotOf } from '../../../src/protocol/paxos/ballot.js'
import { fromHex } from '../../../src/wire/bytes.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { type AgreedView, compareViews, encodeView, identityOf } from '../../../src/wire/view-codec.js'
import { incarnationOf, installed, peerOf, standingOf, viewOf, voted } from './views.js'

type Revive = tutti.Revive.$Properties
const { Step } = tutti.Revive
const THREE = viewOf(3, 'a1', 'b1', 'c1')

function start(life: string, log: LogEntry[]) {
  const sent: Revive[] = []
  const self = peerOf(life)
  const groupRestart = new GroupRestart(
    {
      self,
      profile: { features: 0 },
      persisted: standingOf(...log),
      tokens: { base: 0 },
      sightings: new Sightings(),
      restartDelay: new RestartDelay(0),
      random: () => 7,
      send: (_, { revive }) => sent.push(revive!),
      persistVote: (_, __, act) => act(),
    },
    0,
  )
  return { self, groupRestart, sent }
}

/** Restarts members with these logs. Returns the view that one of them founds within ten seconds, or null. @param forged  arrives first */
function restart(logs: Record<string, LogEntry[]>, forged: Revive[] = []): AgreedView | null {
  const members = Object.entries(logs).map(([life, log]) => start(life, log))
  for (let nowMs = 0; nowMs < 10_000; nowMs += 50) {
    for (const { self, groupRestart, sent } of members) {
      for (const message of [...forged.splice(0), ...sent.splice(0)])
        for (const to of members) to.groupRestart.onRevive(message, self.endpoint, nowMs)
      const founded = groupRestart.pollRestart(nowMs)
      if (founded !== null) return founded
    }
  }
  return null
}

const messageOf = (life: string, fields: Revive): Revive => ({
  incarnation: fromHex(incarnationOf(life)),
  member: identityOf(peerOf(life)),
  view: encodeView(THREE),
  ...fields,
})

test('a vote for a smaller view does not replace the quorum of the last view in the log (R2)', { tags: 'slow' }, () => {
  const a2 = [installed('a1', THREE), voted('a1', viewOf(4, 'a1', 'b1'))]
  expect(restart({ a2 })).toBe(null)
  expect(restart({ a2, c2: [installed('c1', THREE)] })).not.toBe(null)
})

test('a member promises a ballot to one incarnation only (R5)', () => {
  const { self, groupRestart, sent } = start('b2', [installed('b1', THREE)])
  for (const life of ['a2', 'a3'])
    groupRestart.onRevive(messageOf(life, { step: Step.PREPARE, ballot: ballotOf(1, 0) }), self.endpoint, 0)
  expect(sent.map(({ step }) => step)).toEqual([Step.PROMISE])
})

test('a member answers for an incarnation that only its vote names (R6)', () => {
  const attempt = { ...viewOf(4, 'b2'), era: ballotOf(1, 1), replaced: [THREE] }
  const a3 = [installed('a1', THREE), voted('a2', attempt)]
  expect(restart({ a3, b3: [installed('b1', THREE), voted('b2', attempt)] })).not.toBe(null)
})

test('a restart needs a quorum of a view that may have been decided (R7)', { tags: 'slow' }, () => {
  const next = viewOf(4, 'a1', 'b1', 'c1', 'd1', 'e1')
  const logs = { a2: [installed('a1', THREE)], b2: [installed('b1', THREE), voted('b1', next)] }
  expect(restart(logs)).toBe(null)
  expect(restart({ ...logs, c2: [installed('c1', THREE)] })).not.toBe(null)
})

test('the view after a restart has a new incarnation, and follows all views before (R9)', () => {
  const founded = restart({ a2: [installed('a1', THREE)], b2: [installed('b1', THREE)] })!
  expect(founded.members.map(({ incarnation }) => incarnation)).toEqual([incarnationOf('a2')])
  expect(compareViews(founded, viewOf(4, 'c1'))).toBeGreaterThan(0)
})

test('the member with the most messages founds the view (R11)', () => {
  const founded = restart({ a2: [installed('a1', THREE, 7)], b2: [installed('b1', THREE, 8)] })
  expect(founded?.members[0].name).toBe('b')
})

test('a member forgets the incarnations before its last view', () => {
  const { lives } = standingOf(installed('a1', THREE), installed('a2', viewOf(5, 'b1', 'a2')))
  expect([...lives]).toEqual([incarnationOf('a2')])
})

test.each([Number.NaN, Number.POSITIVE_INFINITY, Number.MAX_SAFE_INTEGER])(
  'a group restarts after the forged ballot %d',
  ballot => {
    const forged = [messageOf('f1', { promised: ballot }), messageOf('f2', { step: Step.PREPARE, ballot })]
    expect(restart({ a2: [installed('a1', THREE)], b2: [installed('b1', THREE)] }, forged)).not.toBe(null)
  },
)
