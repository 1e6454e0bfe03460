import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { checkBackpressure } from '../../campaigns/workloads/backpressure/checkers.js'
import {
  type ApiCall,
  type BackpressureHistory,
  failureOf,
  type Reception,
} from '../../campaigns/workloads/backpressure/history.js'
import { backpressureWorkload } from '../../campaigns/workloads/backpressure/run.js'
import { EVERY_CASE } from '../tier.js'

const call: ApiCall = {
  member: 'b',
  kind: 'lock',
  startMs: 10,
  endMs: 20,
  isInLoop: false,
  paths: ['b to all'],
  isBehindBacklog: false,
  wasQueueFull: false,
}
const refused = { route: 'a to all', from: 'a', to: undefined, bytes: 1_000 }
const message = { ...refused, acceptedMs: 1 }
const reads = (...ids: number[]) => ids.map(id => ({ id, atMs: 300, isFromLog: false }))
const reception: Reception = {
  member: 'b',
  isPermanent: true,
  reads: reads(0, 1, 2),
  applied: [0, 2],
  soleSinceMs: Infinity,
  unreadBytesMax: 3_000,
}
const tenure = (holder: string, seen = {}) => ({ lock: 'import', holder, seen, writesBefore: 3 })
/** a has sent three messages and made three writes under a lock. Its full queue refused one more message, and the second write. */
const good: BackpressureHistory = {
  latencyMsMax: 100,
  readAheadBytes: 4_000,
  operations: [call],
  messages: [message, message, message, refused],
  writes: [true, false, true].map(isConfirmed => ({ writer: 'a', isConfirmed })),
  tenures: [tenure('a'), tenure('b', { a: 2 })],
  receptions: [reception],
  errors: [],
}

const failure = (...codes: string[]) => ({ codes: codes.map(code => `ERR_TUTTI_${code}`), text: codes.join(' after ') })
const called = (change: Partial<ApiCall>): Partial<BackpressureHistory> => ({ operations: [{ ...call, ...change }] })
const received = (change: Partial<Reception>): Partial<BackpressureHistory> => ({
  receptions: [{ ...reception, ...change }],
})

test.each<[string, Partial<BackpressureHistory>]>([
  ['a correct history', {}],
  ['a long wait behind a backlog', called({ endMs: 9_000, isBehindBacklog: true })],
  ['a write that a full queue refuses', called({ kind: 'write', wasQueueFull: true, failure: failure('OVERFLOW') })],
  ['a wait beyond the read-ahead limit', called({ isInLoop: true, failure: failure('UNREAD') })],
  [
    'messages that wait in the log',
    received({ unreadBytesMax: 0, reads: reads(0, 1, 2).map(read => ({ ...read, isFromLog: true })) }),
  ],
  ['a joiner that lacks the beginning', received({ isPermanent: false, reads: reads(1, 2), applied: [2] })],
])('%s passes', (_, change) => expect(checkBackpressure({ ...good, ...change })).toEqual([]))

test.each<[string, string, Partial<BackpressureHistory>]>([
  ['progress', 'waited 101 ms', called({ endMs: 111 })],
  ['settling', 'still waits', called({ endMs: undefined, isBehindBacklog: true })],
  ['no-overflow', 'reported STATE', { errors: [{ member: 'b', ...failure('STATE', 'OVERFLOW') }] }],
  ['no-overflow', 'its lock', called({ failure: failure('OVERFLOW') })],
  ['no-overflow', 'its transaction', called({ kind: 'transaction', wasQueueFull: true, failure: failure('OVERFLOW') })],
  ['write-order', 'write 0 of a after 2', received({ applied: [2, 0] })],
  ['write-order', 'write 2 of a after 2', received({ applied: [0, 2, 2] })],
  ['write-order', 'never applied write 2', received({ applied: [0] })],
  ['handover', 'without write 2', { tenures: [tenure('a'), tenure('b', { a: 0 })] }],
  ['handover', 'without write 2', { tenures: [tenure('a'), tenure('b')] }],
  ['read-ahead', '4536 of 5000', { ...called({ isInLoop: true, failure: failure('UNREAD') }), readAheadBytes: 5_000 }],
  [
    'read-ahead',
    '0 of 4000',
    { ...called({ endMs: 200, isBehindBacklog: true, failure: failure('UNREAD') }), ...received({ soleSinceMs: 0 }) },
  ],
  ['memory', 'had 3000 bytes unread', received({ unreadBytesMax: 2_999 })],
  ['delivery', 'after 2', received({ reads: reads(0, 2, 1) })],
  ['delivery', 'after 1', received({ reads: reads(0, 1, 1, 2), unreadBytesMax: 4_000 })],
  ['delivery', 'never read message 2', received({ reads: reads(0, 1) })],
  ['delivery', 'never read message 1', received({ isPermanent: false, reads: reads(0, 2) })],
  ['delivery', 'not accepted', received({ reads: reads(0, 1, 2, 3) })],
  ['no-errors', 'its transaction', called({ kind: 'transaction', failure: failure('TRANSACTION') })],
  ['no-errors', 'reported STATE', { errors: [{ member: 'b', ...failure('STATE') }] }],
])('%s catches: %s', (checker, what, change) => {
  const violations = checkBackpressure({ ...good, ...change })
  expect(violations).toEqual([{ checker, process: 'b', what: expect.stringContaining(what) }])
})

test('a failure has the codes of its causes', () => {
  const cause = Object.assign(new Error('full'), { code: 'ERR_TUTTI_OVERFLOW' })
  const error = Object.assign(new Error('no release', { cause }), { code: 'ERR_TUTTI_STATE' })
  expect(failureOf(error).codes).toEqual(['ERR_TUTTI_STATE', 'ERR_TUTTI_OVERFLOW'])
})

/** The next 29 seeds have no marathon, which takes seconds. */
const FIRST_SEED = 30

test('protocols get on during backlogs', { tags: 'slow' }, async () => {
  const { failed, figures, hashes } = await runWorkload(backpressureWorkload(), FIRST_SEED, EVERY_CASE ? 18 : 4)
  expect(failed).toEqual([])
  const rare = EVERY_CASE ? ['calls with a time limit', 'refused by a full queue', 'joins', 'congestions'] : []
  for (const figure of ['steps during a backlog', ...rare]) expect(figures[figure], figure).toBeGreaterThan(0)
  expect((await backpressureWorkload().run(FIRST_SEED)).hash).toBe(hashes[0])
})
