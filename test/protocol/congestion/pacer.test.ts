import { expect, test } from 'vitest'
import { Pacer } from '../../../src/protocol/congestion/pacer.js'

function drain(pacer: Pacer): number {
  let bytes = 0
  for (; pacer.hasCredit; bytes += 300) pacer.spend(300)
  return bytes
}

test('a pacer admits its rate, whenever it is asked', () => {
  const pacer = new Pacer(2_000)
  let bytes = 0
  for (let nowMs = 0; nowMs <= 100; nowMs += nowMs % 1 === 0 ? 0.25 : 1.75) {
    pacer.refill(1_000, 2_000, nowMs)
    bytes += drain(pacer)
  }
  expect(bytes).toSatisfy((sum: number) => sum >= 102_000 && sum < 102_300)
})

test('a pause earns one burst at most', () => {
  const pacer = new Pacer(2_000)
  pacer.refill(1_000, 2_000, 0)
  drain(pacer)
  pacer.refill(1_000, 2_000, 1_000)
  expect(drain(pacer)).toBe(2_100)
})

test('an overdrawn pacer has credit again at the time that it names, and not before', () => {
  const pacer = new Pacer(100)
  pacer.refill(10, 100, 0)
  pacer.spend(1_400)
  const { readyAtMs } = pacer
  pacer.refill(10, 100, readyAtMs - 1)
  expect(pacer.hasCredit).toBe(false)
  pacer.refill(10, 100, readyAtMs)
  expect(pacer.hasCredit).toBe(true)
})
