import { expect, test } from 'vitest'
import { playRestarts } from './campaign.js'

const SEED_MS_MAX = 20_000
/** Number of seeds in each part. */
const SEEDS = Number(process.env.SEEDS ?? (process.env.FULL === '1' ? 1_000 : 2))
const FIRST = Number(process.env.FIRST ?? 1)

/** Plays one of two parts of the seeds. The parts run in parallel. */
export function playSeeds(part: 0 | 1): void {
  const first = FIRST + part * SEEDS
  const seeds = Array.from({ length: SEEDS }, (_, i) => first + i)
  test(`no confirmed message is lost (${seeds.length} seeds)`, { timeout: seeds.length * SEED_MS_MAX }, async () => {
    const faults: string[] = []
    for (const seed of seeds) faults.push(...(await playRestarts(seed)))
    expect(faults).toEqual([])
  })
}
