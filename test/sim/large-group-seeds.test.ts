// @module-tag slow

import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { messageWorkload } from '../../campaigns/workloads/messages/campaign.js'
import { LARGE_GROUP_FAULT_KINDS } from '../../campaigns/workloads/messages/faults.js'
import { scheduleOf } from '../../campaigns/workloads/messages/schedule.js'
import { recoveryWorkload } from '../../campaigns/workloads/recovery/run.js'
import { stateWorkload } from '../../campaigns/workloads/state/run.js'
import { EVERY_CASE, SOAK } from '../tier.js'

const votersMax = 3
const MESSAGES = { seconds: 20 }

test.each([
  ['messages', messageWorkload({ votersMax, ...MESSAGES }), SOAK ? 6 : EVERY_CASE ? 3 : 1],
  ['state', stateWorkload({ votersMax }), SOAK ? 15 : EVERY_CASE ? 6 : 1],
  ['recovery', recoveryWorkload({ votersMax }), SOAK ? 15 : EVERY_CASE ? 6 : 1],
])('groups with followers keep every guarantee: %s', async (_, workload, seeds) => {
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

test('a hundred members keep every guarantee', { tags: 'soak' }, async () => {
  const workload = messageWorkload({ members: 100, votersMax: 7, seconds: 20 })
  expect((await runWorkload(workload, 1, 20)).failed).toEqual([])
})
