import { expect, test } from 'vitest'
import { TuttiError } from '../../../src/base/errors.js'
import { isDiskFailure, isRefusalOfLeaver } from '../../../src/sim/cluster/faults.js'
import type { HostProcess } from '../../../src/sim/cluster/process.js'
import { isExcused } from '../../../src/sim/workloads/byzantine/host.js'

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

test.for([
  ['an older', 'ERR_TUTTI_STATE', 'ENOSPC', true],
  ['a current', 'ERR_TUTTI_STATE', 'ENOSPC', false],
  ['an older', 'ERR_TUTTI_STATE', 'EACCES', false],
  ['an older', 'ERR_TUTTI_LEFT', 'ENOSPC', false],
] as const)('%s Byzantine member may report %s because of %s: %s', ([age, code, cause, expected]) => {
  const error = new TuttiError(code, 'A checkpoint failed.', { cause: Object.assign(new Error(), { code: cause }) })
  for (const each of [error, new TuttiError(code, error.message, { cause: error })])
    expect(isExcused(each, { isOld: age === 'an older', isRemoved: false })).toBe(expected)
})
