// @module-tag slow

import { expect, test } from 'vitest'
import { BareView } from './bare-view.js'

test('a bulk transfer that begins at a slow port overflows nothing, and drains its first queue', () => {
  const view = new BareView(4, undefined)
  view.run(500)
  const slow = view.hosts[3]
  slow.port = { bytesPerMs: 250, queueBytes: 131_072 }
  const messagesPerSecond = view.transfer(0, 1_000_000, 3_000)
  expect(slow.resolvedAtMs).toBeGreaterThan(700)
  expect(slow.overflowed).toBe(0)
  expect(messagesPerSecond).toBeGreaterThan(200)
  expect(slow.passedAtMs - view.nowMs).toBeLessThan(80)
})
