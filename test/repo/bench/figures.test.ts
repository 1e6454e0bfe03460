import { describe, expect, it } from 'vitest'
import { latencyOf, median } from '../../../bench/harness/figures.js'
import { rates } from '../../../bench/harness/throughput.js'

const sample = (atMs: number, messages: number, bytes: number, cpuMicros: number) => ({
  atMs,
  messages,
  bytes,
  cpuMicros,
})

describe('the figures of a run', () => {
  it('the median of an even number of values is the mean of the middle two', () => {
    expect([median([3, 1, 2]), median([4, 1, 3, 2])]).toEqual([2, 2.5])
  })

  it('p50 and p99 are the values below which 50 and 99 % of the latencies lie', () => {
    const ms = Float64Array.from({ length: 1000 }, (_, i) => 1000 - i)
    expect(latencyOf(ms)).toEqual({ p50Ms: 501, p99Ms: 991, samples: 1000 })
  })

  it('a rate is the mean of all members, or of the members that only receive if there are any', () => {
    const before = [sample(0, 0, 0, 0), sample(0, 100, 100, 0)]
    const after = [sample(1000, 10, 100, 20), sample(2000, 140, 900, 30)]
    const figures = rates({ members: 2, senders: 2 }, before, after)
    expect(figures).toEqual({ messagesPerSecond: 15, megabytesPerSecond: 250e-6, cpuMicrosPerMessage: 1 })
    expect(rates({ members: 2, senders: 1 }, before, after).messagesPerSecond).toBe(20)
  })
})
