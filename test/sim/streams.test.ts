import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { checkStreams } from '../../campaigns/workloads/streams/checkers.js'
import type { StreamReading, StreamReceipt, StreamRecord } from '../../campaigns/workloads/streams/history.js'
import { streamsWorkload } from '../../campaigns/workloads/streams/run.js'
import { EVERY_CASE } from '../tier.js'

const reading: StreamReading = {
  member: 'b',
  from: 'a',
  channel: '',
  bytes: 100,
  isIntact: true,
  leadBytesMax: 50,
  leadBytesAllowed: 50,
  outcome: 'ended',
  isStored: true,
}
const receipt: StreamReceipt = { member: 'b', state: 'done', bytesRead: 100, hasRemained: true, listens: true, reading }
const good: StreamRecord = {
  name: 'stream 0',
  sender: 'a',
  channel: '',
  isCalm: true,
  writtenBytes: 100,
  isEnded: true,
  views: [
    ['b', 'c'],
    ['b', 'c', 'd'],
  ],
  receivers: ['b', 'c'],
  receipts: [receipt, { member: 'c', state: 'discarded', bytesRead: 0, hasRemained: true, listens: false }],
  outcome: 'finished',
  readings: [reading],
}
const read = (fault: Partial<StreamReading>) => ({ readings: [{ ...reading, ...fault }] })
const received = (fault: Partial<StreamReceipt>) => ({ receipts: [{ ...receipt, ...fault }] })

test('a correct history passes', () => {
  expect(checkStreams([good])).toEqual([])
})

test.each<[string, string, Partial<StreamRecord>]>([
  ['stream-integrity', 'bytes that it has not written', read({ isIntact: false })],
  ['stream-integrity', 'bytes that it has not written', read({ bytes: 101 })],
  ['stream-integrity', 'as one of c', read({ from: 'c' })],
  ['stream-integrity', 'on "files"', read({ channel: 'files' })],
  ['stream-integrity', 'truncated', read({ bytes: 99 })],
  ['stream-integrity', 'truncated', { isEnded: false }],
  ['stream-audience', 'not the other members', { receivers: ['b'] }],
  ['stream-audience', 'twice', { readings: [reading, reading] }],
  ['stream-audience', 'reached d', read({ member: 'd' })],
  ['stream-completion', 'has read it all', received({ reading: { outcome: 'ended', isStored: false } })],
  ['stream-completion', 'still reading', received({ state: 'left', reading: { isStored: true } })],
  ['stream-completion', 'still reading', received({ state: 'discarded', reading: undefined })],
  ['stream-completion', "is 'failed'", received({ state: 'failed' })],
  ['stream-outcome', 'finished although b has failed', received({ state: 'failed' })],
  ['stream-outcome', 'finished although b has left', received({ state: 'left', bytesRead: 0 })],
  [
    'stream-outcome',
    'finished although c has left',
    { receipts: [receipt, { ...receipt, member: 'c', state: 'left' }] },
  ],
  ['stream-outcome', 'no receiver lacks it', { outcome: 'ERR_TUTTI_STREAM' }],
  ['stream-memory', '51 bytes ahead', read({ leadBytesMax: 51 })],
  ['stream-termination', 'still waits', { outcome: undefined }],
  ['stream-termination', 'outcome ERR_TUTTI_STREAM', { outcome: 'ERR_TUTTI_STREAM' }],
  ['stream-termination', 'has not ended or failed at b', read({ outcome: undefined })],
  ['stream-termination', "is 'left' at b", received({ state: 'left', hasRemained: false })],
])('%s catches: %s', (checker, what, fault) => {
  const violations = checkStreams([good, { ...good, ...fault }])
  expect(violations).toContainEqual({ checker, process: 'a', what: expect.stringContaining(what) })
})

test('streams keep their guarantees through faults', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(streamsWorkload(), 1, EVERY_CASE ? 15 : 5)
  expect(failed).toEqual([])
  expect(figures['readers: ended']).toBeGreaterThan(0)
  expect(figures['readers: ERR_TUTTI_STREAM']).toBeGreaterThan(0)
})
