import { expect, test } from 'vitest'
import { TuttiError } from '../../../src/errors.js'
import { isDiskFailure, isRefusalOfLeaver } from '../../../src/sim/cluster/faults.js'
import type { HostProcess } from '../../../src/sim/cluster/process.js'

const FAILED = new TuttiError('ERR_TUTTI_LOG', 'EIO: simulated')
const FULL = new TuttiError('ERR_TUTTI_LOG', 'ENOSPC: simulated')
const DAMAGED = new TuttiError('ERR_TUTTI_LOG', 'A record is damaged.')
const left = (cause?: Error) => new TuttiError('ERR_TUTTI_LEFT', 'The member has left.', { cause })
const processOf = (isOld: boolean, hasFailingDisk: boolean) =>
  ({ isLeaving: false, isOld, hasFailingDisk }) as HostProcess

test.for<[string, boolean, TuttiError]>([
  ['an end that its failed disk has caused', true, left(FAILED)],
  ['an end without a cause', false, left()],
  ['an end by a full disk, which it must outlast', false, left(FULL)],
  ['an end by another error of its log', false, left(DAMAGED)],
  ['an end by an I/O error that is not of its log', false, left(new Error('EIO'))],
])('a member that does not leave may reject a call with %s: %s', ([, isExcused, error]) => {
  expect(isRefusalOfLeaver(error, processOf(false, true))).toBe(isExcused)
  expect(isDiskFailure(error)).toBe(isExcused)
})

test('a failed disk does not turn another error into a refusal', () => {
  const error = new TuttiError('ERR_TUTTI_EXCLUDED', 'The member was excluded.', { cause: FAILED })
  expect(isRefusalOfLeaver(error, processOf(false, true))).toBe(false)
})

test('an older release may omit the cause, but only while its disk fails', () => {
  expect(isRefusalOfLeaver(left(), processOf(true, true))).toBe(true)
  expect(isRefusalOfLeaver(left(), processOf(true, false))).toBe(false)
  expect(isRefusalOfLeaver(left(FULL), processOf(true, true))).toBe(false)
})
