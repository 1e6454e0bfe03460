import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ReplicatedMap } from 'tutti/map'
import { type Protocol, transactions } from 'tutti/transactions'
import { joinOthers } from './joining.js'

export interface TransactionSettings {
  readonly group: string
  readonly port: number
  readonly name: string
  readonly names: readonly string[]
  readonly protocols: readonly Protocol[]
}

/** A load is answered with the calls per second, and 'usage' with a `Usage`. */
export type TransactionCommand =
  'usage' | { readonly subject: Protocol | 'map.set'; readonly seconds: number; readonly inFlight: number }

export interface Usage {
  /** The CPU time since the last 'usage' command. */
  readonly cpuMicros: number
  /** The size of the heap after a garbage collection. */
  readonly heapBytes: number
}

const PART = { account: 'ann', cents: 300 }
const KEYS = 1_000

/** A participant whose handlers do nothing. On command, it keeps a number of calls in flight. */
async function main({ group: groupName, port, name, names, protocols }: TransactionSettings): Promise<void> {
  setFlagsFromString('--expose-gc')
  const collectGarbage: () => void = runInNewContext('gc')
  process.on('disconnect', () => process.exit())
  const group = await joinOthers(groupName, {
    name,
    port,
    interface: '127.0.0.1',
    expect: names.length,
    failureTimeoutMs: 10_000,
  })
  const map = await ReplicatedMap.open(group, 'accounts')
  const parts = Object.fromEntries(names.map(each => [each, PART]))
  const calls: Record<string, (nth: number) => Promise<unknown>> = {
    'map.set': nth => map.set(`key-${nth % KEYS}`, PART),
  }
  for (const protocol of protocols) {
    const opened = await transactions(group, protocol, { prepare() {}, commit() {}, abort() {} }, { protocol })
    await opened.waitFor(names)
    calls[protocol] = () => opened.transaction(parts)
  }
  let cpu = process.cpuUsage()
  process.on('message', async (command: TransactionCommand) => {
    if (command !== 'usage')
      return void process.send!(await load(calls[command.subject], command.seconds, command.inFlight))
    const { user, system } = process.cpuUsage(cpu)
    collectGarbage()
    cpu = process.cpuUsage()
    process.send!({ cpuMicros: user + system, heapBytes: getHeapStatistics().used_heap_size } satisfies Usage)
  })
  process.send!(0)
}

async function load(call: (nth: number) => Promise<unknown>, seconds: number, inFlight: number): Promise<number> {
  const startMs = performance.now()
  let count = 0
  const lane = async (): Promise<void> => {
    do await call(count++)
    while (performance.now() - startMs < seconds * 1_000)
  }
  await Promise.all(Array.from({ length: inFlight }, lane))
  return (1_000 * count) / (performance.now() - startMs)
}

await main(JSON.parse(process.argv[2]))
