import type { Order } from 'tutti'
import { columns } from '../../src/base/columns.js'
import type { ListenerKind } from './pair.js'
import { measure, type Subject } from './stopwatch.js'
import { alternating, delivering, down, judging, packing, receiving } from './subjects.js'

/**
 * Measures the functions of the hot path one by one, in one thread and without sockets. `npm run bench:micro`, or after
 * a build:
 *
 *     node --expose-gc build/bench/micro/run.js [ORDER]
 */
const ORDER = (process.argv[2] ?? 'fifo') as Order
const SIZES = [100, 1000]
const APIS: ListenerKind[] = ['batch', 'message']

function report(subject: Subject): string[] {
  const { name, nanoseconds, heapBytes, arrayBytes } = measure(subject)
  process.stderr.write(process.stderr.isTTY ? `\r\x1b[K${name}` : `${name}\n`)
  return [name, nanoseconds.toFixed(1), heapBytes.toFixed(0), arrayBytes.toFixed(0)]
}

async function main(): Promise<void> {
  const rows = [judging(false), judging(true), ...SIZES.map(packing)].map(report)
  for (const bytes of SIZES) for (const api of APIS) rows.push(report(await down(bytes, api, ORDER)))
  for (const bytes of SIZES) rows.push(report(await receiving(bytes, 'batch', ORDER)))
  for (const bytes of SIZES) for (const api of APIS) rows.push(report(await delivering(bytes, api, ORDER)))
  for (const channels of [1, 2, 1_000]) rows.push(report(await alternating(channels, ORDER)))
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
  const head = ['per message or packet', 'ns', 'heap bytes', 'array bytes']
  process.stdout.write(
    columns([head, ...rows])
      .map(line => `${line}\n`)
      .join(''),
  )
}

await main()
