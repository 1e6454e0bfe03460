import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { type CallRecord, checkCalls } from '../../campaigns/workloads/calls/checkers.js'
import { callsWorkload } from '../../campaigns/workloads/calls/run.js'
import { EVERY_CASE } from '../tier.js'

const good: CallRecord = {
  request: 'q',
  caller: 'z',
  mode: 'majority',
  electorateMin: undefined,
  correct: 'yes',
  executions: ['yes', 'yes', 'no'].map((value, step) => ({ replica: 'abc'[step], step, value, state: '0' })),
  required: ['a', 'b', 'c'],
  outcome: 'resolved',
  reply: { value: 'yes', electorate: ['a', 'b', 'c'] },
  tally: { agreed: ['a', 'b'], disagreed: ['c'] },
  isCalm: true,
}
const [a, b, c] = good.executions

test('a correct history passes', () => expect(checkCalls([good, good])).toEqual([]))

test('only the replicas on one side of a partition must agree on the order', () => {
  const on = (side: string, ...steps: number[]) => ({
    ...good,
    executions: [a, { ...b, fork: 'x', step: steps[0] }, { ...c, fork: side, step: steps[1] }],
  })
  expect(checkCalls([on('y', 1, 2), on('y', 3, 0)])).toEqual([])
  expect(checkCalls([on('x', 1, 2), on('x', 3, 0)])).toMatchObject([
    { checker: 'call-order' },
    { checker: 'call-order' },
  ])
})

test.each<[string, string, Partial<CallRecord>]>([
  ['majority', 'with 1 of 3 votes', { reply: { value: 'no', electorate: ['a', 'b', 'c'] } }],
  ['majority', 'left a out', { executions: [c], reply: { value: 'no', electorate: ['c'] } }],
  ['majority', 'with 1 of 2 votes', { executions: [c], required: [], reply: { value: 'no', electorate: ['c'] } }],
  ['majority', 'with 2 of 4 votes', { electorateMin: 4 }],
  ['majority', 'the wrong answer', { electorateMin: 3, correct: 'no' }],
  ['dissent', 'c agreed', { tally: { agreed: ['a', 'b', 'c'], disagreed: [] } }],
  ['dissent', 'b disagreed', { tally: { agreed: ['a'], disagreed: ['b', 'c'] } }],
  ['dissent', 'overlooked', { tally: { agreed: ['a', 'b'], disagreed: [] } }],
  ['call-order', 'twice', { executions: [a, a, b, c] }],
  ['call-order', 'states 0 and 1', { executions: [a, b, { ...c, state: '1' }] }],
  ['call-order', 'before and after', { executions: [a, b, { ...c, step: -1 }] }],
  ['call-order', 'states 0 and 1', { executions: [a, { ...b, fork: 'x' }, { ...c, fork: 'x', state: '1' }] }],
  ['call-termination', 'still waits', { outcome: undefined }],
  ['call-termination', 'healthy', { outcome: 'ERR_TUTTI_NO_MAJORITY' }],
  ['call-termination', 'no final tally', { tally: undefined }],
])('%s catches: %s', (checker, what, fault) => {
  const violations = checkCalls([good, { ...good, ...fault }])
  expect(violations).toContainEqual({ checker, process: 'z', what: expect.stringContaining(what) })
})

test('2k + 1 replicas mask k wrong ones', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(callsWorkload(), 1, EVERY_CASE ? 12 : 4)
  expect(failed).toEqual([])
  expect(figures['outvoted answers']).toBeGreaterThan(0)
})

test('k + 1 wrong replicas win', { tags: 'slow' }, async () => {
  const { violations } = await callsWorkload({ tooManyWrong: true }).run(1)
  expect(violations.map(({ what }) => what)).toContainEqual(expect.stringContaining('accepted the wrong answer'))
})
