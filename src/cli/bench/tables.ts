import {
  type BenchReport,
  type ByzantineResult,
  type FailoverResult,
  type Figures,
  type LatencyResult,
  type LogResult,
  type LossResult,
  nameOf,
  PROGRAM_NAMES,
  type ProgramResult,
  type ScalePoint,
  type SealingResult,
  type Spread,
  type TransactionResult,
  type WorkloadResult,
} from 'tutti/bench'
import { thousands } from '../columns.js'
import { tableText } from './output.js'

const percent = (share: number): string => `${(share * 100).toFixed(0)} %`
/** Shows a dash for a run without deliveries, whose CPU time per delivery is undefined. */
const micros = (value: number): string => (Number.isFinite(value) ? value.toFixed(2) : '-')

/** The throughput, its share of the reference's, and the CPU time. */
function rateCells({ messagesPerSecond, megabytesPerSecond, cpuMicrosPerMessage }: Figures, share: number): string[] {
  return [thousands(messagesPerSecond), megabytesPerSecond.toFixed(0), percent(share), micros(cpuMicrosPerMessage)]
}

/** One table for each workload that has run. */
export function tablesOf(report: BenchReport): string[] {
  const { programs, results, latency, failover, loss, logs, transactions, byzantine, sealing, scale } = report
  const tables: string[] = []
  if (programs.length > 0) tables.push(programTable(programs))
  if (results.length > 0) tables.push(throughputTable(results))
  if (latency !== undefined) tables.push(latencyTable(latency))
  if (failover !== undefined) tables.push(failoverTable(failover))
  if (loss !== undefined) tables.push('skipped' in loss ? `loss was skipped: ${loss.skipped}\n` : lossTable(loss))
  if (logs !== undefined) tables.push(logTable(logs))
  if (transactions !== undefined) tables.push(transactionTable(transactions))
  if (byzantine !== undefined) tables.push(byzantineTable(byzantine))
  if (sealing !== undefined) tables.push(sealingTable(sealing))
  if (scale !== undefined) tables.push(scaleTable(scale))
  return tables
}

/** One row for each message size and program. */
function programTable(results: readonly ProgramResult[]): string {
  const rows = results.map(({ members, bytes, program, tutti, ofBatch }) => [
    `N = ${members}, ${PROGRAM_NAMES[program]}`,
    `${bytes} B`,
    ...rateCells(tutti, ofBatch),
  ])
  return tableText(['api', 'size', 'messages/s', 'MB/s', 'of batches', 'CPU us'], rows)
}

const WORKLOAD_NAMES = { W1: 'throughput', W2: 'order', 'one to one': 'one to one' }

/** One row for each message size and message class. */
function throughputTable(results: readonly WorkloadResult[]): string {
  const hasOrders = results.some(({ order }) => order !== 'fifo')
  const rows = results.map(result => {
    const { workload, members, bytes, tutti, ceiling, ratio, cpuRatio, ofFifo, stats } = result
    return [
      `${WORKLOAD_NAMES[workload]}, N = ${members}, ${nameOf(result)}`,
      `${bytes} B`,
      thousands(tutti.messagesPerSecond),
      tutti.megabytesPerSecond.toFixed(0),
      thousands(ceiling.messagesPerSecond),
      percent(ratio),
      ...(hasOrders ? [workload === 'W2' ? percent(ofFifo) : ''] : []),
      micros(tutti.cpuMicrosPerMessage),
      `${cpuRatio.toFixed(1)} x`,
      stats.reduce((sum, each) => sum + each.repairsSent, 0),
      stats[0].path,
    ]
  })
  const ofFifo = hasOrders ? ['of fifo'] : []
  const head = ['batch listener', 'size', 'messages/s', 'MB/s', 'ceiling', 'of ceiling', ...ofFifo]
  return tableText([...head, 'CPU us', 'of ceiling', 'repairs', 'path'], rows)
}

function latencyTable({ members, bytes, echo, points, ofEcho, ...result }: LatencyResult): string {
  const rows = points.map(({ load, p50Ms, p99Ms, samples, offeredPerSecond, deliveredPerSecond }) => [
    load === 0 ? `total order, N = ${members}, no load` : `load of ${percent(load)}`,
    p50Ms.toFixed(3),
    p99Ms.toFixed(3),
    samples,
    load === 0 ? '' : thousands(offeredPerSecond),
    load === 0 ? '' : thousands(deliveredPerSecond),
  ])
  const reference = ['bare port, round trip', echo.p50Ms.toFixed(3), echo.p99Ms.toFixed(3), echo.samples, '', '']
  const max = thousands(result.messagesPerSecondMax)
  const note = `without load ${ofEcho.toFixed(1)} times the bare port; 100 % load is ${max} messages/s of ${bytes} B`
  return tableText(['latency, ms', 'p50', 'p99', 'samples', 'offered/s', 'delivered/s'], [reference, ...rows], note)
}

function lossTable({ members, bytes, points }: LossResult): string {
  const rows = points.map(point => [
    `${nameOf(point)}, N = ${members}, ${bytes} B`,
    `${point.lossPercent} %`,
    ...rateCells(point.tutti, point.ofLossless),
    thousands(point.dropped.packets),
    point.dropped.bytesMean.toFixed(0),
  ])
  return tableText(
    ['order', 'loss', 'messages/s', 'MB/s', 'of lossless', 'CPU us', 'packets dropped', 'mean bytes'],
    rows,
  )
}

/** One row for each message size and level of `sync`. */
function logTable(results: readonly LogResult[]): string {
  const rows = results.map(({ members, bytes, sync, tutti, ofNone }) => [
    `N = ${members}, ${sync === 'none' ? 'without logs' : `sync: '${sync}'`}`,
    `${bytes} B`,
    ...rateCells(tutti, ofNone),
  ])
  return tableText(['logs', 'size', 'messages/s', 'MB/s', 'of no logs', 'CPU us'], rows)
}

/** One row for `map.set`, and one for each commit protocol. */
function transactionTable(results: readonly TransactionResult[]): string {
  const rows = results.map(({ subject, perSecond, ofMapSet, cpuMicros, latencyMs, heapBytes }) => [
    subject,
    thousands(perSecond),
    percent(ofMapSet),
    micros(cpuMicros),
    latencyMs.toFixed(2),
    [heapBytes[0], heapBytes.at(-1)!].map(bytes => (bytes / 1e6).toFixed(0)).join(' to '),
  ])
  return tableText(['transactions', 'calls/s', 'of map.set', 'CPU us', 'alone, ms', 'heap, MB'], rows)
}

const cells = ({ median, worst }: Spread): string[] => [median.toFixed(0), worst.toFixed(0)]

/** Times are in milliseconds. */
function failoverTable(result: FailoverResult): string {
  const { members, repetitions, failovers, quietGapMs, falseExclusions } = result
  const rows = failovers.map(({ event, viewMs, votersMs, gapMs, views }) => [
    `${event}, N = ${members}`,
    ...cells(viewMs),
    ...(votersMs === undefined ? ['', ''] : cells(votersMs)),
    ...cells(gapMs),
    ...cells(views),
  ])
  const head = ['failover, ms', 'new view', 'worst', 'voters', 'worst', 'gap', 'worst', 'views', 'worst']
  return tableText(
    head,
    rows,
    `medians and worst values of ${repetitions}; gap: longest time between two deliveries, without any event ${cells(quietGapMs).join(', worst ')} ms`,
    `exclusions of members that were alive: ${falseExclusions}`,
  )
}

function byzantineTable(results: readonly ByzantineResult[]): string {
  const rows = results.map(
    ({ name, messagesPerSecond, cpuMicrosPerMessage, gapMs, earlyMegabytes, lateMegabytes }, i) => {
      if (name === 'primary killed') return [name, '', '', '', gapMs.toFixed(0), '']
      const share = i === 0 ? '' : `${Math.round((100 * messagesPerSecond) / results[i - 1].messagesPerSecond)} %`
      const memory = `${earlyMegabytes.toFixed(0)}, ${lateMegabytes.toFixed(0)}`
      return [name, thousands(messagesPerSecond), share, cpuMicrosPerMessage.toFixed(2), gapMs.toFixed(0), memory]
    },
  )
  const legend = 'gap: longest time without a delivery; MB: peak memory in each half of a run'
  return tableText(['byzantine, 1,000 B', 'messages/s', 'of row above', 'CPU µs', 'gap, ms', 'MB'], rows, legend)
}

function sealingTable(results: readonly SealingResult[]): string {
  const rows = results.map(({ name, bytes, messagesPerSecond, cpuMicrosPerMessage, cpuRatio }) => [
    name,
    thousands(bytes),
    thousands(messagesPerSecond),
    cpuMicrosPerMessage.toFixed(2),
    cpuRatio.toFixed(2),
  ])
  return tableText(['encryption', 'bytes', 'messages/s', 'CPU µs', 'CPU / plain'], rows)
}

function scaleTable(points: readonly ScalePoint[]): string {
  const rows = points.map(point => [
    thousands(point.members),
    point.votersMax ?? 'all',
    thousands(point.startMs),
    thousands(point.idlePacketsPerSecond),
    (point.idleBytesPerSecond / 1_000).toFixed(1),
    point.lossless.reports.toFixed(2),
    thousands(point.lossless.messagesPerSecond),
    thousands(point.lossy.messagesPerSecond),
    thousands(point.viewChangeMs),
  ])
  const names = [
    'members',
    'voters',
    'start ms',
    'idle packets/s',
    'kB/s',
    'reports',
    'messages/s',
    'at 1 % loss',
    'new view ms',
  ]
  return tableText(names, rows)
}
