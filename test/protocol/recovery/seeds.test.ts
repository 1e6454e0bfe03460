import { recoveryWorkload, runWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'
import { byTier } from '../../tier.js'

/** `npm run soak -- seeds:recovery` runs more. */
const SEEDS = byTier(1, 15)

test(`no confirmed message is lost (${SEEDS} seeds)`, async () => {
  const { failed } = await runWorkload(recoveryWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
})
