import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { onAbort } from '../../src/base/async.js'

test.each([10, 10_000])('%i calls that share a signal add one listener to it', count => {
  const stop = new AbortController()
  const called: number[] = []
  const detach = Array.from({ length: count }, (_, i) => onAbort(stop.signal, () => called.push(i)))
  expect(getEventListeners(stop.signal, 'abort')).toHaveLength(1)
  for (const each of detach.slice(3)) each()
  stop.abort()
  expect(called).toEqual([0, 1, 2])
})

test('the last call removes the listener', () => {
  const { signal } = new AbortController()
  onAbort(signal, () => {})()
  expect(getEventListeners(signal, 'abort')).toEqual([])
})
