// @module-tag slow

import { recoveryWorkload, runWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'

/** `npm run soak -- seeds:recovery` runs more. */
const SEEDS = 15

test(`no confirmed message is lost (${SEEDS} seeds)`, async () => {
  const { failed } = await runWorkload(recoveryWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
})
