import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { pageWith } from '../../../bench/report/document-tables.js'
import type { BenchReport } from '../../../bench/report/report.js'

const page = readFileSync(new URL('../../../docs/performance.md', import.meta.url), 'utf8')
const tutti = { messagesPerSecond: 123_456, megabytesPerSecond: 12.3, cpuMicrosPerMessage: 1.234 }
const spread = { median: 12, worst: 34 }

const shape = { members: 4, senders: 4, bytes: 1000, trains: true }
const way = { order: 'fifo', safe: false, api: 'batch' } as const
const rates = { tutti, ceiling: tutti, ratio: 0.5, cpuRatio: 2, ofFifo: 1, runs: { tutti: [], ceiling: [] }, stats: [] }
const latency = { p50Ms: 0.123, p99Ms: 4.567, samples: 5000 }
const point = { ...latency, load: 0, offeredPerSecond: 0, deliveredPerSecond: 0, runs: [] }
const loss = { ...way, tutti, lossPercent: 5, ofLossless: 0.9, dropped: { packets: 1, bytesMean: 1 }, runs: [] }

const REPORT: BenchReport = {
  programs: [{ ...shape, program: 'message', tutti, ofBatch: 0.6, runs: [] }],
  results: [
    { ...shape, ...way, ...rates, workload: 'W1' },
    { ...shape, ...way, ...rates, workload: 'W2' },
  ],
  latency: { members: 4, bytes: 1000, messagesPerSecondMax: 1, echo: latency, points: [point], ofEcho: 3 },
  failover: {
    members: 4,
    repetitions: 10,
    quietGapMs: spread,
    failovers: [{ event: 'one joins', viewMs: spread, gapMs: spread, views: spread, runs: [] }],
    falseExclusions: 0,
  },
  loss: { members: 4, bytes: 1000, points: [loss] },
}

describe('the tables of docs/performance.md', () => {
  it('have a row for each result', () => {
    const filled = pageWith(page, REPORT)
    const rows = [
      '| `message` listener, 1,000 B | 123,000 | 60 % | 1.23 |',
      '| four to four, 1,000 B | 123,000 | 12.3 | 123,000 | 50 % | 1.23 | 2.0 |',
      '| 1,000 B | 123,000 (100 %) |',
      '| no load | 0.12 | 4.57 |',
      '| one joins | 12 (34) |  | 12 (34) |',
      '| fifo | 123,000 (90 %) |',
    ]
    expect(rows.filter(row => !filled.includes(`${row}\n`))).toEqual([])
  })

  it('stay as they are for workloads that were not measured', () => {
    expect(pageWith(page, { programs: [], results: [] })).toBe(page)
  })
})
