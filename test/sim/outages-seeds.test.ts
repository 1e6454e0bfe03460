// @module-tag slow

import { loadRelease, outagesWorkload, runWorkload } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../src/sim/random.js'
import { planOf } from '../../src/sim/workloads/outages/plan.js'
import { buildRelease, hasRelease, V0_2 } from '../compat/release.js'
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

// These search for a seed, which can take minutes.
describe.runIf(hasRelease(V0_2))('with members of 0.2', { tags: 'soak' }, () => {
  test('groups recover during an upgrade, and when an older joiner switches seats off', async () => {
    const release = await loadRelease(buildRelease(V0_2))
    const workload = outagesWorkload({ release, logs: true })
    let switches = 0
    for (let seed = 10; seed <= 30 && switches === 0; seed++) {
      const { violations, figures } = await workload.run(seed)
      expect(violations).toEqual([])
      switches += figures['runs that switch seats off']
    }
    expect(switches).toBe(1)
  })

  test('the checker finds that this release alone does not recover', async () => {
    const release = await loadRelease(buildRelease(V0_2))
    const workload = outagesWorkload({ release, upgrade: false, logs: false })
    const broken = new Set<string>()
    for (let seed = 6; seed <= 40 && !broken.has('recovery'); seed++)
      for (const { checker } of (await workload.run(seed)).violations) broken.add(checker)
    expect(broken).toContain('recovery')
  })
})
