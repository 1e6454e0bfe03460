/* What `tutti bench` and its subcommands share in printing progress and results. */
import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BenchOutput } from 'tutti/bench'
import { columns } from '../../base/columns.js'
import { thousands } from '../columns.js'
import { styler } from '../terminal.js'

/** Reports one run of a workload. */
export type ReportRun = (text: string) => void

/** Shows progress on standard error: one line that changes on a terminal, else one line for each run. */
export async function withProgress<T>(
  workload: string,
  runs: number,
  seconds: number,
  measure: (step: ReportRun) => Promise<T>,
): Promise<T> {
  const { stderr } = process
  let done = 0
  stderr.write(`${workload}: ${runs} runs, about ${Math.ceil(seconds)} s\n`)
  const result = await measure(text => {
    const line = `${++done}/${runs}  ${text}`
    stderr.write(stderr.isTTY ? `\r\x1b[K${line}` : `${line}\n`)
  })
  if (stderr.isTTY) stderr.write('\r\x1b[K')
  return result
}

const SAMPLE_MS = 300
const BUSY_SHARE = 0.25

/** Samples the processors, because the load average is a minute old, and Windows has none. */
export async function warnIfBusy(): Promise<void> {
  const before = cpuTimes()
  await sleep(SAMPLE_MS)
  const [usedMs, idleMs] = cpuTimes().map((ms, i) => ms - before[i])
  const share = usedMs / (usedMs + idleMs)
  if (share >= BUSY_SHARE)
    process.stderr.write(
      `warning: this machine is ${Math.round(100 * share)} % busy already, so the results may be far too low\n`,
    )
}

const cpuTimes = (): number[] =>
  cpus().reduce(([used, idle], { times }) => [used + times.user + times.nice + times.sys, idle + times.idle], [0, 0])

export function machine(): BenchOutput['machine'] & { readonly platform: string } {
  const [cpu] = cpus()
  return { cpu: cpu?.model, cpus: cpus().length, node: process.version, platform: process.platform }
}

export type TableRow = readonly (string | number)[]

export function tableText(head: TableRow, rows: readonly TableRow[], ...notes: string[]): string {
  const [first, ...rest] = columns([head, ...rows])
  return [styler(process.stdout)('bold', first), ...rest, ...notes].map(line => `${line}\n`).join('')
}

export const fixed = (value: number, digits: number): string =>
  value >= 100 ? thousands(value) : value.toFixed(digits)
export const percent = (share: number | undefined): string => (share === undefined ? '' : fixed(100 * share, 1))
