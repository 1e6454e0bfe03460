// @module-tag slow

import { loadRelease, runWorkload, stateWorkload } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { buildRelease, hasRelease, PREVIOUS_RELEASE, RELEASES, V0_1 } from '../compat/release.js'
import { SOAK } from '../tier.js'

const SEEDS = SOAK ? 64 : 20

test(`shared state keeps its guarantees in ${SEEDS} seeds`, async () => {
  const { failed, figures } = await runWorkload(stateWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
  if (!SOAK) return
  // Only a third of those seeds have logs, which is too few to draw every fault of a disk.
  const logged = await runWorkload(stateWorkload({ logs: true }), 1, 8)
  expect(logged.failed).toEqual([])
  const situations = Object.keys(figures).filter(name => /^(runs|fault|copies|winners|leases)/.test(name))
  expect(situations.filter(name => figures[name] === 0 && !logged.figures[name])).toEqual([])
  const excused = Object.keys(figures).filter(name => name.startsWith('excused: write'))
  expect(excused.reduce((sum, name) => sum + figures[name], 0)).toBeLessThan(figures['confirmed writes'] / 3)
})

test('equal seeds give equal histories', async () => {
  const [first, second] = [await stateWorkload().run(3), await stateWorkload().run(3)]
  expect(second.hash).toBe(first.hash)
  expect(second.lines()).toEqual(first.lines())
})

describe.runIf(RELEASES.every(hasRelease))('with earlier releases', () => {
  test.each(RELEASES)('a rolling upgrade from %s keeps the guarantees', async commit => {
    const seeds = (commit === PREVIOUS_RELEASE ? 4 : 1) * (SOAK ? 40 : 1)
    const release = await loadRelease(buildRelease(commit))
    const { failed, figures } = await runWorkload(stateWorkload({ release }), 1, seeds)
    expect(failed).toEqual([])
    expect(figures['processes of the older release']).toBeGreaterThanOrEqual(seeds)
  })

  test('the checkers find the lost writes and second winners of 0.1', { tags: 'soak' }, async () => {
    const release = await loadRelease(buildRelease(V0_1))
    const workload = stateWorkload({ release, upgrade: false })
    const silent = new Set(['no-lost-write', 'one-winner'])
    for (let seed = 1; seed <= 60 && silent.size > 0; seed++)
      for (const { checker } of (await workload.run(seed)).violations) silent.delete(checker)
    expect([...silent]).toEqual([])
  })
})
