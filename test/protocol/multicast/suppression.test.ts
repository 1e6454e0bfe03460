import { describe, expect, test } from 'vitest'
import {
  expectedNacks,
  SuppressionExperiment,
  summary,
  withoutSuppression,
} from '../../../bench/suppression/experiment.js'
import { byTier } from '../../tier.js'

const TRIALS = 500

test('fewer than six NACKs are expected for one loss, however many members of the largest view share it', () => {
  for (const receivers of [8, 12, 13, 30, 100, 300, 301, 1000, 4095]) {
    const nacks = Array.from({ length: receivers }, (_, i) => expectedNacks(receivers, i + 1))
    expect(nacks[0]).toBeCloseTo(1)
    expect(Math.max(...nacks)).toBeLessThan(6)
  }
})

const SIZES: [receivers: number, roundTrips: number][] = [
  [10, 1],
  [100, 2],
  [1000, 3],
]

describe.each(SIZES.slice(0, byTier(2, 3)))('%i receivers', (receivers, roundTrips) => {
  test('that all lose one packet send the expected NACKs, and usually wait for one round trip', {
    tags: 'slow',
  }, () => {
    const { nacks, medianRecovery } = summary(new SuppressionExperiment(receivers, 1), TRIALS, () => receivers)
    expect(Math.abs(nacks / expectedNacks(receivers) - 1)).toBeLessThan(0.2)
    expect(medianRecovery).toBe(1)
  })

  test('of which a third loses one packet send the expected NACKs', () => {
    const losers = Math.round(receivers / 3)
    const { nacks } = summary(new SuppressionExperiment(receivers, 1), TRIALS / 2, () => losers)
    expect(Math.abs(nacks / expectedNacks(receivers, losers) - 1)).toBeLessThan(0.2)
  })

  test('without suppression send one NACK each, and wait for one round trip', () => {
    const { nacks, nacksMax, medianRecovery } = summary(
      new SuppressionExperiment(receivers, 1, withoutSuppression),
      3,
      () => receivers,
    )
    expect([nacks, nacksMax, medianRecovery]).toEqual([receivers, receivers, 1])
  })

  test('of which one loses a packet send one NACK, after most of the longest wait', () => {
    const { nacks, nacksMax, meanRecovery } = summary(new SuppressionExperiment(receivers, 1), TRIALS, () => 1)
    expect([nacks, nacksMax]).toEqual([1, 1])
    expect(meanRecovery).toBeGreaterThan(roundTrips + 0.7)
    expect(meanRecovery).toBeLessThan(roundTrips + 1)
  })
})

test('the same seed gives the same run, another seed another', () => {
  const run = (seed: number) => summary(new SuppressionExperiment(30, seed), 20, () => 30)
  expect(run(7)).toEqual(run(7))
  expect(run(8)).not.toEqual(run(7))
})
