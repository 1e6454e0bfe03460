import { recoveryWorkload, runWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'
import { byTier, SLOW } from '../../tier.js'

/** `npm run soak -- seeds:recovery` runs more. */
const SEEDS = SLOW ? byTier(2, 15) : 1

test(`no confirmed message is lost (${SEEDS} seeds)`, async () => {
  const { failed } = await runWorkload(recoveryWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
})
