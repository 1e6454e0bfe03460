import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { DISK_FAILURE } from '../../campaigns/cluster/faults.js'
import { WorkloadHistory } from '../../campaigns/cluster/history.js'
import { runWorkload } from '../../campaigns/workload.js'
import { MACHINE_CHECKERS } from '../../campaigns/workloads/machines/checkers.js'
import { machinesWorkload } from '../../campaigns/workloads/machines/run.js'

const call = { kind: 'id', id: 'x', era: 0 }
const returned = (result, more = {}) => ({ type: 'return', ...call, result, ...more })
const rejected = (code, more = {}) => ({
  type: 'reject',
  ...call,
  code: `ERR_TUTTI_${code}`,
  isLeaving: false,
  ...more,
})
const called = { type: 'call', ...call }
const discarded = hasLog => ({ type: 'discarded', hasLog })
const calm = (ids, era = 0) => ({ type: 'calm', ids: [...ids], era })

test.each([
  ['', 'a repetition with the first result', [returned(1), returned(1), calm('wx')]],
  ['', 'a loss with all copies', [returned(0, { era: 1 }), rejected('FATE_UNKNOWN', { era: 1 }), calm('', 1)]],
  ['at-most-once', 'a second application, even after such a loss', [calm('xwx', 1)]],
  ['at-most-once', 'a change that was reported as lost', [rejected('EXCLUDED', { kind: 'reply' }), calm('x')]],
  ['exactly-once', 'a lost change', [returned(0), calm('w')]],
  ['same-result', 'another result for a repetition', [returned(0), returned(1), calm('x')]],
  ['same-result', 'a missing result', [returned(undefined, { kind: 'reply' }), calm('x')]],
  ['no-errors', 'an id that was not repeated', [rejected('EXCLUDED')]],
  ['no-errors', 'an unknown fate although results are kept', [rejected('FATE_UNKNOWN')]],
  ['no-errors', 'an unknown fate before a crash', [rejected('FATE_UNKNOWN'), { type: 'stop', how: 'killed' }]],
  ['', 'an unknown fate when the disk fails', [rejected('FATE_UNKNOWN'), { type: 'stop', how: DISK_FAILURE }]],
  ['no-errors', 'one long before that', [rejected('FATE_UNKNOWN'), { type: 'stop', how: DISK_FAILURE, atMs: 2_000 }]],
  ['', 'an unknown fate after a merge has discarded the copy', [called, discarded(false), rejected('FATE_UNKNOWN')]],
  ['no-errors', 'the same with logs', [called, discarded(true), rejected('FATE_UNKNOWN')]],
  ['no-errors', 'the same for a later call', [discarded(false), called, rejected('FATE_UNKNOWN')]],
])('%s: %s', (checker, _, observations) => {
  const history = new WorkloadHistory(observations.map((each, i) => ({ atMs: i + 1, process: 'a#1', ...each })))
  const run = { history, lossyEras: new Set([1]), forgets: false }
  expect(
    judge(MACHINE_CHECKERS, run)
      .violations.map(each => each.checker)
      .join(),
  ).toBe(checker)
})

test('changes with an id are applied once under faults', { tags: 'slow' }, async () => {
  const { failed, figures } = await runWorkload(machinesWorkload(), 1, 4)
  expect(failed).toEqual([])
  expect(figures['confirmed calls with an id']).toBeGreaterThan(0)
})
