import { median } from '../../build/bench/harness/figures.js'

/** The sections of the README whose rows are encrypted, and those whose rows are durable. */
const ENCRYPTED = ['deployed']
const DURABLE = ['deployed', 'stores']

const guaranteesOf = name => [ENCRYPTED, DURABLE].map(sections => (sections.includes(name) ? 'yes' : 'no'))

/** The README's figures: description, section, column, the row of tutti and that of its peer, if it has one. */
// biome-ignore format: one figure a line
const HEADLINE = [
  ['Three servers and three consumers on their own hosts: messages/s (1 kB each, 1,000 in flight)', 'deployed', 'perSecond', /^tutti/, /^JetStream/],
  ['The same with 200 B', 'deployed', 'smallPerSecond', /^tutti/, /^JetStream/],
  ['The same at 100 messages/s: median time until confirmed, ms', 'deployed', 'p50Ms', /^tutti/, /^JetStream/],
  ['The same at 100 messages/s: CPU of all processes per message, ms', 'deployed', 'cpuMs', /^tutti/, /^JetStream/],
  ['One of those consumers catches up: messages/s (1 kB each)', 'deployed', 'pastPerSecond', /^tutti/, /^JetStream/],
  ['Map writes/s, 300 in flight', 'stores', 'writesPerSecond', /^tutti with logs/, /^etcd/],
  ['Messages/s at each of eight subscribers (1 kB each, 50 Mbit/s links)', 'fan-out', 'eight', /^tutti/, /^NATS/],
  ['Goodput at 1 % loss, % of a 100 Mbit/s link', 'links', 'loss1', /^tutti$/, /^TCP/],
  ['Receiving from a full 100 Mbit/s link: CPU, % of a core', 'wire', 'receiverPercent', /^tutti, 100 M/, /^TCP, 100 M/],
  ['Requests/s to a topic, 100 in flight', 'requests', 'perSecond', /bus.request/, /^NATS/],
  ['One request at a time: median latency, ms', 'requests', 'p50Ms', /bus.request/, /^NATS/],
  ['A feed of 100 messages/s, first 30 s: CPU of all processes per message, µs', 'feed-cost', 'totalMicros', /^tutti, 100 /, /^NATS, 100 /],
  ['A feed of 1,000 messages/s, first 30 s: p99 latency, ms', 'feed-cost', 'p99Ms', /^tutti, 1,000(?!.*after)/, /^NATS, 1,000(?!.*after)/],
  ['The same after 30 s', 'feed-cost', 'p99Ms', /^tutti, 1,000.*after 30 s/, /^NATS, 1,000.*after 30 s/],
  ['Messages/s at each of four members that all send (1 kB each), FIFO order', 'throughput', 'messagesPerSecond', /^FIFO, 1,000 B$/],
]

export const HEADLINE_SECTIONS = new Set(HEADLINE.map(([, name]) => name))

/** The machine of most sections. */
export function usualMachine(results) {
  const machines = Object.values(results).map(({ machine }) => machine)
  const count = machine => machines.filter(each => each === machine).length
  return machines.toSorted((a, b) => count(b) - count(a))[0]
}

export const machineText = results =>
  wrapped(`Unless a table says otherwise, it was measured on ${usualMachine(results)}.`)

/** @param knownMachine  the page names it already */
export function sectionTable(name, result, knownMachine) {
  const command = `\`npm run bench:docs -- ${name}\``
  if (result === undefined) return `No results: run ${command}.\n`
  const { columns, rows, method, rounds, failedRounds, isSimulated, version, machine } = result
  const lines = Object.entries(rows).map(([label, row]) => [label, ...Object.keys(columns).map(key => cell(row[key]))])
  const count = `${isSimulated ? 'One run' : `${rounds} ${rounds === 1 ? 'round' : 'rounds'}`} of ${command}`
  const failed = failedRounds > 0 ? `; ${failedRounds} more did not finish` : ''
  const conditions = `${count}, with tutti ${version}${machine === knownMachine ? '' : ` on ${machine}`}${failed}.`
  return [table(['', ...Object.values(columns)], lines), wrapped(method) + wrapped(conditions)].join('\n')
}

/** The runs of one figure, in the first row whose label matches. */
export function runsOf(result, label, column) {
  return Object.entries(result?.rows ?? {}).find(([each]) => label.test(each))?.[1][column]
}

/** The README's table. It leaves out a figure that has not been measured. */
export function headlineTable(results) {
  const measured = HEADLINE.filter(([, name, column, own]) => runsOf(results[name], own, column))
  if (measured.length === 0) return 'No results: run `npm run bench:docs`.\n'
  const lines = measured.map(([text, name, column, ...labels]) => {
    const [own, peer] = labels.map(label => runsOf(results[name], label, column))
    return [text, cell(own), peer ? `${/\w+/.exec(labels[1].source)}: ${cell(peer)}` : '', ...guaranteesOf(name)]
  })
  const method = `Each cell gives the median, and the range in brackets. *Durable* means synced to disk before it is
    confirmed. Both systems of a row have the same two guarantees. All processes of a row share one machine. The rows
    beside JetStream and those that mention a link use virtual networks, and the others use the loopback interface.`
  const conditions = conditionsOfRows(measured.map(([, name]) => results[name]))
  return [table(['', 'tutti', 'for comparison', 'encrypted', 'durable'], lines), wrapped(method), conditions].join('\n')
}

/** The rows of the section `sick` that the page about failures repeats. */
const MAIN_FAULTS = [
  /^A subscriber hangs/,
  /fast feed/,
  /1 s in every 3$/,
  /^Its host/,
  /20 %/,
  /^Three.*4 s/,
  /^The hosts/,
]

export function sickTable(result) {
  if (result === undefined) return 'No results: run `npm run bench:docs -- sick`.\n'
  const roles = ['client', 'server', 'sequencer']
  const rows = MAIN_FAULTS.map(label => Object.entries(result.rows).find(([each]) => label.test(each)))
  const percent = runs => (runs === undefined ? '' : `${Math.round(median(runs))}`)
  const lines = rows.map(([label, row]) => [label, ...roles.map(role => percent(row[role]))])
  return table(['The fault, and who has it', ...roles.map(role => result.columns[role])], lines)
}

/** Sections can be measured separately, so the rows may differ in their conditions. */
function conditionsOfRows(results) {
  const isOneMachine = results.every(({ machine }) => machine === results[0].machine)
  const conditions = results.map(({ version, machine }) => `tutti ${version}${isOneMachine ? '' : ` on ${machine}`}`)
  const distinct = [...new Set(conditions)]
  if (distinct.length === 1) return wrapped(`Measured with ${distinct[0]} on ${results[0].machine}.`)
  const items = distinct.map(text => {
    const rows = conditions.flatMap((each, i) => (each === text ? i + 1 : []))
    return wrapped(`- ${rows.length === 1 ? 'Row' : 'Rows'} ${rows.join(', ')}: ${text}.`)
  })
  return `${isOneMachine ? `${wrapped(`Measured on ${results[0].machine}.`)}\n` : ''}${items.join('')}`
}

/** Median and range. `null` stands for a run that failed. */
function cell(runs) {
  if (runs === undefined) return ''
  const values = runs.filter(value => value !== null)
  if (values.length === 0) return 'failed'
  const [middle, low, high] = [median(values), Math.min(...values), Math.max(...values)].map(rounded)
  const failed = runs.length - values.length
  const range = low.startsWith('-') ? `${low} to ${high}` : `${low}–${high}`
  return `${middle}${low === high ? '' : ` (${range})`}${failed > 0 ? `, ${failed} failed` : ''}`
}

function table(head, rows) {
  const lines = [head, head.map((_, i) => (i === 0 ? '---' : '---:')), ...rows]
  return lines.map(cells => `| ${cells.join(' | ')} |\n`).join('')
}

const rounded = value => value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
const wrapped = text => text.replace(/\s+/g, ' ').replace(/(.{1,120})(?: |$)/g, '$1\n')
