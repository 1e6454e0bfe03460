import { expect, test } from 'vitest'
import { WorkloadHistory } from '../../campaigns/cluster/history.js'
import { runWorkload } from '../../campaigns/workload.js'
import { checkEntries, ENTRY_CHECKERS } from '../../campaigns/workloads/entries/checkers.js'
import {
  ACCOUNT,
  COUNTER,
  type EntriesCall,
  type EntriesObservation,
  type EntriesRecord,
  type MapContents,
  PRIVATE,
  REGISTER,
  type RegisterOp,
} from '../../campaigns/workloads/entries/history.js'
import { entriesWorkload } from '../../campaigns/workloads/entries/run.js'
import { EVERY_CASE } from '../tier.js'

type Line = readonly [process: string, observation: EntriesObservation]

const OWN = `${PRIVATE}k`
const done = (call: number, subject: EntriesCall, result?: unknown, copy?: MapContents): Line[] => [
  ['a', { type: 'call', call, ...subject }],
  ['a', { type: 'return', call, result, copy }],
]
const event = (
  key: string,
  previous?: number,
  value?: number,
  cause: EntriesRecord<'event'>['cause'] = 'write',
): Line => ['a', { type: 'event', key, previous, value, cause, self: 'a' }]
const set = (call: number, key: string, lifetime = {}): Line[] => [
  ...done(call, { op: 'set', key, ...lifetime }),
  event(key, undefined, call),
]
const view = (self: string, members: string, copy?: MapContents): Line => [
  self,
  { type: 'view', self, members: [...members], copy },
]
const calm = (copy: MapContents, process = 'a'): Line => [process, { type: 'calm', copy }]
const count = (call: number, sum: number): Line[] => done(call, { op: 'increment' }, sum)
const deleteIf = (call: number, result: boolean, copy = {}): Line[] =>
  done(call, { op: 'delete-if', key: 'k', expected: 1 }, result, copy)
const use = (call: number, op: RegisterOp, result?: unknown): Line[] => done(call, { op, key: REGISTER }, result)
/** These lines happen between the call and its result. */
const around = ([call, result]: Line[], ...lines: Line[]): Line[] => [call, ...lines, result]
const held = (call: number, token: bigint): Line => ['a', { type: 'held', call, token }]
const stops = (hosts: string): Line[] => [...hosts].map(host => [host, { type: 'stop', how: 'power cut' }])
/** One read sees the write, and the next one does not. */
const undone = (write: Line[], ...between: Line[]): Line[] => [
  ...write,
  ...use(2, 'read', 1),
  ...between,
  ...use(3, 'read'),
]
const UNCONFIRMED = use(1, 'set').slice(0, 1)
const WAIT: Line[] = Array(20).fill(['sim', { type: 'note', text: '' }])
/** After an exclusion, b applies the write of an entry that is overdue by then. */
const CAUGHT_UP: Line[] = [
  ...set(1, 'k', { ttl: 5 }),
  ...WAIT,
  ['b', { type: 'event', key: 'k', previous: undefined, value: 1, cause: 'write', self: 'B' }],
  calm({ k: 1 }, 'b'),
]
const rejected = (code: string, message: string): Line[] => [
  ['a', { type: 'call', call: 1, op: 'increment' }],
  ['a', { type: 'reject', call: 1, code, message }],
]

/** Each line takes 100 ms, apart from those of a calm group. */
function violationsOf(lines: readonly Line[], clocksDiffer = false): string[] {
  let atMs = 0
  const history = [view('a', 'ab'), view('b', 'ab'), ...lines].map(([process, observation], i, all) => {
    if (observation.type !== 'calm' || all[i - 1][1].type !== 'calm') atMs += 100
    return { ...observation, process, atMs }
  })
  return checkEntries(new WorkloadHistory<EntriesObservation>(history), clocksDiffer).map(
    ({ checker, what }) => `${checker}: ${what}`,
  )
}

test('a correct history passes', () => {
  const copy = { [OWN]: 3, [COUNTER]: 1 }
  const lines = [
    ...[...set(1, 'k'), event('k', 1), ...deleteIf(5, true), ...deleteIf(6, false)],
    ...[...set(2, 't', { ttl: 300 }), event('t', 2, undefined, 'expired'), ...set(3, OWN)],
    ...[...count(4, 1), event(COUNTER, undefined, 1), ...done(7, { op: 'sync' }, undefined, copy), calm(copy)],
  ]
  expect(violationsOf(lines)).toEqual([])
})

test.each<[string, Line[]]>([
  ['a read misses a concurrent write', around(use(2, 'read'), ...use(1, 'set'))],
  ['the write that ends last comes first', [...around(use(1, 'set'), ...use(2, 'set')), ...use(3, 'read', 2)]],
  ['a write without a result takes effect late', [use(1, 'set')[0], ...use(2, 'read'), ...use(3, 'read', 1)]],
  [
    'a paused holder misses the write of a later one',
    around(use(2, 'locked read'), ...use(1, 'set'), held(1, 9n), held(2, 8n)),
  ],
])('the register allows that %s', (_, lines) => {
  expect(violationsOf(lines)).toEqual([])
})

const BROKEN: [string, string, Line[]][] = [
  ['never-early', 'of 500 ms', [...set(1, 'k', { ttl: 500 }), event('k', 1, undefined, 'expired')]],
  ['never-early', 'of Infinity ms', [...set(1, 'k'), event('k', 1, undefined, 'expired')]],
  ['never-late', 'still has k', [...set(1, 'k', { ttl: 5 }), ...WAIT, calm({ k: 1 })]],
  ['never-late', 'still has k', CAUGHT_UP],
  ['renewal', 'lost the write 2', [...set(1, OWN, { ttl: 5 }), ...set(2, OWN), calm({})]],
  ['equal-entries', 'than a', [calm({}), calm({ k: 1 }, 'b')]],
  ['goes-with-owner', 'view without a', [...set(1, 'k', { ephemeral: true }), view('b', 'b', { k: 1 })]],
  ['goes-with-owner', 'go without', [...set(1, 'k', { ephemeral: true }), event('k', 1, undefined, 'left')]],
  ['returns-with-owner', 'lacks its own', [...set(1, OWN, { ephemeral: true }), calm({})]],
  ['increment', 'got 1', [...count(1, 1), ...count(2, 1)]],
  ['increment', 'got 1, and a 2', [...count(1, 2), ...count(2, 1)]],
  ['increment', 'counts 0', [...count(1, 1), calm({})]],
  ['increment', 'counts 2', [...count(1, 1), calm({ [COUNTER]: 2 })]],
  ['transfers', 'watcher whose balances add up to -2', [['a', { type: 'audit', of: 'watcher', sum: -2 }]]],
  ['transfers', 'map whose balances add up to 1', [calm({ [`${ACCOUNT}0`]: -2, [`${ACCOUNT}1`]: 3 })]],
  ['conditional-delete', 'no condition', [...set(2, 'k'), ...deleteIf(3, true), event('k', 2)]],
  ['conditional-delete', 'second time', [...deleteIf(2, true), ...deleteIf(3, true)]],
  ['conditional-delete', 'still has k', deleteIf(2, false, { k: 1 })],
  ['sync', 'does not see', [...set(1, OWN), ...done(2, { op: 'sync' }, undefined, {})]],
  ['linearizable', 'got 1 from read 3', [...use(1, 'set'), ...use(2, 'set'), ...use(3, 'read', 1)]],
  ['linearizable', 'got undefined from read 3', around(use(1, 'set'), ...use(2, 'read', 1), ...use(3, 'read'))],
  ['linearizable', 'got 2 from read 1', [...use(1, 'read', 2), ...use(2, 'set')]],
  ['linearizable', 'got false from add', [...use(1, 'set'), ...use(2, 'delete'), ...use(3, 'add', false)]],
  ['linearizable', 'got true from add', around(use(1, 'add', true), ...use(2, 'add', true))],
  ['linearizable', 'from locked read', around(use(2, 'locked read'), ...use(1, 'set'), held(1, 7n), held(2, 8n))],
  ['linearizable', 'from read 3', undone(UNCONFIRMED, ...stops('bc'))],
  ['watch', 'missed a change', [event('k', 1, 2)]],
  ['watch', 'copy differs', [calm({ k: 1 })]],
  ['no-errors', 'broken', rejected('ERR_TUTTI_STATE', 'broken')],
]

test.each(BROKEN)('%s catches: %s', (checker, what, lines) => {
  expect(violationsOf(lines)).toContainEqual(expect.stringMatching(`^${checker}: .*${what}`))
})

test('with different clocks, an entry may expire early only if no member of the view has timed it', () => {
  const written = set(1, 'k', { ttl: 5_000 })
  const expiredIn = (members: string): Line[] => [
    ...written,
    view('c', members),
    ['c', event('k', undefined, 1, 'sync')[1]],
    ['c', event('k', 1, undefined, 'expired')[1]],
  ]
  expect(violationsOf(expiredIn('bc'), true)).toEqual([])
  expect(violationsOf(expiredIn('ac'), true)).toEqual([expect.stringContaining('never-early')])
  expect(violationsOf(expiredIn('bc'))).toEqual([expect.stringContaining('never-early')])
})

test('an entry may be late only beside the previous release, or if the clocks differ and nobody has timed it', () => {
  const late = [expect.stringContaining('never-late')]
  const older: Line = ['c', { type: 'view', self: 'c', members: ['c'], isOlder: true }]
  expect(violationsOf([older, ...CAUGHT_UP])).toEqual([])
  expect(violationsOf([older, ...stops('c'), ...CAUGHT_UP])).toEqual(late)
  expect(violationsOf(CAUGHT_UP, true)).toEqual(late)
  expect(violationsOf(CAUGHT_UP.toSpliced(-1, 0, ...stops('a')), true)).toEqual([])
})

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(ENTRY_CHECKERS)))
})

test('the guarantees hold through faults', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(entriesWorkload(), 1, EVERY_CASE ? 6 : 3)
  expect(failed).toEqual([])
  expect(figures['event: expired']).toBeGreaterThan(0)
  expect(figures['sums of balances read']).toBeGreaterThan(0)
})
