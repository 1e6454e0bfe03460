import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { checkRequests } from '../../campaigns/workloads/requests/checkers.js'
import { requestsWorkload } from '../../campaigns/workloads/requests/run.js'

const RUN = { process: 'b', pattern: 'x.*', topic: 'x.y', from: 'a', result: { reply: 'b 1' } }
const TIMES = { atMs: 1_005, afterMs: 5, pausedMs: 0 }
const REQUEST = { name: '1', process: 'a', host: 'a', topic: 'x.y', timeoutMs: 100, runs: [RUN] }

const failed = (code: string, more = {}) => ({ outcome: { ...TIMES, code: `ERR_TUTTI_${code}`, ...more } })
const ran = (more: object) => ({ runs: [{ ...RUN, ...more }] })
const abortedAt = (atMs: number, hadParted = false) => ran({ abort: { atMs, hadParted } })

function brokenBy(change: object) {
  const request = { ...REQUEST, outcome: { ...TIMES, reply: 'b 1' }, ...change }
  return checkRequests([request as never]).map(({ checker }) => checker)
}

test.each([
  ['a reply', {}],
  ['the error of the handler', { ...failed('ANSWER', { causeCode: 'E' }), ...ran({ result: { thrown: 'E' } }) }],
  ['no responder', { ...failed('NO_LISTENER', { afterMs: 100 }), runs: [] }],
  ['a timeout of a paused caller', failed('TIMEOUT', { afterMs: 500, pausedMs: 400 })],
  ['an abort', { ...failed('ABORTED'), isAborted: true }],
  ['a signal after an abort', { ...failed('ABORTED'), isAborted: true, ...abortedAt(1_005) }],
  ['a signal at a member that has parted from the caller', { ...failed('FATE_UNKNOWN'), ...abortedAt(1_000, true) }],
  ['a crash of the caller', { outcome: 'crashed' }],
])('a history with %s passes', (_, change) => {
  expect(brokenBy(change)).toEqual([])
})

test.each([
  ['request-at-most-once', 'two runs', { runs: [RUN, RUN] }],
  ['request-at-most-once', 'a wrong handler', ran({ pattern: 'z.*' })],
  ['request-at-most-once', 'a wrong caller', ran({ from: 'c' })],
  ['request-outcome', 'the reply to another request', ran({ result: { reply: 'b 2' } })],
  ['request-outcome', 'an error that no handler threw', failed('ANSWER', { causeCode: 'E' })],
  ['request-outcome', 'a run in spite of ERR_TUTTI_NO_LISTENER', failed('NO_LISTENER', { afterMs: 100 })],
  ['request-outcome', 'an early timeout', failed('TIMEOUT')],
  ['request-outcome', 'an abort without a signal', failed('ABORTED')],
  ['request-outcome', 'an undocumented code', failed('NOT_MEMBER')],
  ['request-closing', 'a run after `close`', ran({ beganLate: true })],
  ['request-closing', 'a run after `closed`', ran({ outlasted: true })],
  ['request-signal', 'a signal before the caller gives up', { ...failed('FATE_UNKNOWN'), ...abortedAt(1_000) }],
  ['request-signal', 'a signal of a request that is answered', abortedAt(1_005, true)],
  [
    'request-signal',
    'no signal in a healthy group',
    { ...failed('ABORTED'), isAborted: true, trial: { kind: 'cancellation' } },
  ],
  ['request-termination', 'a request that never settles', { outcome: undefined }],
  ['request-termination', 'a late timeout', failed('TIMEOUT', { afterMs: 500 })],
  ['request-termination', 'a failure in a healthy group', { ...failed('FATE_UNKNOWN'), isCalm: true }],
])('%s catches %s', (checker, _, change) => {
  expect(brokenBy(change)).toEqual([checker])
})

test.each([
  ['overload', 'every fifth', i => i % 5 === 0, []],
  ['overload', 'two in five', i => i % 5 < 2, ['request-overload']],
  ['overload', 'the calls of one and a half timeouts', i => i >= 40 && i < 59, []],
  ['overload', 'the calls of two timeouts', i => i >= 40 && i < 65, ['request-overload']],
  ['overload', 'the last 35 %', i => i >= 65, ['request-overload']],
  ['overload', 'the last quarter', i => i >= 75, ['request-overload']],
  ['overload', 'the calls of two timeouts, with slow handlers', i => i >= 40 && i < 65, [], 20],
  ['overload', 'a few more calls, with slow handlers', i => i >= 40 && i < 68, ['request-overload'], 20],
  ['broken worker', 'every fourth', i => i % 4 === 0, []],
  ['broken worker', 'every third', i => i % 3 === 0, ['request-balance']],
])('a trial of four workers (%s) in which %s of the requests fails', (kind, _, fails, checkers, workMs = 0) => {
  const history = Array.from({ length: 100 }, (_, i) => ({
    ...REQUEST,
    calledAtMs: 8 * i,
    trial: { kind, responders: 4, workMs },
    ...(fails(i) ? failed('TIMEOUT', { afterMs: 100 }) : { outcome: { ...TIMES, reply: 'b 1' } }),
  }))
  expect(checkRequests(history as never).map(({ checker }) => checker)).toEqual(checkers)
})

test('requests keep their guarantees under faults', { tags: 'slow' }, async () => {
  expect((await runWorkload(requestsWorkload(), 1, 4)).failed).toEqual([])
})
