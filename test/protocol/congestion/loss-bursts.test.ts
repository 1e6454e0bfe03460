import { describe, expect, test } from 'vitest'
import { RandomLoss } from '../../../src/protocol/congestion/random-loss.js'

/** After calm rounds of 20 packets, of which 5 % were lost, so many together. */
function lossOf(together: number): RandomLoss {
  const loss = new RandomLoss()
  for (let round = 1; round <= 200; round++) loss.add(20, round % together === 0 ? together : 0, true)
  return loss
}

describe('the loss that chance explains', () => {
  test('includes one burst of the usual length, but not two', () => {
    const loss = lossOf(12)
    expect(loss.isBursty).toBe(true)
    expect(loss.lostMax(40, true)).toBeGreaterThan(12)
    expect(loss.lostMax(40, true)).toBeLessThan(24)
  })

  test('excludes that burst on a path that loses as many packets one by one', () => {
    const loss = lossOf(1)
    expect(loss.isBursty).toBe(false)
    expect(loss.lostMax(40, true)).toBeLessThan(12)
  })

  test('falls soon after the path has recovered, although the sender no longer backs off', () => {
    const loss = lossOf(1)
    for (let round = 0; round < 100; round++) loss.add(20, 0, false)
    expect(loss.rate).toBeLessThan(0.01)
  })

  test('excludes a burst beside other streams, which overflow a short queue in bursts', () => {
    expect(lossOf(12).lostMax(40, false)).toBeLessThan(12)
  })
})
