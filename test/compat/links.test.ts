import { LINK_SCENARIOS, simulateLinks } from 'tutti/bench'
import { expect, test } from 'vitest'
import { FULL } from '../tier.js'
import { hasRelease, importRelease, V0_2 } from './release.js'

/** The goodput of a group of 0.2 alone. */
const RELEASED = { 'one/208K': 0.69, 'four/208K': 0.68, 'loss1/208K': 0.65 }

test.runIf(FULL && hasRelease(V0_2)).each(Object.entries(RELEASED))(
  'with an older member, %s works as well as it did in that release',
  async (name, goodput) => {
    const release = await importRelease<typeof import('tutti')>('tutti', V0_2)
    const figures = await simulateLinks(LINK_SCENARIOS.find(each => each.name === name)!, { release })
    expect(figures.goodput).toBeGreaterThan(goodput - 0.02)
    expect(figures.exclusions).toBe(0)
  },
)
