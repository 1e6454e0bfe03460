// @module-tag slow

import { loadRelease, podsWorkload, runWorkload, stateWorkload } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { buildRelease, hasRelease, V0_9 } from '../compat/release.js'
import { SOAK } from '../tier.js'

const timeout = SOAK ? 600_000 : 120_000

test.each([true, false])('an orchestrator replaces pods; logs: %s', { timeout }, async logs => {
  const { failed, figures } = await runWorkload(podsWorkload({ logs, peers: true }), 1, SOAK ? 50 : 2)
  expect(failed).toEqual([])
  expect(figures['confirmed writes']).toBeGreaterThan(50)
})

test('another workload holds with peers', { timeout }, async () => {
  expect((await runWorkload(stateWorkload({ peers: true, congested: false }), 1, SOAK ? 20 : 1)).failed).toEqual([])
})

describe.runIf(hasRelease(V0_9))('members of 0.9', () => {
  test('found second groups when they are alone', { timeout }, async () => {
    const release = await loadRelease(buildRelease(V0_9))
    const workload = podsWorkload({ release, upgrade: false, logs: false, peers: true })
    const broken = new Set<string>()
    for (let seed = 1; seed <= 40 && !broken.has('no-second-group'); seed++)
      for (const { checker } of (await workload.run(seed)).violations) broken.add(checker)
    expect(broken).toContain('no-second-group')
  })

  test('are replaced by newer ones', { tags: 'soak', timeout }, async () => {
    const release = await loadRelease(buildRelease(V0_9))
    const { failed, figures } = await runWorkload(podsWorkload({ release }), 1, 20)
    expect(failed).toEqual([])
    expect(figures['processes of the older release']).toBeGreaterThan(0)
  })
})
