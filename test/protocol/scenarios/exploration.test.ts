// @module-tag slow

import { expect, test } from 'vitest'
import { EVERY_CASE, SOAK } from '../../tier.js'
import { play } from './play.js'
import { plotOf, shrink } from './plot.js'

const SEEDS = SOAK ? 2_000 : EVERY_CASE ? 150 : 30
const SHARDS = SOAK ? 20 : 3

/** For each fault the seed, and the smallest plot that leads to one. */
function explore(first: number, count: number): string[] {
  const reports: string[] = []
  for (let seed = first; seed < first + count; seed++) {
    const plot = plotOf(seed)
    const faults = play(plot)
    if (faults.length === 0) continue
    const least = shrink(plot, each => play(each).length > 0)
    reports.push([`seed ${seed}`, ...faults.slice(0, 3), JSON.stringify(least)].join('\n'))
  }
  return reports
}

for (let shard = 0; shard < SHARDS; shard++) {
  const count = SEEDS / SHARDS
  const first = 1 + shard * count
  test(`plots ${first} to ${first + count - 1}: every promise is kept, and the living become one group`, () => {
    expect(explore(first, count)).toEqual([])
  })
}
