import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { WorkloadHistory } from '../../campaigns/cluster/history.js'
import { runWorkload } from '../../campaigns/workload.js'
import { LINEAGE_CHECKERS } from '../../campaigns/workloads/lineages/checkers.js'
import { lineagesWorkload } from '../../campaigns/workloads/lineages/run.js'
import { byTier } from '../tier.js'

const confirmed = { type: 'confirmed', store: 'map', write: 1 }
const dropped = (...writes) => ({ type: 'dropped', writes })
const final = (process, ...writes) => ({ type: 'final', process, writes })
const lease = (type, process, token) => ({ type, process, token: BigInt(token) })

test.each([
  ['', 'a write that everybody has', [confirmed, final('a#1', 1), final('b#1', 1)]],
  ['', 'a write that has ended with its last holder', [confirmed, final('a#2'), final('b#2')]],
  ['', 'a write that was given up, and confirmed when it was repeated', [dropped(1), confirmed, final('a#1', 1)]],
  ['no-loss', 'a holder that gives a write up', [confirmed, dropped(1), final('a#1'), final('b#1')]],
  ['no-loss', 'a process that lacks what another one has', [confirmed, final('a#1', 1), final('b#1')]],
  ['', 'two leases in turn', [lease('grant', 'a#1', 1), lease('release', 'a#1', 1), lease('grant', 'b#1', 2)]],
  ['one-holder', 'two leases at once', [lease('grant', 'a#1', 1), lease('grant', 'b#1', 2)]],
  ['rising-tokens', 'a lower token', [lease('grant', 'a#1', 2), lease('release', 'a#1', 2), lease('grant', 'b#1', 1)]],
  ['no-errors', 'an error', [{ type: 'error', message: 'failed' }]],
])('%s: %s', (checker, _, observations) => {
  const history = new WorkloadHistory(observations.map((each, i) => ({ atMs: i + 1, process: 'a#1', ...each })))
  const { violations } = judge(LINEAGE_CHECKERS, history)
  expect(violations.map(each => each.checker).join()).toBe(checker)
})

test.each([3, 5])('%i servers without logs lose nothing, and always continue', { tags: 'slow' }, async servers => {
  const { failed, figures } = await runWorkload(lineagesWorkload({ servers }), 1, byTier(1, 3, 200))
  expect(failed).toEqual([])
  expect(figures['confirmed writes']).toBeGreaterThan(0)
})

test('the workload refuses logs', () => {
  expect(() => lineagesWorkload({ logs: true })).toThrow('neither logs nor followers')
})
