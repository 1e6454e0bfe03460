import { Command } from 'commander'
import { type QuickResult, runQuick } from 'tutti/bench'
import { version } from '../../base/version.js'
import { thousands } from '../columns.js'
import { fixed, machine, tableText, warnIfBusy, withProgress } from './output.js'

const RUNS = 5
const SECONDS = 60

export function quickCommand(): Command {
  return new Command('quick')
    .description('throughput by order, latency and one failover, in about a minute')
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nExample:\n  tutti bench quick')
    .action(benchQuickly)
}

export async function benchQuickly({ json }: { readonly json?: boolean }): Promise<void> {
  await warnIfBusy()
  const result = await withProgress('quick', RUNS, SECONDS, runQuick)
  process.stdout.write(json ? `${JSON.stringify({ version, machine: machine(), ...result })}\n` : tableOf(result))
}

const ORDERS = { fifo: 'FIFO', causal: 'causal', total: 'total' } as const

function tableOf(result: QuickResult): string {
  const { members, bytes, messagesPerSecond, megabytesPerSecond, spread, isNative, latency, failoverMs } = result
  const { cpu = 'an unknown processor', cpus, node } = machine()
  const rows = (Object.keys(ORDERS) as (keyof typeof ORDERS)[]).map(order => [
    `${ORDERS[order]} order`,
    thousands(messagesPerSecond[order]),
    `${thousands(spread[order].min)} to ${thousands(spread[order].max)}`,
    fixed(megabytesPerSecond[order], 1),
  ])
  return tableText(
    [`${members} members`, 'messages/s', 'spread', 'MB/s'],
    rows,
    '',
    `Latency in total order: median ${latency.p50Ms.toFixed(2)} ms, 99th percentile ${latency.p99Ms.toFixed(2)} ms`,
    `From kill -9 of the oldest member to the new view: ${thousands(failoverMs)} ms`,
    '',
    `Node.js ${node.slice(1)} on ${cpus} × ${cpu.trim()}`,
    `Fast path (Linux with the package koffi): ${isNative ? 'yes' : 'no'}`,
    `The rates are what each warmed-up member receives while all send messages of ${thousands(bytes)} bytes.`,
    '`tutti bench all` runs every workload, in about 20 minutes.',
  )
}
