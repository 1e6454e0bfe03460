// @module-tag slow

import { expect, test } from 'vitest'
import { median } from '../../../bench/harness/figures.js'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS, STEADY_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { EVERY_CASE, SOAK } from '../../tier.js'

interface Target {
  readonly goodput: number
  readonly wireBytesPerByte?: number
  readonly p99Ms?: number
  readonly tcpShare?: number
}

const FULL_LINK = { goodput: 0.88, wireBytesPerByte: 1.25, p99Ms: 25 }
/** The first match counts. Every other scenario with a short round trip must reach half of its bottleneck. */
const TARGETS: [names: RegExp, Target][] = [
  [/^(one|four|total|slow|peers)(-q\d+|-4000B|-1G|-send-queue|-slow)?\//, FULL_LINK],
  [/^(sealed(-four)?|followers(-four|-slow)?|direct(-four)?|rtt2)\//, FULL_LINK],
  [/^loss(0.1|1)\//, { goodput: 0.88 }],
  [/^loss5\//, { goodput: 0.78 }],
  [/^ten\//, { goodput: 0.9 }],
  [/^ten-loss1\//, { goodput: 0.85 }],
  [/^byzantine-(slow|10M)\//, { goodput: 0.8 }],
  [/^tcp/, { goodput: 0.25, tcpShare: 0.25 }],
  [/rtt20/, { goodput: 0.25 }],
]

const IN_CI = /^((total|slow|peers|loss1|tcp|sealed|direct|one-stalls)\/8M|(loss5|ten)\/208K)$/
const isChosen = ({ name }: LinkScenario) => SOAK || IN_CI.test(name)

test.each(STEADY_SCENARIOS.filter(isChosen))('$name fills its link, and stays together', async scenario => {
  const target = TARGETS.find(([names]) => names.test(scenario.name))?.[1] ?? { goodput: 0.5 }
  const { goodput, wireBytesPerByte = Infinity, p99Ms = Infinity, tcpShare = 0 } = target
  const figures = await simulateLinks(scenario)
  expect(figures).toMatchObject({ exclusions: 0, leaderLosses: 0 })
  expect(figures.goodput).toBeGreaterThanOrEqual(goodput)
  expect(figures.wireBytesPerByte).toBeLessThanOrEqual(wireBytesPerByte)
  expect(figures.tcpShare ?? 0).toBeGreaterThanOrEqual(tcpShare)
  expect(Math.max(figures.senderP99Ms ?? 0, figures.otherP99Ms ?? 0)).toBeLessThanOrEqual(p99Ms)
})

const CROWDS = [
  ['eleven-loss5', 'sealed', 0.7, 0.7, 1],
  ['thirty-loss1', 'open', 0.86, 0.5, 1],
  ['thirty-loss5', 'open', 0.7, 1, 1],
  // Its seeds range from 79 to 85 %.
  ['hundred-loss1', 'open', 0.8, 1.5, 3],
] as const

test.each(CROWDS.slice(0, SOAK ? 4 : EVERY_CASE ? 2 : 1))(
  '%s, %s, repairs by parity, with little feedback',
  async (name, mode, least, controlMax, seeds) => {
    const scenario = { ...LINK_SCENARIOS.find(each => each.name === `${name}/8M`)!, mode }
    const goodputs = []
    for (let seed = 1; seed <= seeds; seed++) {
      const { goodput, packets } = await simulateLinks(scenario, { seed })
      goodputs.push(goodput)
      expect(packets!.controlPerData).toBeLessThanOrEqual(controlMax)
      expect(packets!.kinds.parity.packets).toBeGreaterThan(100)
    }
    expect(median(goodputs)).toBeGreaterThanOrEqual(least)
  },
)

const SHARED = [
  ['three', 0.8, 0.85, 3],
  ['four-q32-stalls', 0.75, 0.5, 3],
  // Its seeds range from 60 to 74 %, around 70.
  ['eleven-loss5-pauses', 0.68, 1, 9],
  ['eleven-loss5-cores', 0.74, 1, 3],
] as const

test.each(EVERY_CASE ? SHARED : SHARED.slice(0, 1))(
  '%s reaches %d of the link, and each sender %d of an equal share',
  async (name, goodputMin, shareMin, seeds) => {
    const scenario = LINK_SCENARIOS.find(each => each.name === `${name}/8M`)!
    const runs = []
    for (let seed = 1; seed <= seeds; seed++) runs.push(await simulateLinks(scenario, { seed }))
    expect(median(runs.map(({ goodput }) => goodput))).toBeGreaterThanOrEqual(goodputMin)
    expect(median(runs.map(({ smallestShare = 1 }) => smallestShare))).toBeGreaterThanOrEqual(shareMin)
  },
)

test('random loss on a path with jitter does not hold the window at its minimum', { tags: 'soak' }, async () => {
  const scenario = { ...LINK_SCENARIOS.find(each => each.name === 'jitter5/8M')!, loss: 0.05 }
  const goodputs = []
  for (let seed = 1; seed <= 19; seed++) goodputs.push((await simulateLinks(scenario, { seed })).goodput)
  // The median of 40 seeds is 0.4, and a fifth are below 0.25. A window at its minimum gives less than 0.1.
  expect(median(goodputs)).toBeGreaterThan(0.25)
})
