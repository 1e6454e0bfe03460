import { expect, test } from 'vitest'
import { Repair } from '../../../src/protocol/multicast/repair.js'

const WINDOW = 1_000

/** A sender with a full window, and a function that returns the number of its repairs after a request for all of it. */
function sender() {
  const repair = new Repair(0, { suppresses: false, groupMs: 1, repairBackoffMs: () => 0 })
  const source = { released: 0, last: WINDOW, has: () => true }
  const request = (requester: number, round: number, nowMs: number) => {
    let repairs = 0
    repair.onNack(0, source, requester, round, [source.released + 1, WINDOW], nowMs)
    repair.tick(nowMs, () => repairs++)
    return repairs
  }
  return { source, request }
}

test('a member that requests a whole window again and again receives a few windows, and costs the others nothing', () => {
  const { request } = sender()
  let repairs = 0
  for (let round = 0; round < 100; round++) repairs += request(1, round, 10 * round)
  expect(repairs).toBeLessThanOrEqual(5 * WINDOW)
  expect(request(2, 0, 1_000)).toBe(WINDOW)
  expect(request(1, 100, 2_000)).toBe(WINDOW)
})

test('a member that loses every packet of a fast stream twice receives all repairs', { tags: 'slow' }, () => {
  const { source, request } = sender()
  for (let nowMs = 0; nowMs < 20; nowMs++) {
    for (const round of [0, 1]) expect(request(1, round, nowMs)).toBe(WINDOW)
    source.released += WINDOW
    source.last += WINDOW
  }
})
