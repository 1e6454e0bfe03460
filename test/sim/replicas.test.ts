import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { WorkloadHistory } from '../../campaigns/cluster/history.js'
import { runWorkload } from '../../campaigns/workload.js'
import { REPLICA_CHECKERS } from '../../campaigns/workloads/replicas/checkers.js'
import { replicasWorkload } from '../../campaigns/workloads/replicas/run.js'
import { byTier, casesByTier } from '../tier.js'

const wrote = (process, write = 1) => ({ type: 'confirmed', process, store: 'map', write })
const final = (process, ...writes) => ({ type: 'final', process, writes })
const lease = (type, process, token) => ({ type, process, token: BigInt(token) })
const calm = (servers, ...replicas) => ({ type: 'calm', replicas, servers })
const dismissed = process => ({ type: 'dismissed', process })
const deadline = { type: 'deadline' }
const grant = lease('grant', 'a#1', 1)

test.each([
  ['', 'a write that everybody has', [wrote('a#1'), final('a#1', 1), final('b#1', 1)]],
  ['no-lost-write', 'a write that one replica lacks', [wrote('a#1'), final('a#1', 1), final('b#1')]],
  ['no-lost-write', 'a write that has ended with its last holder', [wrote('a#1'), final('a#2')]],
  ['', 'two leases in turn', [grant, lease('release', 'a#1', 1), lease('grant', 'b#1', 2)]],
  ['one-holder', 'two leases at once', [grant, lease('grant', 'b#1', 2)]],
  ['', 'a recovery', [calm(2, 'a#1', 'b#1'), wrote('a#1'), wrote('b#1'), grant, deadline]],
  ['no-stuck-group', 'a replica that writes too early', [wrote('a#1'), calm(1, 'a#1'), grant, deadline]],
  ['no-stuck-group', 'a replica that writes too late', [calm(1, 'a#1'), grant, deadline, wrote('a#1')]],
  ['no-stuck-group', 'a lock that nobody gets', [calm(1, 'a#1'), wrote('a#1'), deadline]],
  ['no-stuck-group', 'a further replica that stays idle', [calm(1, 'a#1', 'b#1'), wrote('a#1'), grant, deadline]],
  ['', 'a further replica that is removed', [calm(1, 'a#1', 'b#1'), wrote('a#1'), grant, dismissed('b#1'), deadline]],
  [
    'no-stuck-group',
    'a removed replica that the group needs',
    [calm(2, 'a#1', 'b#1'), wrote('a#1'), grant, dismissed('b#1'), deadline],
  ],
  ['no-errors', 'an error', [{ type: 'error', message: 'failed' }]],
])('%s: %s', (checker, _, observations) => {
  const history = new WorkloadHistory(observations.map((each, i) => ({ atMs: i + 1, process: 'sim', ...each })))
  const { violations } = judge(REPLICA_CHECKERS, history)
  expect(violations.map(each => each.checker).join()).toBe(checker)
})

test.each(casesByTier([false, true], [0]))('replicas lose nothing, and always continue; logs: %s', async logs => {
  const { failed, figures } = await runWorkload(replicasWorkload({ logs }), 1, byTier(1, 2, 100))
  expect(failed).toEqual([])
  expect(figures['confirmed writes']).toBeGreaterThan(0)
  expect(figures.leases).toBeGreaterThan(0)
})

test('the workload refuses followers, and two servers', () => {
  expect(() => replicasWorkload({ votersMax: 3 })).toThrow('has no followers')
  expect(() => replicasWorkload({ servers: 2 })).toThrow('at least 3 servers')
})
