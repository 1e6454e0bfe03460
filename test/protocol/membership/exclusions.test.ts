import { expect, test } from 'vitest'
import { Exclusions } from '../../../src/protocol/membership/discovery/exclusions.js'

/** The delays in seconds of a member that is excluded eight times, each time `stayMs` after it has rejoined. */
function delays(stayMs: number, stallCostMs: number | null): number[] {
  const exclusions = new Exclusions()
  return Array.from({ length: 8 }, () => {
    const nowMs = Math.max(0, exclusions.rejoinAtMs) + stayMs
    exclusions.add({ isDeaf: false, unreached: [], from: null, stallCostMs }, nowMs)
    return (exclusions.rejoinAtMs - nowMs) / 1_000
  })
}

const GROWING = [0, 1, 2, 4, 8, 16, 30, 30]
const NONE = GROWING.map(() => 0)

test.each([
  ['a broken link within a minute', 59_000, null, GROWING],
  ['a broken link after a minute', 61_000, null, NONE],
  ['a stall within 10 s', 9_000, 600, GROWING],
  ['a stall after 10 s', 11_000, 600, NONE],
  ['a stall for which the group has waited most of that time', 11_000, 10_000, GROWING],
])('the delays before rejoining, for %s', (_, stayMs, stallCostMs, expected) => {
  expect(delays(stayMs, stallCostMs)).toEqual(expected)
})
