// @module-tag slow

import { expect, test } from 'vitest'
import { runWorkload } from '../../../campaigns/workload.js'
import { recoveryWorkload } from '../../../campaigns/workloads/recovery/run.js'
import { EVERY_CASE } from '../../tier.js'

/** `npm run soak -- seeds:recovery` runs more. */
const SEEDS = EVERY_CASE ? 15 : 2

test(`no confirmed message is lost (${SEEDS} seeds)`, async () => {
  const { failed } = await runWorkload(recoveryWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
})
