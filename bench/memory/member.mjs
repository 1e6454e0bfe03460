// A process of the section `memory`. It answers each command with the command's result.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { liveMemory } from '../size/meters.mjs'

const IN_FLIGHT = 300
const READS = 5_000_000

const { group: name, options } = JSON.parse(process.argv[2])
const lines = Array.from({ length: 100 }, (_, item) => ({ item, n: 1 }))
const VALUES = {
  order: () => ({ lines }),
  small: id => ({ id, name: `guest ${id}`, email: `guest${id}@example.com`, balance: id + 0.5 }),
}
let group
let map

async function secondsOf(act) {
  const beginMs = performance.now()
  await act()
  return (performance.now() - beginMs) / 1_000
}

const commands = {
  async open() {
    group = await join(name, { interface: '127.0.0.1', failureTimeoutMs: 20_000, waiting: () => {}, ...options })
    return secondsOf(async () => (map = await ReplicatedMap.open(group, 'data')))
  },
  async write(kind, count, keys = count) {
    let next = 0
    const loop = async () => {
      while (next < count) await map.set(`key ${next % keys}`, VALUES[kind](next++))
    }
    return count / (await secondsOf(() => Promise.all(Array.from({ length: IN_FLIGHT }, loop))))
  },
  async readOnce() {
    let count = 0
    for (const _ of map.values()) if (++count % 100 === 0) await nextTurn()
    return count
  },
  async readOften() {
    const keys = [...map.keys()]
    let sum = 0
    const seconds = await secondsOf(() => {
      for (let i = 0; i < READS; i++) sum += map.get(keys[(i * 7) % keys.length]).id
    })
    return sum && READS / seconds
  },
  checkpoint: () => secondsOf(() => group.checkpoint()),
  megabytes() {
    const { heapBytes, bufferBytes } = liveMemory()
    return (heapBytes + bufferBytes) / 1e6
  },
}

process.on('message', async ([command, ...args]) => process.send(await commands[command](...args)))
process.on('disconnect', () => process.exit())
process.send('ready')
