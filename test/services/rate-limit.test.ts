import { expect, test } from 'vitest'
import { type LimitKey, type LimitWindow, WindowRules } from '../../src/services/machines/rate-limit.js'

/** Counts its iterators, because each new one passes the holes that deleted entries have left at the front. */
class Windows extends Map<LimitKey, LimitWindow> {
  iterators = 0

  override entries() {
    this.iterators++
    return super.entries()
  }

  override [Symbol.iterator]() {
    return this.entries()
  }
}

function newLimit(windowMs: number) {
  let nowMs = 0
  const rules = new WindowRules({ now: () => nowMs, timeOfDay: () => nowMs })
  const windows = new Windows()
  rules.windowMs = windowMs
  const hit = (key: LimitKey, atMs: number): void => {
    nowMs = atMs
    rules.add(windows, [key, atMs, 1])
  }
  return { windows, hit }
}

test('a steady flow of new keys drops the ended windows in one pass over the map', () => {
  const { windows, hit } = newLimit(1_000)
  for (let ms = 0; ms < 5_000; ms++) hit(ms, ms)
  expect(windows.iterators).toBe(1)
  expect([windows.size, windows.keys().next().value]).toEqual([1_000, 4_000])
})

test('ended windows are dropped after the oldest key has begun again, and after the map was empty', () => {
  const { windows, hit } = newLimit(10)
  hit('a', 0)
  hit('b', 1)
  windows.delete('a')
  hit('a', 5)
  hit('c', 11)
  expect([...windows.keys()]).toEqual(['a', 'c'])
  hit('d', 30)
  expect([...windows.keys()]).toEqual(['d'])
  windows.clear()
  hit('e', 31)
  hit('f', 41)
  expect([...windows.keys()]).toEqual(['f'])
})
