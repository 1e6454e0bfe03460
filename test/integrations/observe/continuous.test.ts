import { observePage, watch } from 'tutti/observe'
import { afterEach, expect, test, vi } from 'vitest'

afterEach(() => void vi.useRealTimers())

test('without an open page, only a continuous one surveys the group, until its signal aborts', () => {
  vi.useFakeTimers()
  const group = { name: 'orders', survey: vi.fn(), on() {}, off() {} }
  const surveysIn = (ms: number) => {
    group.survey.mockClear()
    vi.advanceTimersByTime(ms)
    return group.survey.mock.calls.length
  }
  observePage(group)
  expect(surveysIn(11_000)).toBe(0)
  const stop = new AbortController()
  observePage(group, { continuous: true, signal: stop.signal })
  expect(surveysIn(11_000)).toBe(10)
  stop.abort()
  expect(surveysIn(11_000)).toBe(0)
  expect(() => observePage(group, { continuous: 'yes' as never })).toThrow('continuous must be true or false')
})

test('what a process knows right after a stall is not an overview', () => {
  vi.useFakeTimers()
  const listener = vi.fn()
  const stop = watch({ name: 'orders', survey: () => undefined, on() {}, off() {} }, listener)
  vi.setSystemTime(Date.now() + 40_000)
  vi.advanceTimersByTime(1_400)
  expect(listener).not.toHaveBeenCalled()
  vi.advanceTimersByTime(1_100)
  expect(listener).toHaveBeenCalledOnce()
  stop()
})
