import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { describe, expect, it } from 'vitest'
import { documents, readResults, SECTIONS } from '../../../bench/docs/documents.mjs'
import { measureSections } from '../../../bench/docs/measure.mjs'
import { summaryTable } from '../../../bench/docs/summary.mjs'
import { headlineTable, machineText, sectionTable, usualMachine } from '../../../bench/docs/tables.mjs'

const latency = {
  version: '1.0.0',
  date: '2030-01-01',
  machine: 'a laptop',
  method: 'Timed.',
  rounds: 3,
  failedRounds: 1,
  columns: { p50Ms: 'p50', p99Ms: 'p99' },
  rows: { echo: { p50Ms: [1, null, 1] }, 'no load': { p50Ms: [0.9, 0.1234, 0.2], p99Ms: [12_345, 12_346, 12_347] } },
}

const wire = {
  ...latency,
  rows: { 'tutti, 100 Mbit/s': { receiverPercent: [20] }, 'TCP, 100 Mbit/s': { receiverPercent: [25] } },
}

const feed = {
  ...latency,
  rows: {
    'tutti, 1,000 messages/s, after 30 s': { p99Ms: [3] },
    'tutti, 1,000 messages/s, first 30 s': { p99Ms: [8] },
    'NATS, 1,000 messages/s, after 30 s': { p99Ms: [1] },
    'NATS, 1,000 messages/s, first 30 s': { p99Ms: [2] },
  },
}

const figures = { perSecond: [9], smallPerSecond: [20], p50Ms: [4], cpuMs: [5], pastPerSecond: [60] }
const deployed = { ...latency, rows: { tutti: figures, 'JetStream 2.15.1': figures } }

describe('the published figures', () => {
  it('match the results file (npm run bench:docs -- --render)', { tags: 'slow' }, () => {
    const results = readResults()
    for (const [url, text, problems] of documents(results)) {
      expect(readFileSync(url, 'utf8')).toBe(text)
      expect(problems).toEqual([])
    }
    expect([...SECTIONS.keys()]).toEqual(expect.arrayContaining(Object.keys(results)))
  })

  it('differ in the page, the picture and the README once a result differs', { tags: 'slow' }, () => {
    const changed = [...documents({ ...readResults(), latency, wire })]
    const names = changed.flatMap(([url, text]) => (readFileSync(url, 'utf8') === text ? [] : basename(url.pathname)))
    expect(names).toEqual(['results.md', 'performance.svg', 'README.md'])
  })

  it('keep a range of negative figures readable', () => {
    const rows = { growth: { p50Ms: [-3, -2, -1] } }
    expect(sectionTable('latency', { ...latency, rows })).toContain('| -2 (-3 to -1) |')
  })

  it('show median, range, method, conditions and failures', () => {
    expect(sectionTable('latency', latency).split('\n').slice(2, -1)).toEqual([
      '| echo | 1, 1 failed |  |',
      '| no load | 0.2 (0.123–0.9) | 12,300 |',
      '',
      'Timed.',
      '3 rounds of `npm run bench:docs -- latency`, with tutti 1.0.0 on a laptop; 1 more did not finish.',
    ])
  })

  it('name the usual machine once, and any other one below its table', () => {
    const results = { idle: { ...latency, machine: 'a server' }, latency, wire }
    expect(machineText(results)).toContain('on a laptop.')
    expect(sectionTable('latency', latency, usualMachine(results))).not.toContain('laptop')
    expect(sectionTable('idle', results.idle, usualMachine(results))).toContain('on a server')
  })

  it('stand beside a peer in the README, which leaves out a section without results', () => {
    expect(headlineTable({ deployed, ...readResults() }).match(/\| \w+: \d.* \|$/gm)).toHaveLength(14)
    expect(headlineTable({ wire }).split('\n')[2]).toMatch(/100 Mbit\/s.* \| 20 \| TCP: 25 \| no \| no \|$/)
    expect(sectionTable('wire', undefined)).toBe('No results: run `npm run bench:docs -- wire`.\n')
  })

  it('begin with the production deployment in the README, and say which rows are encrypted and durable', () => {
    const [head, , first, ...others] = headlineTable({ ...readResults(), deployed }).split('\n')
    expect(head).toMatch(/\| encrypted \| durable \|$/)
    expect(first).toMatch(/^\| Three servers.* \| 9 \| JetStream: 9 \| yes \| yes \|$/)
    expect(others.find(line => line.includes('etcd'))).toMatch(/\| no \| yes \|$/)
  })

  it('include the full rate in the README, for only one order', () => {
    expect(headlineTable(readResults()).match(/\w+ order \| \d/g)).toEqual([expect.stringMatching(/^FIFO/)])
  })

  it('name the conditions of each row in the README, if they differ', () => {
    expect(headlineTable({ wire, 'feed-cost': feed })).toContain('\nMeasured with tutti 1.0.0 on a laptop.\n')
    expect(headlineTable({ wire, 'feed-cost': { ...feed, version: '2.0.0' } })).toContain(
      '\nMeasured on a laptop.\n\n- Row 1: tutti 1.0.0.\n- Rows 2, 3: tutti 2.0.0.\n',
    )
    expect(headlineTable({ wire, 'feed-cost': { ...feed, machine: 'a server' } })).toContain(
      '\n- Row 1: tutti 1.0.0 on a laptop.\n- Rows 2, 3: tutti 1.0.0 on a server.\n',
    )
  })

  it('compare processes of the same age', () => {
    expect(headlineTable({ 'feed-cost': feed })).toMatch(/first 30 s.* 8 \| NATS: 2 .*\n.*after 30 s \| 3 \| NATS: 1 /)
    expect(summaryTable({ 'feed-cost': feed })).toMatch(/first 30 s.* 4 times.*\n.*after 30 s.* 3 times/)
  })

  it('compare with JGroups in the same order and at the same loss', () => {
    const rows = {
      'tutti 1.0.0, FIFO': { loss0: [20], loss5: [16] },
      'JGroups 5.5.6.Final, FIFO': { loss0: [40], loss5: [4] },
      'tutti 1.0.0, total': { loss0: [18], loss5: [15] },
      'JGroups 5.5.6.Final, total': { loss0: [9], loss5: [3] },
    }
    expect(summaryTable({ peers: { rows } }).match(/(?<=JGroups \| )\S+/g)).toEqual(['0.5', '2', '4', '5'])
  })

  it.each([
    [[90, 92, 99], [9, 10, 11], ['9.2 times the rate']],
    [[5, null], [10], ['0.5 times the rate']],
    [[106], [100], ['1.06 times the rate']],
    [[10, 20, 30], [5, 6, 10], ['3.3 times the rate (ranges overlap)']],
    [[9, 10, 11], [8, 10, 12], ['the same rate (ranges overlap)']],
    [[null], [10], []],
  ])('compare the runs %j with %j in the summary as %j', (own, other, results) => {
    const rows = { tutti: { eight: own }, 'NATS 2.9.10': { eight: other } }
    const lines = summaryTable({ 'fan-out': { rows } }).split('\n')
    expect(lines.slice(2, -1)).toEqual(
      results.map(text => `| [Fan-out to eight subscribers](../docs/performance.md#fan-out) | NATS | ${text} |`),
    )
  })

  it('have a result for every comparison of the summary', () => {
    expect(summaryTable({ deployed, ...readResults() }).match(/^\| \[/gm)).toHaveLength(36)
  })
})

describe('measuring sections', { tags: 'soak' }, () => {
  async function measure(bodies: Record<string, string>, minutes: number, kind = 'round') {
    const modules = Object.entries(bodies).map(([name, body]) => {
      const source = `export default { roundSeconds: 1, columns: { n: 'n' }, method: () => '', async *${kind}() { ${body} } }`
      return [name, new URL(`data:text/javascript,${encodeURIComponent(source)}`)]
    })
    const saved: unknown[] = []
    const save = (name: string, { rows }: { rows: unknown }) => saved.push([name, rows])
    return { saved, problems: await measureSections(modules, { rounds: 2, minutes }, save, () => {}) }
  }

  it('carries on after a section that does not load or that crashes', async () => {
    expect(await measure({ broken: '(', crash: 'process.exit(1)', good: "yield ['row', { n: 7 }]" }, 5)).toEqual({
      saved: [['good', { row: { n: [7, 7] } }]],
      problems: [expect.stringMatching(/^broken: /), 'crash: 0 of 2 rounds completed'],
    })
  })

  it('keeps one process for warm rounds, and replaces it if it crashes', async () => {
    const steady = "for (let n = 1; ; n++) yield [['row', { n }]]"
    const crash = "yield [['row', { n: 7 }]]; process.exit(1)"
    expect(await measure({ steady, crash }, 5, 'warmRounds')).toEqual({
      saved: [
        ['steady', { row: { n: [1, 2] } }],
        ['crash', { row: { n: [7, 7] } }],
      ],
      problems: [],
    })
  })

  it('ends a hung round at the time limit', async () => {
    const hung = 'await new Promise(() => setInterval(() => {}, 1000))'
    expect(await measure({ hung }, 0.005)).toEqual({ saved: [], problems: ['hung: 0 of 2 rounds completed'] })
  })
})
