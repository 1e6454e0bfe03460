import { describe, expect, test } from 'vitest'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { COMPARED, type Figure, isWorse, measure, readRecords, type Score } from '../../compat/link-records.js'
import { LIMITS, objectionsTo, TRADES } from '../../compat/link-trades.js'
import { byTier, EVERY_CASE } from '../../tier.js'

/** The worst figures that are accepted, whatever the releases reach. Every match counts. */
const TARGETS: [names: RegExp, Score][] = [
  [/./, { excluded: 0 }],
  [/^(feed|frames|bursts|requests)\//, { max: 5 }],
  // A view change may delay up to one message in a hundred.
  [/-(pause|death|doze)/, { p99: 5 }],
  [/-pause/, { max: 30 }],
  [/^feed-slow\//, { wire: 1.25 }],
  [/^jitter/, { goodput: 80 }],
  [/^loss5-bursts/, { goodput: 65 }],
  [/^policer/, { goodput: 50, wire: 1.5 }],
  [/^far/, { goodput: 85 }],
  [/^thirty-idle/, { idle: 0.3 }],
  [/^twenty-lone/, { packets: 22 }],
  [/^twenty-safe\//, { packets: 25, p99: 1 }],
  [/^twenty-safe-1000/, { packets: 10, p99: 6 }],
  [/^two-groups\//, { goodput: 30 }],
]

const CHOSEN = byTier(/^frames-(pause|doze-pair)\//, /./)
/** These need many seeds, or are variants of a scenario that CI runs. */
const COSTLY =
  /^(loss5-bursts|jitter5|two-groups)|^policer-|^(frames|requests|bursts)-(loss|policer)|^far-(joins|rerouted)/

function missedTargets(name: string, score: Score): string[] {
  return TARGETS.filter(([names]) => names.test(name))
    .flatMap(([, target]) => Object.entries(target) as [Figure, number][])
    .filter(([figure, worst]) => score[figure] === undefined || isWorse(figure, score[figure], worst))
    .map(([figure, worst]) => `${figure} is ${score[figure]}, and the target is ${worst}`)
}

test.each(COMPARED.filter(({ name }) => CHOSEN.test(name) && (EVERY_CASE || !COSTLY.test(name))))(
  '$name meets its targets, and keeps up with the best release',
  { tags: 'slow' },
  async scenario => {
    const { name } = scenario
    const score = await measure(scenario)
    const trades = TRADES.filter(trade => trade.scenario === name)
    expect([...missedTargets(name, score), ...objectionsTo(score, readRecords()[name].best, trades)]).toEqual([])
  },
)

test.each([2, 3, 4])('a new feed does not wait for a dozing member, with seed %i', { tags: 'slow' }, async seed => {
  const { feed } = await simulateLinks(COMPARED.find(({ name }) => name === 'feed-doze/8M')!, { seed })
  expect(feed!.p99Ms).toBeLessThan(5)
})

test.each([
  ['offers-far/208K', 20],
  ['replies-far/208K', 40],
])('%s is not paced, so the distant member adds only its %i ms', { tags: 'slow' }, async (name, ms) => {
  const { feed } = await simulateLinks(LINK_SCENARIOS.find(each => each.name === name)!)
  expect(feed!.maxMs).toBeLessThan(2)
  expect(feed!.stragglerP99Ms).toBeLessThan(ms + 2)
})

test('every target has a scenario, and every trade has a scenario, a figure and a bound', () => {
  const names = COMPARED.map(({ name }) => name)
  expect(TARGETS.filter(([pattern]) => !names.some(name => pattern.test(name)))).toEqual([])
  for (const { scenario, figure, worst } of TRADES) {
    expect(names).toContain(scenario)
    expect(Object.keys(LIMITS)).toContain(figure)
    expect(worst, scenario).toBeGreaterThan(0)
  }
})

describe('the comparison with the releases', () => {
  const best = { goodput: 90, p99: 2 }
  const TRADE = [{ scenario: 'one/8M', figure: 'p99', worst: 1_000, reason: 'It spares the port.' }]

  test.each([
    [{ goodput: 73, p99: 8 }, [], []],
    [{ goodput: 71, p99: 9 }, [], [/goodput is 71.* has 90: fix it/, /p99 is 9.* has 2: fix it/]],
    [{ goodput: 90, p99: 1_000 }, TRADE, []],
    [{ goodput: 71, p99: 1_001 }, TRADE, [/goodput.*fix it/, /accepts only 1000/]],
    [{ goodput: 90, p99: 8 }, TRADE, [/remove the trade/]],
  ])('judges %j with the trade %j', (score, trades, objections) => {
    expect(objectionsTo(score, best, trades)).toEqual(objections.map(pattern => expect.stringMatching(pattern)))
  })
})
