import { recoveryWorkload, runWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'

const SEED_MS_MAX = 20_000
/** Number of seeds in each part. */
const SEEDS = Number(process.env.SEEDS ?? (process.env.FULL === '1' ? 1_000 : 2))
const FIRST = Number(process.env.FIRST ?? 1)

/** Plays one of two parts of the seeds. The parts run in parallel. */
export function playSeeds(part: 0 | 1): void {
  const first = FIRST + part * SEEDS
  test(`no confirmed message is lost (${SEEDS} seeds)`, { timeout: SEEDS * SEED_MS_MAX }, async () => {
    const { failed } = await runWorkload(recoveryWorkload(), first, SEEDS)
    expect(failed).toEqual([])
  })
}
