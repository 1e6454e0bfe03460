import { beforeEach, describe, expect, it } from 'vitest'
import { QueueGauge } from '../../src/node/sockets/queue-gauge.js'

describe('the gauge of a send queue', () => {
  let nowMs: number
  let gauge: QueueGauge

  beforeEach(() => {
    nowMs = 0
    gauge = new QueueGauge(() => nowMs)
  })

  /** Queues that many datagrams, which leave after that time. Returns what the gauge has said at first. */
  function burst(datagrams: number, ms: number): string {
    const verdict = gauge.measure(datagrams, datagrams)
    nowMs += ms
    for (let i = 0; i < datagrams; i++) gauge.onDone()
    return verdict
  }

  it('calls a few datagrams long once they have waited for 20 ms', () => {
    expect(gauge.measure(2, 2)).toBe('short')
    nowMs += 20
    expect(gauge.measure(2, 2)).toBe('long')
    gauge.onDone()
    gauge.onDone()
    expect(gauge.measure(2, 2)).toBe('short')
  })

  it('ignores datagrams that have left, and only wait for their callbacks', () => {
    expect(gauge.measure(0, 2_000)).toBe('short')
  })

  it('learns that a slow link takes long for a small burst', () => {
    expect([1, 2, 3].map(() => burst(50, 60))).toEqual(['short', 'short', 'long'])
  })

  it('learns that a fast link takes a large burst, up to a bound', () => {
    expect([1, 2, 3, 4].map(() => burst(600, 7))).toEqual(['long', 'long', 'long', 'short'])
    expect([1, 2].map(() => burst(1_024, 12))).toEqual(['long', 'long'])
  })

  it('does not take a few datagrams that leave soon for a fast link', () => {
    for (let i = 0; i < 10; i++) burst(5, 6)
    expect(burst(200, 240)).toBe('long')
  })
})
