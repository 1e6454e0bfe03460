import { median } from '../../build/bench/harness/figures.js'

/**
 * The README's figures: description, section, row and column, and perhaps a system to compare with. Its row has that
 * name in place of tutti's.
 */
// biome-ignore format: one figure a line
const HEADLINE = [
  ['Receiving 100 Mbit/s from a link: CPU, % of a core', 'wire', 'tutti, 100 Mbit/s', 'receiverPercent', 'TCP'],
  ['A feed of 1,000 messages/s: CPU of all processes per message, µs', 'feed-cost', 'tutti, 1,000 messages/s', 'totalMicros', 'NATS'],
  ['Latency of that feed: p99, ms', 'feed-cost', 'tutti, 1,000 messages/s', 'p99Ms', 'NATS'],
  ['Goodput of one sender on 100 Mbit/s links, % of the link', 'links', 'tutti', 'one', 'TCP'],
  ['The same with 1 % loss at each receiver', 'links', 'tutti', 'loss1', 'TCP'],
  ['FIFO order on loopback, 100 B: messages/s at each member', 'throughput', 'FIFO, 100 B', 'messagesPerSecond'],
  ['Total order on loopback, 1,000 B: messages/s', 'throughput', 'total, 1,000 B', 'messagesPerSecond'],
  ['Latency in total order without load: p50, ms', 'latency', 'no load', 'p50Ms'],
  ['New view after `kill -9` of a member, ms', 'failover', 'kill -9 of a member', 'viewMs'],
]

export const HEADLINE_SECTIONS = new Set(HEADLINE.map(([, name]) => name))

export function sectionTable(name, result) {
  const command = `\`npm run bench:docs -- ${name}\``
  if (result === undefined) return `No results: run ${command}.\n`
  const { columns, rows, method, rounds, failedRounds, isSimulated } = result
  const lines = Object.entries(rows).map(([label, row]) => [label, ...Object.keys(columns).map(key => cell(row[key]))])
  const count = `${isSimulated ? 'One run' : `${rounds} ${rounds === 1 ? 'round' : 'rounds'}`} of ${command}`
  const failed = failedRounds > 0 ? `; ${failedRounds} more did not finish` : ''
  return `${table(['', ...Object.values(columns)], lines)}\n${wrapped(method)}${count}${failed}.\n`
}

export function headlineTable(results) {
  const measured = HEADLINE.filter(([, name]) => name in results)
  if (measured.length === 0) return 'No results: run `npm run bench:docs`.\n'
  const lines = measured.map(([text, name, row, key, other]) => {
    const cellOf = label => cell(results[name].rows[label][key])
    return [text, cellOf(row), other === undefined ? '' : `${other}: ${cellOf(row.replace('tutti', other))}`]
  })
  const machines = [...new Set(measured.map(([, name]) => results[name].machine))].join('; ')
  const method = `Medians and ranges, with all processes on one machine: ${machines}. The links are shaped with \`tc\`
    between network namespaces. The other rows use loopback. Rates, total order and views are those of four members.`
  return `${table(['', 'tutti', 'for comparison'], lines)}\n${wrapped(method)}`
}

/** Where and when the sections were measured. They are named only if their conditions differ. */
export function conditionList(results) {
  const sections = new Map()
  for (const [name, { version, date, machine }] of Object.entries(results)) {
    const text = `tutti ${version}, measured on ${date} on ${machine}`
    sections.set(text, [...(sections.get(text) ?? []), name])
  }
  return [...sections]
    .map(([text, names]) => wrapped(`${text}${sections.size > 1 ? `: ${names.join(', ')}` : ''}.`))
    .join('\n')
}

/** Median and range. `null` stands for a run that failed. */
function cell(runs) {
  if (runs === undefined) return ''
  const values = runs.filter(value => value !== null)
  if (values.length === 0) return 'failed'
  const [middle, low, high] = [median(values), Math.min(...values), Math.max(...values)].map(rounded)
  const failed = runs.length - values.length
  return `${middle}${low === high ? '' : ` (${low}–${high})`}${failed > 0 ? `, ${failed} failed` : ''}`
}

function table(head, rows) {
  const lines = [head, head.map((_, i) => (i === 0 ? '---' : '---:')), ...rows]
  return lines.map(cells => `| ${cells.join(' | ')} |\n`).join('')
}

const rounded = value => value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
const wrapped = text => text.replace(/\s+/g, ' ').replace(/(.{1,120})(?: |$)/g, '$1\n')
