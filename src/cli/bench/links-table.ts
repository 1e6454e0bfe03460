import type { LinkFigures } from '../../../bench/links/figures.js'
import type { LinkResult } from '../../../bench/links/run.js'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { linkChanges } from '../../../bench/links/scenarios.js'
import { fixed, percent, type TableRow, tableText } from './output.js'

const TRAFFIC_NAMES = ['Mbit/s', 'goodput %', 'wire', 'p99 sender', 'p99 other', 'TCP %']
const FEED_NAMES = ['MB/s', 'wire', 'p99', 'max', 'straggler']
const VIEW_NAMES = ['excluded', 'no leader']
/** Columns that only some scenarios have. */
const SHARES: readonly [string, 'rivalGoodput' | 'smallestShare'][] = [
  ['rival %', 'rivalGoodput'],
  ['smallest %', 'smallestShare'],
]
const REAL_NAMES = ['stall', 'in warm-up']

/** Tables for senders at full rate, feeds and packets. Results of real processes have two more columns. */
export function linksTable(results: readonly LinkResult[]): string {
  const isReal = results.some(({ stallMs }) => stallMs !== undefined)
  const lastNames = isReal ? [...VIEW_NAMES, ...REAL_NAMES] : VIEW_NAMES
  const shares = SHARES.filter(([, field]) => results.some(result => result[field] !== undefined))
  const fullRate = results.filter(({ feed }) => feed === undefined)
  const tables = [
    [
      ['links', ...TRAFFIC_NAMES, ...shares.map(([name]) => name), ...lastNames],
      ...fullRate.flatMap(result => fullRateRows(result, shares)),
    ],
    [['feeds', ...FEED_NAMES, ...lastNames], ...results.flatMap(feedRows)],
    [['packets', 'per s', 'kB/s', 'control/data', 'per message'], ...results.flatMap(packetRows)],
  ]
  return tables
    .filter(rows => rows.length > 1)
    .map(([head, ...rows]) => tableText(head, rows))
    .join('\n')
}

/** Real processes have a second row for TCP. */
function fullRateRows({ scenario: { name }, overTcp, ...figures }: LinkResult, shares: typeof SHARES): TableRow[] {
  const cells = (of: LinkFigures): string[] => [...trafficCells(of), ...shares.map(([, field]) => percent(of[field]))]
  return [
    [name, ...cells(figures), figures.exclusions, figures.leaderLosses, ...stallCells(figures)],
    ...(overTcp === undefined ? [] : [['  over TCP', ...cells(overTcp), '', '', ...stallCells(overTcp)]]),
  ]
}

function feedRows({ scenario, feed, ...figures }: LinkResult): TableRow[] {
  if (feed === undefined) return []
  const { name, messageBytes, batchMessages = 1, intervalMs } = scenario
  const traffic = [fixed((messageBytes * batchMessages) / intervalMs! / 1_000, 2), fixed(figures.wireBytesPerByte, 2)]
  const latencies = [feed.p99Ms, feed.maxMs, feed.stragglerP99Ms].map(ms => (ms === undefined ? '' : fixed(ms, 1)))
  return [[name, ...traffic, ...latencies, figures.exclusions, figures.leaderLosses, ...stallCells(figures)]]
}

function packetRows({ scenario: { name, measureMs }, packets }: LinkResult): TableRow[] {
  if (packets === undefined) return []
  const ratios = [packets.controlPerData, packets.perMessage].map(ratio => (ratio === undefined ? '' : fixed(ratio, 2)))
  const kinds = Object.entries(packets.kinds)
    .sort(([, a], [, b]) => b.packets - a.packets)
    .map(([kind, count]) => [
      `  ${kind}`,
      fixed((1_000 * count.packets) / measureMs, 0),
      fixed(count.bytes / measureMs, 1),
    ])
  return [[name, '', '', ...ratios], ...kinds]
}

function trafficCells(figures: LinkFigures): string[] {
  return [
    fixed(figures.bottleneckMbit, 1),
    percent(figures.goodput),
    fixed(figures.wireBytesPerByte, 2),
    fixed(figures.senderP99Ms, 1),
    fixed(figures.otherP99Ms, 1),
    percent(figures.tcpShare),
  ]
}

function stallCells({ stallMs, warmUpStallMs }: LinkFigures): string[] {
  return [stallMs, warmUpStallMs].flatMap(ms => (ms === undefined ? [] : fixed(ms, 0)))
}

/** One line for each scenario, with the fields that differ from the defaults. */
export function linksList(scenarios: readonly LinkScenario[]): string {
  const width = Math.max(...scenarios.map(({ name }) => name.length))
  const lineOf = (scenario: LinkScenario): string => {
    const fields = Object.entries(linkChanges(scenario)).map(
      ([field, value]) => `${field}=${typeof value === 'number' ? Number(value.toFixed(3)) : value}`,
    )
    return `${scenario.name.padEnd(width)}  ${fields.join(' ')}\n`
  }
  return scenarios.map(lineOf).join('')
}
