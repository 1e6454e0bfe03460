import { expect, test } from 'vitest'
import { runWorkload } from '../../../campaigns/workload.js'
import { byzantineWorkload } from '../../../campaigns/workloads/byzantine/run.js'
import { checkByzantine, checkProgress, checkSnapshots, type HonestLife } from '../../../src/sim/byzantine/checkers.js'
import { EVERY_CASE } from '../../tier.js'
import { batchOf, Council } from './council.js'

test('the guarantees hold, and equal seeds give equal runs', { tags: 'slow' }, async () => {
  const { failed, hashes, figures } = await runWorkload(byzantineWorkload(), 1, EVERY_CASE ? 12 : 4)
  expect(failed).toEqual([])
  expect(figures.roundChanges).toBeGreaterThan(0)
  expect((await byzantineWorkload().run(1)).hash).toBe(hashes[0])
})

test('negative control: two twins of four members are not masked', { tags: 'slow' }, async () => {
  const broken = new Set<string>()
  for (let seed = 6; seed < 50 && !broken.has('total-order'); seed++)
    for (const { checker } of (await byzantineWorkload({ twins: 2 }).run(seed)).violations) broken.add(checker)
  expect(broken).toContain('total-order')
})

const council = new Council()
const [one, two, three] = ['x', 'y', 'z'].map((data, i) => ({
  index: i + 1,
  from: 'a',
  incarnation: 'a',
  view: 1,
  data,
  after: i || undefined,
}))
const commit = { vote: council.vote(0, 0, batchOf(0), true) }
const good: HonestLife = {
  process: 'a#1',
  name: 'a',
  isAlive: true,
  hasLog: true,
  hasRecord: true,
  views: [{ id: 1, members: ['a', 'd'] }],
  bases: new Map(),
  sent: ['x', 'y', 'z'],
  unanswered: 0,
  delivered: [one, two, three],
  position: 3,
  states: [{ at: 'end', state: 'xyz' }],
  frames: [commit],
  accused: ['d'],
}
const plus = (data: string) => ({ delivered: [...good.delivered, { ...one, index: 4, data, after: 3 }] })

test.each<[string[], Partial<HonestLife>]>([
  [[], {}],
  [['total-order'], { delivered: [{ ...one, from: 'd' }, two, three] }],
  [['total-order'], { delivered: [one, { ...three, after: 1 }] }],
  [['membership'], { views: [{ id: 1, members: ['a', 'e'] }] }],
  [['membership'], { views: [{ id: 2, members: ['a'] }], delivered: [one, two, { ...three, view: 2 }] }],
  [['membership'], { delivered: [one, two, { ...three, incarnation: 'an old key' }] }],
  [['integrity'], plus('invented')],
  [['no-duplication'], plus('x')],
  [['one-vote'], { frames: [{ vote: council.vote(0, 0, batchOf(1)) }] }],
  [['one-vote'], { frames: [{ change: council.change(0, 1) }] }],
  [['just-accusation'], { accused: ['b'] }],
  [['state'], { states: [{ at: 'end', state: 'planted' }] }],
  [['termination'], { unanswered: 1 }],
  [['termination'], { position: 2 }],
])('history %#: the checkers report %j', (expected, change) => {
  const lives = [good, { ...good, process: 'a#2', sent: [], ...change }]
  const violations = checkByzantine({ lives, faulty: new Set('d'), mustProgress: true })
  expect([...new Set(violations.map(({ checker }) => checker))]).toEqual(expected)
})

const NO_LOG = { hasLog: false, hasRecord: false }
const EMPTY_LOG = { hasRecord: false }
const NEW_KEY = { ...NO_LOG, views: [...good.views, { id: 2, members: ['new a', 'd'] }] }

// The second epoch begins after height 10.
test.each<[string, number, string[], Partial<HonestLife>]>([
  ['without a log', 2, [], NO_LOG],
  ['without a log', 3, ['one-vote'], NO_LOG],
  ['with an empty log', 2, [], EMPTY_LOG],
  ['with its log', 1, ['one-vote'], {}],
  ['of a new key without a log', 10, ['one-vote'], NEW_KEY],
  ['of a new key without a log', 12, [], NEW_KEY],
  ['of a new key without a log', 13, ['one-vote'], NEW_KEY],
  ['of a new key with a log', 11, ['one-vote'], { ...NEW_KEY, hasLog: true }],
  ['of a member that stays', 11, ['one-vote'], { ...NO_LOG, views: [...good.views, { id: 2, members: ['a', 'e'] }] }],
])('a restart %s votes anew at height %i: the checkers report %j', (_, height, expected, change) => {
  const [first, second] = [0, 1].map(author => ({ vote: council.vote(0, 0, { ...batchOf(author), height }) }))
  const restarted = { ...good, process: 'a#2', sent: [], bases: new Map([[2, 10]]), ...change }
  const check = (...lives: HonestLife[]) =>
    checkByzantine({ lives, faulty: new Set('d'), mustProgress: true }).map(({ checker }) => checker)
  expect(check({ ...good, frames: [first] }, { ...restarted, frames: [second] })).toEqual(expected)
  // A single process has no excuse at any height.
  expect(check(good, { ...restarted, frames: [first, second] })).toEqual(['one-vote'])
})

test('a send that takes longer than the replacement of k primaries is a violation', () => {
  const sends = [900, 2_000].map(ms => ({ process: `after ${ms}`, ms }))
  expect(checkProgress(sends, 1)).toMatchObject([{ checker: 'progress', process: 'after 2000' }])
})

test('a state that opens wrong, or whose changes no snapshot replaces, is a violation', () => {
  const copies = [
    { process: 'good', state: 'x', changeBytes: 70_000 },
    { process: 'wrong', state: 'planted', changeBytes: 0 },
    { process: 'stuck', state: 'x', changeBytes: 200_000 },
  ]
  expect(checkSnapshots(copies, 'x').map(({ process }) => process)).toEqual(['wrong', 'stuck'])
})
