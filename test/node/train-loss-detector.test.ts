import { expect, test } from 'vitest'
import { TrainLossDetector } from '../../src/node/network/train-loss-detector.js'

/** Offers 100 trains a second. Returns how many left whole in each second, and how often the watch reported. */
function run(watch: TrainLossDetector, seconds: number, onTrain: () => void) {
  const result = { whole: Array(seconds).fill(0), reports: 0 }
  for (let second = 0; second < seconds; second++) {
    for (let i = 0; i < 100; i++) {
      if (!watch.admit(40)) continue
      result.whole[second]++
      onTrain()
    }
    if (watch.pollFailure()) result.reports++
  }
  return result
}

test('random loss does not suspend trains', () => {
  const watch = new TrainLossDetector()
  expect(run(watch, 3, () => watch.onRepairs(12, 2))).toEqual({ whole: [100, 100, 100], reports: 0 })
})

test('trains that are dropped leave only on trial, until one passes', () => {
  const watch = new TrainLossDetector()
  expect(run(watch, 12, () => watch.onRepairs(40, 40))).toEqual({
    whole: [1, 1, 0, 0, 1, 0, 0, 1, 0, 0, 1, 0],
    reports: 1,
  })
  expect(run(watch, 4, () => {}).whole).toEqual([0, 1, 0, 100])
})
