import { expect, test } from 'vitest'
import { EventLoopMonitor } from '../../../src/protocol/view/event-loop-monitor.js'

/** The times between the turns: positive if the application has read meanwhile. */
test.each([
  ['one long spell of reading', [50], true],
  ['many short ones', Array(100).fill(49), false],
  ['a stall without reading', [-400], false],
  ['a short rest', [90, -29], true],
  ['a rest of a third of the spell', [90, -30], false],
  ['a rest after any length of time', [60_000, -167], false],
])('%s', (_, gapsMs, isBlocked) => {
  const watch = new EventLoopMonitor()
  let nowMs = 1_000
  watch.beginTurn(nowMs)
  for (const ms of gapsMs) {
    if (ms > 0) watch.onRead()
    nowMs += Math.abs(ms)
    watch.beginTurn(nowMs)
  }
  expect(watch.isBlocked).toBe(isBlocked)
})
