import { expect, test } from 'vitest'
import type { ClusterOptions } from '../../campaigns/cluster/options.js'
import { runWorkload } from '../../campaigns/workload.js'
import { backpressureWorkload } from '../../campaigns/workloads/backpressure/run.js'
import { byzantineWorkload } from '../../campaigns/workloads/byzantine/run.js'
import { callsWorkload } from '../../campaigns/workloads/calls/run.js'
import { entriesWorkload } from '../../campaigns/workloads/entries/run.js'
import { messageWorkload, replayOf } from '../../campaigns/workloads/messages/campaign.js'
import { outagesWorkload } from '../../campaigns/workloads/outages/run.js'
import { recoveryWorkload } from '../../campaigns/workloads/recovery/run.js'
import { requestsWorkload } from '../../campaigns/workloads/requests/run.js'
import { stateWorkload } from '../../campaigns/workloads/state/run.js'
import { streamsWorkload } from '../../campaigns/workloads/streams/run.js'
import { topicsWorkload } from '../../campaigns/workloads/topics/run.js'
import { transactionsWorkload } from '../../campaigns/workloads/transactions/run.js'
import { FULL } from '../tier.js'

const WORKLOADS = Object.entries({
  calls: callsWorkload,
  transactions: transactionsWorkload,
  ...(FULL && {
    messages: (options: ClusterOptions) => messageWorkload({ ...options, members: 4, seconds: 10, messages: 20 }),
    recovery: recoveryWorkload,
    streams: streamsWorkload,
    topics: topicsWorkload,
    requests: requestsWorkload,
  }),
})

test.each(WORKLOADS)('%s: servers with logs, a secret and followers', { tags: 'slow' }, async (_, workloadOf) => {
  const workload = workloadOf({ logs: true, sealed: true, servers: 3, votersMax: 3 })
  expect((await runWorkload(workload, 1, 1)).failed).toEqual([])
})

test.each([...WORKLOADS, ['entries', entriesWorkload]])(
  "%s: confirm: 'majority'",
  { tags: 'slow' },
  async (_, workloadOf) => {
    const workload = workloadOf({ logs: true, servers: 3, confirm: 'majority' })
    expect((await runWorkload(workload, 1, 1)).failed).toEqual([])
  },
)

test("confirm: 'majority' is refused where it could not take effect", () => {
  expect(() => stateWorkload({ confirm: 'majority', servers: 3 })).toThrow('needs logs and servers')
  expect(() => stateWorkload({ confirm: 'majority', logs: true })).toThrow('needs logs and servers')
  expect(() => stateWorkload({ confirm: 'most' as 'all' })).toThrow("must be 'all' or 'majority', not most")
  expect(() => byzantineWorkload({ confirm: 'majority' })).toThrow('a Byzantine group has no confirm')
})

test('the workloads also run the checkers of messages', () => {
  for (const workloadOf of [
    callsWorkload,
    transactionsWorkload,
    stateWorkload,
    topicsWorkload,
    requestsWorkload,
    outagesWorkload,
    backpressureWorkload,
  ])
    expect(workloadOf().guarantees).toEqual(expect.arrayContaining([...messageWorkload().guarantees]))
})

test('the command that repeats a run has the flags', () => {
  expect(replayOf(7, { servers: 3, logs: true })).toBe('tutti sim --seed 7 --servers 3 --logs')
  expect(replayOf(7, { confirm: 'majority' })).toBe('tutti sim --seed 7 --confirm majority')
  expect(replayOf(7, { logs: false })).toBe('tutti sim --seed 7 --no-logs')
})
