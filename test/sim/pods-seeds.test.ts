// @module-tag slow

import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { podsWorkload } from '../../campaigns/workloads/pods/run.js'
import { stateWorkload } from '../../campaigns/workloads/state/run.js'
import { SOAK } from '../tier.js'

test.each([true, false])('an orchestrator replaces pods; logs: %s', async logs => {
  const { failed, figures } = await runWorkload(podsWorkload({ logs, peers: true }), 1, SOAK ? 50 : 1)
  expect(failed).toEqual([])
  expect(figures['confirmed writes']).toBeGreaterThan(50)
})

test('another workload holds with peers', async () => {
  expect((await runWorkload(stateWorkload({ peers: true, congested: false }), 1, SOAK ? 20 : 1)).failed).toEqual([])
})
