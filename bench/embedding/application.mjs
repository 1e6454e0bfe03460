// A process of the application. It answers each command of measure.mjs with the command's result.
import { setTimeout as delay } from 'node:timers/promises'
import { CLIENTS } from '../stores/clients.mjs'
import { block, LOADS } from './loads.mjs'

const { library, options, keys, valueBytes } = JSON.parse(process.argv[2])
// Loading takes much CPU time, which a joiner on another host would not take from the caller.
await import(library === 'etcd' ? 'etcd3' : 'tutti/map')
let store
let writes = 0

async function timedWrite() {
  const beginMs = performance.now()
  await store.set(`key${++writes % keys}`, String(writes).padEnd(valueBytes, 'x'))
  return performance.now() - beginMs
}

const commands = {
  async connect() {
    // A joiner is expected to wait for the stalled client.
    store = await CLIENTS[library]({ ...options, waiting() {} })
    await timedWrite()
  },
  disconnect: () => store.disconnect(),
  isLeader: () => store.isLeader(),
  stall: block,
  async warmUp(seconds) {
    for (const untilMs = performance.now() + 1_000 * seconds; performance.now() < untilMs;) await timedWrite()
  },
  /** Works for that time. The process with rank 0 also starts writes, and returns the duration of each. */
  async run({ load, rank, seed, seconds, perSecond }) {
    const untilMs = performance.now() + 1_000 * seconds
    const working = LOADS[load].work({ rank, untilMs, seed })
    const durationsMs = []
    for (; rank === 0 && performance.now() < untilMs; await delay(1_000 / perSecond)) durationsMs.push(timedWrite())
    await working
    return Promise.all(durationsMs)
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
