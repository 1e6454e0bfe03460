import { expect, test } from 'vitest'
import { DISK_FAILURE } from '../../../campaigns/cluster/faults.js'
import { EXCEPTIONS, type StateException } from '../../../campaigns/workloads/state/checkers/checker.js'
import { checkHistory, STATE_CHECKERS } from '../../../campaigns/workloads/state/checkers/index.js'
import {
  StateHistory,
  type StateObservation,
  type StateOperation,
  type StateRecord,
  type StateScope,
} from '../../../campaigns/workloads/state/history.js'

/** Observations of one process at one moment, or milliseconds that pass. */
type Step = readonly [process: string, ...StateObservation[]] | number

const state = 'map'
const view = (lineage: string, voters = 'abc', id = 1): StateObservation => ({
  type: 'view',
  lineage,
  id,
  voters: [...voters],
  others: [],
})
const copy = (why: StateRecord<'copy'>['why'], ...writes: number[]): StateObservation => ({
  type: 'copy',
  state,
  why,
  writes,
})
const discarded = (...writes: number[]): StateObservation => ({ type: 'discarded', state, writes })
const call = (call: number, op: StateOperation): StateObservation => ({
  type: 'call',
  call,
  op,
  key: 'k',
  ...(op !== 'runOnce' && { state }),
})
const apply = (write: number): StateObservation => ({ type: 'apply', state, write })
const done = (call: number, won?: boolean): StateObservation => ({ type: 'return', call, won })
const reject = (call: number, code: string): StateObservation => ({
  type: 'reject',
  call,
  code: `ERR_TUTTI_${code}`,
  message: '',
})
const set = (n: number) => [call(n, 'set'), apply(n), done(n)]
const add = (n: number) => [call(n, 'add'), apply(n), done(n, true)]
const runOnce = (n: number) => [call(n, 'runOnce'), done(n, true)]
const grant = (token: bigint): StateObservation => ({ type: 'grant', name: 'lock', token })
const lease = (token: bigint): StateObservation[] => [grant(token), { type: 'release', name: 'lock', token }]
const STOP: StateObservation = { type: 'stop', how: 'killed' }
const DISK_FAILS: StateObservation = { type: 'stop', how: DISK_FAILURE }
const PAUSE: StateObservation = { type: 'pause', ms: 3_000 }

/** a and b begin in the lineage X, and c in Y, each with an empty map. */
function check(steps: readonly Step[], scope: Partial<StateScope> = {}) {
  const start = ['aX', 'bX', 'cY'].map(([name, lineage]): Step => [name, view(lineage), copy('opened')])
  let atMs = 0
  const entries = [...start, ...steps].flatMap(step => {
    atMs += typeof step === 'number' ? step : 1
    if (typeof step === 'number') return []
    const [process, ...observations] = step
    return observations.map(observation => ({ ...observation, process, atMs }))
  })
  return checkHistory(new StateHistory({ hosts: 3, hasLogs: false, quorumMin: 1, ...scope }, entries))
}

const LOSS: Step = ['a', discarded(1), copy('replaced', 2), copy('final', 2)]
const MAJORITY = { quorumMin: 2 }
const LONE_CALL: Step = ['a', view('X', 'a', 2), call(1, 'set')]
const REUNITED = view('X', 'abc', 3)
const LEAVING: Step = ['a', ...set(1), call(2, 'leave')]
const [INSIDE, OUTSIDE] = [true, false].map(isInside => ({ type: 'firewall', id: 1, isInside }) as const)
const LOST: StateObservation = { type: 'warning', code: 'TUTTI_STATE_LOST', text: 'replicated state map continues' }
const OPENS_EMPTY = [call(3, 'open'), copy('opened')]

// biome-ignore format: one history a line
const BROKEN: [checker: string, title: string, steps: Step[], scope?: Partial<StateScope>][] = [
  ['no-lost-write', 'a silent loss in a merge', [['a', ...set(1)], ['c', ...set(2)], ['a', copy('replaced', 2)]]],
  ['no-lost-write', 'an event without the lost write', [['a', ...set(1)], ['c', ...set(2)], ['a', discarded(), copy('replaced', 2)]]],
  ['no-lost-write', 'a loss to an empty state', [['a', ...set(1)], ['a', view('Y'), discarded(1), copy('replaced')]]],
  ['no-lost-write', 'a loss within a lineage', [['a', ...set(1)], ['b', ...set(2)], LOSS]],
  ['no-lost-write', 'a loss to a change after the merge', [['a', ...set(1)], ['a', view('Y')], ['c', ...set(2)], LOSS]],
  ['no-lost-write', 'a loss of a write that a provisional lineage confirmed', [['b', ...set(2)], ['a', view('Y')], ['a', ...set(1)], ['a', view('X')], LOSS], { options: { expect: 4 } }],
  ['no-lost-write', 'a loss of a write after acceptLoss', [['b', call(3, 'acceptLoss'), done(3)], ['a', ...set(1)], ['b', ...set(2)], LOSS]],
  ['no-lost-write', 'an overwritten update', [['a', ...set(1), ...set(2), copy('final', 2)]]],
  ['no-lost-write', 'a loss despite logs', [['a', ...set(1), STOP], ['b', copy('final')]], { hasLogs: true }],
  ['no-lost-write', 'a loss despite a witness', [['w', { type: 'start', role: 'witness' }, view('X')], ['a', ...set(1)], 500, ['a', ...set(2), STOP], ['b', copy('final')]]],
  ['no-lost-write', 'a loss despite a server that keeps every map', [['s', { type: 'start', role: 'member' }, view('X', 'abs', 2)], ['a', view('X', 'abs', 2), ...set(1)], 500, ['a', ...set(2), STOP], ['b', copy('final')]], { keepsMaps: true }],
  ['no-stale-open', 'an empty map beside a holder', [['a', ...set(1)], ['d', view('X'), copy('opened')]]],
  ['no-stale-open', 'an empty map beside a holder that is still leaving', [LEAVING, ['d', view('X'), ...OPENS_EMPTY]]],
  ['no-stale-open', 'an empty map from a call that began before the holder had left', [LEAVING, ['d', view('X'), call(3, 'open')], ['d', view('X', 'bd', 2), copy('opened')]]],
  ['no-stale-open', 'an empty map while the holder is excluded', [['a', ...set(1)], ['d', view('X', 'bd', 2), ...OPENS_EMPTY]]],
  ['no-stale-open', 'an empty map without a warning after the holder has left', [LEAVING, ['d', call(3, 'open'), view('X', 'bd', 2), copy('opened')]]],
  ['no-stale-open', 'an empty map without a warning after the holder has died', [['a', ...set(1), STOP], ['d', view('X', 'bd', 2), ...OPENS_EMPTY]]],
  ['no-stale-open', 'an empty map with a warning beside a holder', [['a', ...set(1)], ['d', view('X'), LOST, copy('opened')]]],
  ['no-stale-open', 'an empty map without a warning behind a firewall', [['a', ...set(1), INSIDE], ['d', OUTSIDE, view('X', 'bd', 2), ...OPENS_EMPTY]]],
  ['no-stale-open', "an empty map on the holder's side of a firewall", [['a', ...set(1), INSIDE], ['d', INSIDE, view('X', 'bd', 2), LOST, ...OPENS_EMPTY]]],
  ['no-stale-open', 'an empty map behind a firewall despite logs', [['a', ...set(1), INSIDE], ['d', OUTSIDE, view('X', 'bd', 2), LOST, ...OPENS_EMPTY]], { hasLogs: true }],
  ['at-most-once', 'a repeated change', [['a', ...set(1), apply(1)]]],
  ['at-most-once', 'a copy with a duplicate', [['a', ...set(1)], ['b', copy('replaced', 1, 1)]]],
  ['at-most-once', 'an invented write', [['a', copy('final', 7)]]],
  ['at-most-once', 'a rejected write that counts', [['a', call(1, 'set'), reject(1, 'EXCLUDED'), copy('final', 1)]]],
  ['at-most-once', 'a losing add that counts', [['a', call(1, 'add'), done(1, false), copy('final', 1)]]],
  ['read-your-writes', 'a confirmation without effect', [['a', call(1, 'set'), done(1)]]],
  ['equal-copies', 'two orders', [['a', ...set(1), ...set(2), copy('final', 1, 2)], ['b', copy('final', 2, 1)]]],
  ['one-winner', 'two winners of add', [['a', ...add(1)], ['b', ...add(2)]]],
  ['one-winner', 'two winners of runOnce', [['a', ...runOnce(1), STOP], ['b', ...runOnce(2)]]],
  ['one-winner', 'a key forgotten in a new lineage', [['a', ...runOnce(1)], ['a', view('Y')], ['c', ...runOnce(2)]], MAJORITY],
  ['one-holder', 'two holders', [['a', grant(1n)], ['b', grant(2n)]]],
  ['one-holder', 'holders in two lineages', [['a', grant(1n)], ['c', grant(2n)]], MAJORITY],
  ['one-holder', 'two holders long after a pause', [['a', grant(1n), PAUSE], 5_000, ['b', grant(2n)]]],
  ['rising-tokens', 'a repeated token', [['a', ...lease(1n)], ['b', grant(1n)]]],
  ['rising-tokens', 'a lower token in a new lineage', [['a', ...lease(2n)], ['a', view('Y')], ['c', grant(1n)]], MAJORITY],
  ['quorum-min', 'a lease of a lone member', [['a', view('X', 'a'), grant(1n)]], MAJORITY],
  ['quorum-min', 'a lease of a lone member that states two servers', [['a', { type: 'start', role: 'member', servers: 2 }, view('X', 'a'), grant(1n)]]],
  ['quorum-min', 'a write of a lone member', [['a', view('X', 'a')], ['a', ...set(1)]], MAJORITY],
  ['quorum-min', 'a write just before a view with enough voters', [LONE_CALL, ['a', apply(1), done(1)], ['b', REUNITED], ['a', REUNITED]], MAJORITY],
  ['quorum-min', 'a write beside a view of the others', [LONE_CALL, ['b', view('X', 'bc', 3)], ['a', apply(1), done(1)], ['a', view('X', 'abc', 4)]], MAJORITY],
  ['no-lost-write', 'a merge in a group with all stakeholders', [['a', ...set(1)], ['c', ...set(2)], LOSS], { hasAllStakeholders: true }],
  ['no-silent-wait', 'a long silence', [['a', call(1, 'open')], 9_000, ['a', done(1)]]],
  ['healing', 'a call that never settles', [['a', call(1, 'lock'), { type: 'end' }]]],
  ['healing', 'a group that never settles', [['sim', { type: 'unsettled' }]]],
  ['no-errors', 'an error event', [['a', { type: 'error', message: 'broken' }]]],
  ['no-errors', 'an unexplained rejection', [['a', call(1, 'set'), reject(1, 'LEFT')]]],
  ['no-errors', 'such a rejection just before a crash', [['a', call(1, 'set'), reject(1, 'LEFT'), STOP]]],
  ['no-errors', 'one long before the disk fails', [['a', call(1, 'set'), reject(1, 'LEFT')], 100, ['a', DISK_FAILS]]],
]

// biome-ignore format: one history a line
const EXCUSED: [StateException, steps: Step[], scope?: Partial<StateScope>][] = [
  ['write lost with its last holder', [['a', ...set(1), STOP], ['b', copy('final')]]],
  ['write lost in a merge', [['a', ...set(1)], ['c', ...set(2)], LOSS]],
  ['write lost in a merge', [['b', ...set(2)], ['a', view('Y')], ['a', ...set(1)], ['a', view('X')], LOSS]],
  ['write lost behind a rejecting firewall', [['a', ...set(1), INSIDE], ['b', OUTSIDE, LOST, ...set(2)], LOSS]],
  ['write lost by acceptLoss', [['a', ...set(1)], ['b', call(3, 'acceptLoss'), done(3), ...set(2)], LOSS]],
  ['second winner in another lineage', [['a', ...add(1)], ['c', ...add(2)]]],
  ['second winner after a loss', [['a', ...add(1), STOP], ['b', ...add(2)]]],
  ['lease in another lineage', [['a', grant(1n)], ['c', grant(2n)]]],
  ['lease of a paused process', [['a', grant(1n), PAUSE], 2_000, ['b', grant(2n)]]],
]

test.each(BROKEN)('%s catches %s', (checker, _, steps, scope) => {
  expect(check(steps, scope).violations.map(violation => violation.checker)).toEqual([checker])
})

test.each(EXCUSED)('excused and counted: %s', (exception, steps, scope) => {
  const { violations, exceptions } = check(steps, scope)
  expect(violations).toEqual([])
  expect(Object.entries(exceptions).filter(([, count]) => count > 0)).toEqual([[`excused: ${exception}`, 1]])
})

test('a call may wait for long if the group reports why', () => {
  const waiting: StateObservation = { type: 'waiting', reason: 'state', remedy: '' }
  expect(check([['a', call(1, 'open')], 2_000, ['a', waiting], 9_000, ['a', done(1)]]).violations).toEqual([])
})

test('a member that closes because its disk has failed rejects its calls', () => {
  expect(check([['a', call(1, 'set'), reject(1, 'LEFT')], 10, ['a', DISK_FAILS]]).violations).toEqual([])
})

test('a write may be confirmed in a view whose event the caller has yet to receive', () => {
  expect(check([LONE_CALL, ['b', REUNITED], ['a', apply(1), done(1)], ['a', REUNITED]], MAJORITY).violations).toEqual(
    [],
  )
})

test('a member that has left is no holder, although its `leave` has not returned yet', () => {
  expect(check([LEAVING, ['d', call(3, 'open'), view('X', 'bd', 2), LOST, copy('opened')]]).violations).toEqual([])
})

test('a leaver owes its state to a member that began to open it before `leave`, but not after', () => {
  const opening: Step = ['b', call(3, 'open')]
  const brokenBy = (...steps: Step[]) =>
    check([['a', ...set(1)], ...steps, ['b', view('X', 'b', 2), LOST, copy('opened')]]).violations.map(
      each => each.checker,
    )
  expect(brokenBy(['a', call(2, 'leave')], opening)).toEqual([])
  expect(brokenBy(opening, ['a', call(2, 'leave')])).toEqual(['no-stale-open'])
})

test('every checker and every exception has a history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(STATE_CHECKERS)))
  expect(new Set(EXCUSED.map(([exception]) => exception))).toEqual(new Set(EXCEPTIONS))
})
