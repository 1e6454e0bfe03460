import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { checkShards, SHARD_CHECKERS } from '../../campaigns/workloads/shards/checkers.js'
import { LOCK, ShardsHistory, type ShardsObservation } from '../../campaigns/workloads/shards/history.js'
import { shardsWorkload } from '../../campaigns/workloads/shards/run.js'
import { EVERY_CASE } from '../tier.js'

type Line = readonly [process: string, observation: ShardsObservation]
type Seen = Extract<ShardsObservation, { type: 'view' }>

const member = (name: string) => ({ name, incarnation: name, meta: { name } })
const start = (name: string): Line => [name, { type: 'start', meta: { name } }]
const work = (name: string, isOn = true): Line => [name, { type: 'work', isOn }]
const view = (self: string, more: Partial<Seen> = {}): Line => [
  self,
  {
    type: 'view',
    lineage: 'x',
    id: 1,
    self,
    members: [...'abc'].map(member),
    departures: [],
    hasStayed: true,
    ...more,
  },
]
const without = (self: string, reason: Seen['departures'][number]['reason']): Line =>
  view(self, { id: 2, members: [...'bc'].map(member), departures: [{ ...member('a'), reason }] })
const grant = (self: string, name: string, term: number, token = BigInt(term), members = [...'abc']): Line => [
  self,
  { type: 'grant', term, name, token, lineage: 'x', self, members },
]
const revoke = (name: string, term: number): Line => [name, { type: 'revoke', term }]
const end = (name: string, term: number): Line[] => [revoke(name, term), [name, { type: 'finish', term }]]
const attempt = (name: string, call: number): Line => [name, { type: 'call', call, ifAvailable: true }]
const result = (name: string, call: number, outcome: 'held' | 'taken'): Line => [
  name,
  { type: 'return', call, outcome },
]
const CALM: Line = ['sim', { type: 'calm' }]
const LEAVE: Line = ['a', { type: 'leave' }]
const JOIN: Line[] = [['b', { type: 'step', step: 'start of work' }], work('b')]
const CONTEST: Line[] = [
  ['a', { type: 'step', step: 'contest' }],
  attempt('a', 1),
  grant('a', LOCK, 9),
  attempt('b', 2),
]

/** a owns both shards before the lines. */
function violationsOf(lines: readonly Line[]): string[] {
  const before = [
    ...[...'abc'].flatMap(name => [start(name), view(name)]),
    work('a'),
    grant('a', '0', 1),
    grant('a', '1', 2),
    CALM,
  ]
  const entries = [...before, ...lines].map(([process, observation], atMs) => ({ ...observation, process, atMs }))
  const { violations } = checkShards(new ShardsHistory({ shards: ['0', '1'], isExclusive: false }, entries))
  return violations.map(({ checker, what }) => `${checker}: ${what}`)
}

test('a correct history passes', () => {
  const contest = [...CONTEST, result('b', 2, 'taken'), ...end('a', 9), result('a', 1, 'held'), CALM]
  const leave = [LEAVE, ...end('a', 1), without('b', 'graceful'), without('c', 'graceful'), grant('b', '0', 4), CALM]
  expect(violationsOf([...JOIN, ...end('a', 2), grant('b', '1', 3), CALM, ...contest, ...leave])).toEqual([])
})

const BROKEN: [string, string, Line[]][] = [
  ['one-owner', 'while a held it', [grant('b', '1', 3)]],
  ['rising-tokens', 'after a had 2', [...end('a', 2), grant('b', '1', 3, 2n)]],
  ['handover', 'before a had stopped', [revoke('a', 2), grant('b', '1', 3)]],
  [
    'handover',
    'before a had stopped',
    [LEAVE, revoke('a', 2), without('b', 'graceful'), grant('b', '1', 3, 3n, [...'bc'])],
  ],
  ['every-shard-owned', 'no owner for 1', [...end('a', 2), CALM]],
  ['every-shard-owned', 'still owns 0', [work('a', false), CALM]],
  ['balance', 'a 2, b 0', [...JOIN, CALM]],
  [
    'minimal-movement',
    'moved 3 shards',
    [
      ...JOIN,
      ...end('a', 1),
      ...end('a', 2),
      grant('b', '0', 3),
      grant('b', '1', 4),
      ...end('b', 3),
      grant('a', '0', 5),
      CALM,
    ],
  ],
  [
    'if-available',
    'null for a free lock',
    [attempt('a', 1), attempt('b', 2), result('a', 1, 'taken'), result('b', 2, 'taken')],
  ],
  ['if-available', 'waited for a', [...CONTEST, ...end('a', 9), result('a', 1, 'held'), result('b', 2, 'held'), CALM]],
  ['departures', 'has not called leave', [without('b', 'graceful')]],
  ['departures', 'and b as graceful', [LEAVE, without('b', 'graceful'), without('c', 'excluded')]],
  ['departures', 'although it knows', [without('b', 'unknown')]],
  ['departures', 'the leaver a', [['a', { type: 'step', step: 'leave' }], LEAVE, without('b', 'excluded'), CALM]],
  ['metadata', 'other metadata', [view('b', { members: [member('a'), member('b'), { ...member('c'), meta: {} }] })]],
  ['metadata', 'undefined of b', [view('b', { id: 2, members: [{ ...member('b'), meta: undefined }] })]],
  ['no-errors', 'has not settled', [['sim', { type: 'error', message: 'has not settled' }]]],
]

test.each(BROKEN)('%s catches: %s', (checker, what, lines) => {
  expect(violationsOf(lines)).toContainEqual(expect.stringMatching(`^${checker}: .*${what}`))
})

test('a call that got null counts as a rival only if its member was separated meanwhile', () => {
  const separated: Line = ['b', { type: 'separated' }]
  const lines = [attempt('a', 1), attempt('b', 2), result('a', 1, 'taken'), result('b', 2, 'taken')]
  const nulls = (at: number) => violationsOf(lines.toSpliced(at, 0, separated)).filter(each => each.includes('null'))
  // The call of b is never excused, because it is no rival of itself.
  expect([0, 3, 4].map(at => nulls(at).length)).toEqual([2, 1, 2])
})

test('an owner outside the view must be awaited only if it has called leave by then', () => {
  const lines = [revoke('a', 2), grant('b', '1', 3, 3n, [...'bc']), without('b', 'graceful')]
  expect(violationsOf(lines.toSpliced(1, 0, LEAVE))).toEqual([expect.stringMatching(/^handover/)])
  expect(violationsOf(lines.toSpliced(2, 0, LEAVE))).toEqual([])
})

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(SHARD_CHECKERS)))
})

test('the guarantees hold through faults', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(shardsWorkload(), 1, EVERY_CASE ? 6 : 2)
  expect(failed).toEqual([])
  expect(figures['leases of shards']).toBeGreaterThan(0)
})
