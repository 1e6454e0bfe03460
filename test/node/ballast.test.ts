import { expect, test } from 'vitest'
import { reserve, totalBlockBytes } from '../../src/base/copies.js'
import { ThrashDetector } from '../../src/node/process/ballast.js'

/** What lies between a major collection and the one before it. */
type Interval = readonly [ms: number, copiedMiB: number]

const THRASHING: Interval = [200, 32]
const times = (length: number, interval: Interval): Interval[] => new Array(length).fill(interval)

/** The numbers of the collections, counted from 1, that are followed by ballast. */
function ballastAfter(intervals: readonly Interval[], usedShare = 0.01): number[] {
  const detector = new ThrashDetector({ usedShare: () => usedShare })
  let nowMs = 0
  let totalBytes = 0
  detector.onMajorCollection(nowMs, totalBytes)
  return intervals.flatMap(([ms, copiedMiB], i) => {
    nowMs += ms
    totalBytes += copiedMiB * 2 ** 20
    return detector.onMajorCollection(nowMs, totalBytes) ? i + 1 : []
  })
}

test('ballast that does not help is tried three times, and then rarely', () => {
  expect(ballastAfter(times(100, THRASHING))).toEqual([2, 4, 6, 66, 68, 70])
})

test('thrashing that returns after a calm period gets ballast as promptly as at first', () => {
  expect(ballastAfter([...times(7, THRASHING), [20_000, 2_000], ...times(2, THRASHING)])).toEqual([2, 4, 6, 10])
})

test('the collection that ballast causes neither counts nor begins the attempts again', () => {
  expect(ballastAfter([...times(2, THRASHING), [10, 1], ...times(10, THRASHING)])).toEqual([2, 5, 7])
})

test.each<[string, Interval]>([
  ['is slow', [5_000, 32]],
  ['collects for other reasons', [200, 1]],
  ['has enough room', [1_000, 500]],
])('a member that %s gets no ballast', (_, interval) => {
  expect(ballastAfter(times(100, interval))).toEqual([])
})

test('a process that is short of memory gets no ballast', () => {
  expect(ballastAfter(times(100, THRASHING), 0.2)).toEqual([])
})

test('the blocks of copies are counted', () => {
  const before = totalBlockBytes()
  reserve(100_000)
  expect(totalBlockBytes() - before).toBe(100_000)
})
