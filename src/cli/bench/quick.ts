import { Command } from 'commander'
import { type QuickResult, runQuick } from 'tutti/bench'
import { version } from '../../base/version.js'
import { thousands } from '../columns.js'
import { machine, tableText, warnIfBusy, withProgress } from './output.js'

const RUNS = 5
const SECONDS = 30

export function quickCommand(): Command {
  return new Command('quick')
    .description('throughput by order, latency and one failover, in half a minute')
    .option('--json', 'print one JSON object')
    .addHelpText('after', '\nExample:\n  tutti bench quick')
    .action(benchQuickly)
}

export async function benchQuickly({ json }: { readonly json?: boolean }): Promise<void> {
  await warnIfBusy()
  const result = await withProgress('quick', RUNS, SECONDS, runQuick)
  process.stdout.write(json ? `${JSON.stringify({ version, machine: machine(), ...result })}\n` : tableOf(result))
}

function tableOf({ members, bytes, messagesPerSecond: rates, latency, failoverMs }: QuickResult): string {
  const rows = [
    ['messages/s in FIFO order', thousands(rates.fifo)],
    ['messages/s in causal order', thousands(rates.causal)],
    ['messages/s in total order', thousands(rates.total)],
    ['latency in total order: median, ms', latency.p50Ms.toFixed(2)],
    ['latency in total order: 99th percentile, ms', latency.p99Ms.toFixed(2)],
    ['from kill -9 of the oldest member to the new view, ms', thousands(failoverMs)],
  ]
  return tableText(
    [`${members} members on this machine`, 'result'],
    rows,
    '',
    `The rates are what each member receives while all send messages of ${thousands(bytes)} bytes.`,
    '`tutti bench all` runs every workload, in about 20 minutes.',
  )
}
