import { recoveryWorkload, runWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'
import { byTier } from '../../tier.js'

const SEED_MS_MAX = 20_000
/** `npm run soak -- seeds:recovery` runs more. */
const SEEDS = byTier(2, 15)

test(`no confirmed message is lost (${SEEDS} seeds)`, { timeout: SEEDS * SEED_MS_MAX }, async () => {
  const { failed } = await runWorkload(recoveryWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
})
