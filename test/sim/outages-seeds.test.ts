// @module-tag slow

import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { planOf } from '../../campaigns/workloads/outages/plan.js'
import { outagesWorkload } from '../../campaigns/workloads/outages/run.js'
import { SeededRandom } from '../../src/sim/random.js'
import { SOAK } from '../tier.js'

const SEEDS = SOAK ? 20 : 1

test.each([true, false])('groups recover; logs: %s', async logs => {
  const { failed, figures } = await runWorkload(outagesWorkload({ logs, servers: 3, congested: false }), 2, SEEDS)
  expect(failed).toEqual([])
  expect(figures['the group must continue']).toBeGreaterThanOrEqual(2 * SEEDS)
})

test('served groups recover', async () => {
  const options = { logs: true, servers: 3, confirm: 'majority', congested: false } as const
  const isServed = (seed: number) => planOf(new SeededRandom(seed).fork().fork(), options).isServed
  const seeds = Array.from({ length: 40 * SEEDS }, (_, i) => i + 1).filter(isServed)
  expect(seeds.length).toBeGreaterThanOrEqual(SEEDS)
  for (const seed of seeds.slice(0, SEEDS)) {
    const { violations, figures } = await outagesWorkload(options).run(seed)
    expect([violations, figures['runs with only witnesses as servers']]).toEqual([[], 1])
  }
})
