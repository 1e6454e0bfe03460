import {
  LARGE_GROUP_FAULT_KINDS,
  messageWorkload,
  recoveryWorkload,
  runWorkload,
  scheduleOf,
  stateWorkload,
} from 'tutti/sim'
import { expect, test } from 'vitest'
import { byTier, casesByTier, SLOW, SOAK } from '../tier.js'

const votersMax = 3
const MESSAGES = byTier({ members: 6, seconds: 10, messages: 20 }, { seconds: 20 })

test.runIf(SLOW).each(
  casesByTier(
    [
      ['messages', messageWorkload({ votersMax, ...MESSAGES }), byTier(1, 3, 6)],
      ['state', stateWorkload({ votersMax }), byTier(1, 6, 15)],
      ['recovery', recoveryWorkload({ votersMax }), byTier(1, 6, 15)],
    ],
    [0, 2],
  ),
)('groups with followers keep every guarantee: %s', async (_, workload, seeds) => {
  expect((await runWorkload(workload, 1, seeds)).failed).toEqual([])
})

test('only schedules with votersMax draw the faults of large groups', () => {
  const drawn = (options: { votersMax?: number }) => {
    const kinds = Array.from({ length: 30 }, (_, seed) =>
      scheduleOf(seed, options).faults.map(({ kind }) => kind),
    ).flat()
    return LARGE_GROUP_FAULT_KINDS.filter(kind => kinds.includes(kind))
  }
  expect(drawn({ votersMax })).toEqual(LARGE_GROUP_FAULT_KINDS)
  expect(drawn({})).toEqual([])
})

test.runIf(SOAK)('a hundred members keep every guarantee', async () => {
  const workload = messageWorkload({ members: 100, votersMax: 7, seconds: 20 })
  expect((await runWorkload(workload, 1, 20)).failed).toEqual([])
})
