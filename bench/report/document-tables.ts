import type { Spread } from '../harness/figures.js'
import type { Program } from '../harness/settings.js'
import { nameOf, type WorkloadResult } from '../harness/throughput.js'
import type { ProgramResult } from '../workloads/api-styles.js'
import type { FailoverResult } from '../workloads/failover.js'
import type { LatencyResult } from '../workloads/latency.js'
import type { LossResult } from '../workloads/loss.js'
import type { BenchReport } from './report.js'

type Rows = readonly (readonly string[])[]

const PROGRAMS: Readonly<Record<Program, string>> = {
  batch: '`batch` listener',
  message: '`message` listener',
  iterator: '`for await`',
  awaited: '`message` listener, `await send`',
}

/** Replaces each table of `page` whose workload is in `report`. The line before a table names it: `<!-- w1 -->`. */
export function pageWith(page: string, { programs, results, latency, failover, loss }: BenchReport): string {
  const throughput = results.filter(({ workload }) => workload !== 'W2')
  const orders = results.filter(({ workload }) => workload === 'W2')
  const tables: Record<string, Rows | undefined> = {
    w0: programs.length > 0 ? programRows(programs) : undefined,
    w1: throughput.length > 0 ? throughputRows(throughput) : undefined,
    w2: orders.length > 0 ? orderRows(orders) : undefined,
    w3: latency && latencyRows(latency),
    w4: failover && failoverRows(failover),
    w5: loss === undefined || 'skipped' in loss ? undefined : lossRows(loss),
  }
  return page.replace(/(<!-- (w\d) -->\n)(?:\|.*\n)+/g, (old, mark, name) => {
    const rows = tables[name]
    return rows === undefined ? old : mark + markdown(rows)
  })
}

function programRows(results: readonly ProgramResult[]): Rows {
  const rows = results.map(({ bytes, program, tutti, ofBatch }) => [
    `${PROGRAMS[program]}, ${sizeOf(bytes)}`,
    rounded(tutti.messagesPerSecond),
    percent(ofBatch),
    tutti.cpuMicrosPerMessage.toFixed(2),
  ])
  return [['', 'messages/s', 'of the `batch` listener', 'CPU µs'], ...rows]
}

function throughputRows(results: readonly WorkloadResult[]): Rows {
  const rows = results.map(({ members, senders, bytes, tutti, ceiling, ratio, cpuRatio }) => [
    `${senders === members ? 'four to four' : 'one to one'}, ${sizeOf(bytes)}`,
    rounded(tutti.messagesPerSecond),
    rounded(tutti.megabytesPerSecond),
    rounded(ceiling.messagesPerSecond),
    percent(ratio),
    tutti.cpuMicrosPerMessage.toFixed(2),
    cpuRatio.toFixed(1),
  ])
  const head = ['', 'messages/s', 'MB/s', 'ceiling, messages/s', 'of the ceiling', 'CPU µs', 'times the ceiling']
  return [head, ...rows]
}

function orderRows(results: readonly WorkloadResult[]): Rows {
  const sizes = [...new Set(results.map(({ bytes }) => bytes))]
  const names = [...new Set(results.map(nameOf))]
  const rows = sizes.map(bytes => [
    sizeOf(bytes),
    ...results
      .filter(result => result.bytes === bytes)
      .map(({ tutti, ofFifo }) => `${rounded(tutti.messagesPerSecond)} (${percent(ofFifo)})`),
  ])
  return [['messages/s (of FIFO order)', ...names], ...rows]
}

function latencyRows({ echo, points }: LatencyResult): Rows {
  const rows = points.map(({ load, p50Ms, p99Ms }) => [
    load === 0 ? 'no load' : `load of ${percent(load)}`,
    p50Ms.toFixed(2),
    p99Ms.toFixed(2),
  ])
  return [['ms', 'p50', 'p99'], ['bare port, round trip', echo.p50Ms.toFixed(3), echo.p99Ms.toFixed(3)], ...rows]
}

function failoverRows({ failovers, quietGapMs }: FailoverResult): Rows {
  const cell = ({ median, worst }: Spread) => `${median.toFixed(0)} (${worst.toFixed(0)})`
  const rows = failovers.map(({ event, viewMs, votersMs, gapMs }) => [
    event,
    cell(viewMs),
    votersMs === undefined ? '' : cell(votersMs),
    cell(gapMs),
  ])
  const head = ['ms, median (worst)', 'last member has the new view', 'new members vote', 'longest gap']
  return [head, ['no event', '', '', cell(quietGapMs)], ...rows]
}

function lossRows({ points }: LossResult): Rows {
  const losses = [...new Set(points.map(({ lossPercent }) => lossPercent))]
  const names = [...new Set(points.map(nameOf))]
  const rows = names.map(name => [
    name,
    ...points
      .filter(point => nameOf(point) === name)
      .map(({ tutti, ofLossless }) => `${rounded(tutti.messagesPerSecond)} (${percent(ofLossless)})`),
  ])
  return [['messages/s (of no loss)', ...losses.map(loss => `${loss} % loss`)], ...rows]
}

function markdown([head, ...rows]: Rows): string {
  const lines = [head, head.map((_, i) => (i === 0 ? '---' : '---:')), ...rows]
  return lines.map(cells => `| ${cells.join(' | ')} |\n`).join('')
}

const sizeOf = (bytes: number): string => `${bytes.toLocaleString('en-US')} B`
const percent = (share: number): string => `${(share * 100).toFixed(0)} %`
/** Three digits: the measurement is not more precise. */
const rounded = (value: number): string => Number(value.toPrecision(3)).toLocaleString('en-US')
