import {
  backpressureWorkload,
  byzantineWorkload,
  type ClusterOptions,
  callsWorkload,
  entriesWorkload,
  loadRelease,
  messageWorkload,
  outagesWorkload,
  recoveryWorkload,
  replayOf,
  requestsWorkload,
  runWorkload,
  stateWorkload,
  streamsWorkload,
  topicsWorkload,
  transactionsWorkload,
} from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { buildRelease, hasRelease, V0_1, V0_2 } from '../compat/release.js'
import { FULL } from '../tier.js'

const timeout = 600_000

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

test.each(WORKLOADS)(
  '%s: servers with logs, a secret and followers',
  { tags: 'slow', timeout },
  async (_, workloadOf) => {
    const workload = workloadOf({ logs: true, sealed: true, servers: 3, votersMax: 3 })
    expect((await runWorkload(workload, 1, 1)).failed).toEqual([])
  },
)

test.each([...WORKLOADS, ['entries', entriesWorkload]])(
  "%s: confirm: 'majority'",
  { tags: 'slow', timeout },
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

describe.runIf(hasRelease(V0_1) && hasRelease(V0_2))('with members of an older release', { tags: 'slow' }, () => {
  test.each(WORKLOADS)('%s', { timeout }, async (_, workloadOf) => {
    const { failed } = await runWorkload(workloadOf({ release: await loadRelease(buildRelease(V0_2)) }), 1, 1)
    expect(failed).toEqual([])
  })

  test('a workload that needs what the release lacks is refused', { timeout }, async () => {
    const release = await loadRelease(buildRelease(V0_1))
    expect(() => callsWorkload({ release })).toThrow('the older build has no `group.call`')
    expect(() => transactionsWorkload({ release })).toThrow('the older build has no `transactions`')
    expect(() => byzantineWorkload({ release })).toThrow('the older build has no `byzantine`')
    expect(() => stateWorkload({ release, sealed: true })).toThrow('the older build has no `secret`')
  })
})
