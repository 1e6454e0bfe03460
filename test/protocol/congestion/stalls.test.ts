// @module-tag slow

import { describe, expect, test } from 'vitest'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { type SimulatedLinkOptions, simulateLinks } from '../../../bench/links/simulated.js'
import { EVERY_CASE, SOAK } from '../../tier.js'

async function goodputOf(
  name: string,
  changes: Partial<LinkScenario> = {},
  options: SimulatedLinkOptions = {},
): Promise<number> {
  const figures = await simulateLinks({ ...LINK_SCENARIOS.find(each => each.name === name)!, ...changes }, options)
  expect(figures).toMatchObject({ exclusions: 0, leaderLosses: 0 })
  return figures.goodput
}

describe('while processes wait for a processor', () => {
  test('a sender still learns that loss is random', async () => {
    expect(await goodputOf('loss1-stalls/8M')).toBeGreaterThan(0.7)
  })

  const LOSSY = { loss: 0.05, stallMsMax: 12, stallShare: 0.5 }
  const STARVED = { stallMsMax: 16, stallShare: 0.95, measureMs: 2_000 }

  test('hosts that know how long datagrams have waited keep a lossy link busy', async () => {
    const changes = { ...LOSSY, stallMsMax: 16, stallShare: 0.9, warmUpMs: 1_000, measureMs: 500 }
    expect(await goodputOf('four/8M', changes, { path: 'trains' })).toBeGreaterThan(0.7)
  })

  test('a sender does not take overflows for random loss', async () => {
    const changes = { members: 3, mbit: 1_000, slowdown: 50, stallMsMax: 45, stallShare: 0.7, measureMs: 8_000 }
    const scenario = { ...LINK_SCENARIOS.find(({ name }) => name === 'slow/8M')!, ...changes }
    // One run in eight exceeds the limit, and a few bytes more in any packet change which one.
    const overheads: number[] = []
    for (const seed of [1, 6, 8]) overheads.push((await simulateLinks(scenario, { seed })).wireBytesPerByte)
    expect(overheads.toSorted((a, b) => a - b)[1]).toBeLessThan(1.3)
  })

  const cases = [
    ['followers-four/8M', 'trains', STARVED, 0.6],
    ['direct/8M', 'trains', LOSSY, 0.6],
    ['direct/8M', 'datagrams', LOSSY, 0.45],
    ['four/8M', 'trains', STARVED, 0.8],
    ['four/8M', 'trains', LOSSY, 0.7],
    ['four/8M', 'datagrams', LOSSY, 0.5],
  ] as const

  test.each(SOAK ? cases : cases.slice(EVERY_CASE ? 0 : 2, 3))(
    '%s keeps its rate on the path %s',
    async (name, path, changes, goodputMin) => {
      // With such stalls, single runs differ by a third.
      let mean = 0
      for (const seed of [1, 2, 3])
        mean += (await goodputOf(name, { measureMs: 2_000, ...changes }, { path, seed })) / 3
      expect(mean).toBeGreaterThan(goodputMin)
    },
  )

  test('senders that run only for moments keep their pace', { tags: 'soak' }, async () => {
    expect(await goodputOf('four/8M', STARVED)).toBeGreaterThan(0.55)
  })

  test('senders with small windows do not take the stalls for a queue', { tags: 'soak' }, async () => {
    expect(await goodputOf('four-q32-stalls/208K')).toBeGreaterThan(0.6)
  })
})
