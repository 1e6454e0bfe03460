import { median } from '../../build/bench/harness/figures.js'

/** The README's figures: description, section, column, the row of tutti and that of its peer. */
// biome-ignore format: one figure a line
const HEADLINE = [
  ['Messages/s at each of eight subscribers (1 kB each, 50 Mbit/s links)', 'fan-out', 'eight', /^tutti/, /^NATS/],
  ['Goodput at 1 % loss, % of a 100 Mbit/s link', 'links', 'loss1', /^tutti$/, /^TCP/],
  ['Receiving 100 Mbit/s: CPU, % of a core', 'wire', 'receiverPercent', /^tutti, 100 M/, /^TCP, 100 M/],
  ['Durable writes/s, 300 in flight', 'stores', 'writesPerSecond', /^tutti with logs/, /^etcd/],
  ['Latency at 1,000 messages/s: p99, ms', 'feed-cost', 'p99Ms', /^tutti, 1,000/, /^NATS, 1,000/],
]

export const HEADLINE_SECTIONS = new Set(HEADLINE.map(([, name]) => name))

export function sectionTable(name, result) {
  const command = `\`npm run bench:docs -- ${name}\``
  if (result === undefined) return `No results: run ${command}.\n`
  const { columns, rows, method, rounds, failedRounds, isSimulated, version, date, machine } = result
  const lines = Object.entries(rows).map(([label, row]) => [label, ...Object.keys(columns).map(key => cell(row[key]))])
  const count = `${isSimulated ? 'One run' : `${rounds} ${rounds === 1 ? 'round' : 'rounds'}`} of ${command}`
  const failed = failedRounds > 0 ? `; ${failedRounds} more did not finish` : ''
  const conditions = `${wrapped(`Measured with tutti ${version} on ${date}, on ${machine}.`)}${count}${failed}.\n`
  return [table(['', ...Object.values(columns)], lines), wrapped(method), conditions].join('\n')
}

export function headlineTable(results) {
  const measured = HEADLINE.filter(([, name]) => name in results)
  if (measured.length === 0) return 'No results: run `npm run bench:docs`.\n'
  const lines = measured.map(([text, section, key, ...labels]) => {
    const [own, peer] = labels.map(label => Object.entries(results[section].rows).find(([row]) => label.test(row)))
    const name = peer && labels[1].exec(peer[0])[0].split(',')[0]
    return [text, cell(own[1][key]), peer ? `${name}: ${cell(peer[1][key])}` : '']
  })
  const machines = [...new Set(measured.map(([, name]) => results[name].machine))].join('; ')
  const method = `Each cell gives the median, and the range in brackets. All processes ran on one machine: ${machines}.
    The first three rows use virtual network links with a limited rate. The other rows use the loopback interface.`
  return `${table(['', 'tutti', 'for comparison'], lines)}\n${wrapped(method)}`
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
