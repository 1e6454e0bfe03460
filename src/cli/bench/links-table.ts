import { type LinkResult, type LinkScenario, linkChanges } from 'tutti/bench'
import { columns, thousands } from '../columns.js'
import { styler } from '../terminal.js'

const NAMES = ['links', 'Mbit/s', 'goodput %', 'wire', 'p99 sender', 'p99 other', 'TCP %', 'excluded', 'no leader']

export function linksTable(results: readonly LinkResult[]): string {
  const rows = results.map(result => [
    result.scenario.name,
    fixed(result.bottleneckMbit, 1),
    fixed(100 * result.goodput, 1),
    fixed(result.wireBytesPerByte, 2),
    fixed(result.senderP99Ms, 1),
    fixed(result.otherP99Ms, 1),
    result.tcpShare === undefined ? '' : fixed(100 * result.tcpShare, 1),
    result.exclusions,
    result.leaderLosses,
  ])
  const [head, ...rest] = columns([NAMES, ...rows])
  return [styler(process.stdout)('bold', head), ...rest].map(line => `${line}\n`).join('')
}

/** One line for each scenario, with the fields that make it special. */
export function linksList(scenarios: readonly LinkScenario[]): string {
  const width = Math.max(...scenarios.map(({ name }) => name.length))
  const lineOf = (scenario: LinkScenario): string => {
    const fields = Object.entries(linkChanges(scenario)).map(([field, value]) => `${field}=${value}`)
    return `${scenario.name.padEnd(width)}  ${fields.join(' ')}\n`
  }
  return scenarios.map(lineOf).join('')
}

const fixed = (value: number, digits: number): string => (value >= 100 ? thousands(value) : value.toFixed(digits))
