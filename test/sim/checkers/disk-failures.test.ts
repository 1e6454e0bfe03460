import { expect, test } from 'vitest'
import { isDiskFailure, isRefusalOfLeaver } from '../../../campaigns/cluster/faults.js'
import type { HostProcess } from '../../../campaigns/cluster/process.js'
import { isExcused } from '../../../campaigns/workloads/byzantine/host.js'
import { TuttiError } from '../../../src/base/errors.js'

const FAILED = new TuttiError('ERR_TUTTI_LOG', 'EIO: simulated')
const FULL = new TuttiError('ERR_TUTTI_LOG', 'ENOSPC: simulated')
const DAMAGED = new TuttiError('ERR_TUTTI_LOG', 'A record is damaged.')
const left = (cause?: Error) => new TuttiError('ERR_TUTTI_LEFT', 'The member has left.', { cause })
const STAYING = { isLeaving: false } as HostProcess

test.for<[string, boolean, TuttiError]>([
  ['an end that its failed disk has caused', true, left(FAILED)],
  ['an end without a cause', false, left()],
  ['an end by a full disk, which it must outlast', false, left(FULL)],
  ['an end by another error of its log', false, left(DAMAGED)],
  ['an end by an I/O error that is not of its log', false, left(new Error('EIO'))],
])('a member that does not leave may reject a call with %s: %s', ([, isExcused, error]) => {
  expect(isRefusalOfLeaver(error, STAYING)).toBe(isExcused)
  expect(isDiskFailure(error)).toBe(isExcused)
})

test('a failed disk does not turn another error into a refusal', () => {
  const error = new TuttiError('ERR_TUTTI_EXCLUDED', 'The member was excluded.', { cause: FAILED })
  expect(isRefusalOfLeaver(error, STAYING)).toBe(false)
})

test.for<[string, TuttiError, boolean, boolean]>([
  ['its end, once it is removed', left(), true, true],
  ['its end while it is listed', left(), false, false],
  ['a failed disk', left(FAILED), false, true],
  ['a full disk', new TuttiError('ERR_TUTTI_STATE', 'A checkpoint failed.', { cause: FULL }), true, false],
])('an honest Byzantine member reports %s', ([, error, isRemoved, expected]) => {
  expect(isExcused(error, isRemoved)).toBe(expected)
})
