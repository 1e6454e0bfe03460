import { describe, expect, test } from 'vitest'
import type { LiveMember } from './restart-live.js'
import { BROKEN, type Broken, play, World } from './restart-model.js'

const SEEDS = Array.from({ length: 600 }, (_, seed) => seed)

/** By broken rule: a seed whose schedule exposes it. */
const EXPOSED: Partial<Record<Broken, number>> = {
  'votes-unsynced': 6185,
  'next-ignored': 11,
  'any-founder': 128,
  'founds-late': 54,
  'votes-on': 4032,
  'votes-of-newest': 28_082,
  'mixed-ballots': 293,
}

/** A seed with four processes, two of which form the first view. */
const TWO_OF_FOUR = 6

/** Random schedules hardly ever reach this one. */
function playForgottenView(broken: Broken | null): string | null {
  const world = new World(TWO_OF_FOUR, broken)
  const { processes } = world
  const [a, b, c, d] = processes
  let reaches = (_from: LiveMember, _to: LiveMember) => true
  world.isCalm = true
  world.post = (from, to, receive) => {
    if (from === to || reaches(from, to)) receive()
  }
  const syncAll = () => {
    for (const process of processes) process.sync()
  }
  // c and d enter the second view, and their logs are synced.
  for (const joiner of [c, d]) a.tell(joiner)
  a.propose()
  syncAll()
  for (const joiner of [c, d]) a.tell(joiner)
  syncAll()
  for (const joiner of [c, d]) joiner.report()
  // All four vote in the third view. Only d enters it before all crash.
  a.propose()
  reaches = (from, to) => from === b || to === d
  syncAll()
  d.sync()
  for (const process of processes) {
    process.disk.length = process.synced
    process.crash()
    process.restart()
  }
  // a and b would be enough for a founder, but only a votes for it.
  reaches = (from, to) => (from === a && to === b) || (from === b && to === a)
  a.elect()
  a.sync()
  reaches = (from, to) => from === b && to === a
  b.sync()
  a.sync()
  // a tries again, alone. The others are a quorum of the third view.
  reaches = (from, to) => from !== a && to !== a
  for (const process of [a, d]) {
    process.elect()
    syncAll()
    syncAll()
  }
  expect(processes.some(({ view }) => view !== null)).toBe(true)
  return world.judge.fault
}

describe('restart of a group from its logs', () => {
  test('confirmed messages survive, one history continues, and all processes meet in one view (C2, C10, C11)', {
    tags: 'slow',
  }, () => {
    const results = SEEDS.map(seed => play(seed))
    expect(results.flatMap(({ fault }, seed) => (fault === null ? [] : [`${seed}: ${fault}`]))).toEqual([])
    expect(results.filter(({ founded }) => founded > 0).length).toBeGreaterThan(SEEDS.length / 4)
    expect(results.filter(({ confirmed }) => confirmed > 0).length).toBeGreaterThan(SEEDS.length / 4)
  })

  test.each(Object.entries(EXPOSED) as [Broken, number][])('the model finds the broken rule %s', (rule, seed) => {
    expect(play(seed).fault, BROKEN[rule]).toBe(null)
    expect(play(seed, rule).fault, BROKEN[rule]).not.toBe(null)
  })

  test('the model finds the broken rule forgets-views', () => {
    expect(playForgottenView(null)).toBe(null)
    expect(playForgottenView('forgets-views')).not.toBe(null)
  })
})
