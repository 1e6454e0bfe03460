// A process of real-programs.ts, in any build. It answers each command with its result, or with the code of its error.
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const { root, ...options } = JSON.parse(process.argv[2])
const load = entry => import(pathToFileURL(createRequire(`${root}/package.json`).resolve(entry)).href)
setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')
let warnings = 0
let group
let orders

const open = async name => (await load('tutti/map')).ReplicatedMap.open(group, name)

async function fill(map, count) {
  for (let first = 0; first < count; first += 200)
    await Promise.all(Array.from({ length: 200 }, (_, i) => map.set(`order ${first + i}`, `${i}`.padEnd(4_000, 'x'))))
  return map.size
}

const commands = {
  async join() {
    const { join } = await load('tutti')
    group = await join('shop', { ...options, waiting() {} })
    group.on('error', ({ message }) => console.error(message))
    return 'joined'
  },
  async open() {
    orders = await open('orders')
    return orders.size
  },
  fill: count => fill(orders, count),
  async order(key) {
    await orders.set(key, 'new')
    return orders.get(key)
  },
  /** Fills the heap up to that size for one turn. The collection makes the peak the same in every run. */
  async render(mebibytes) {
    collect()
    const length = (mebibytes * 2 ** 20 - process.memoryUsage().heapUsed) >> 18
    Array.from({ length }, (_, row) => Array(2 ** 15).fill(row))
    await delay(100)
    return 'rendered'
  },
  async record(days, count) {
    for (let day = 0; day < days; day++) await fill(await open(`day ${day}`), count)
    await group.checkpoint()
    await group.leave()
    return 'recorded'
  },
  async report(days) {
    let count = 0
    for (let day = 0; day < days; day++) {
      const map = await open(`day ${day}`)
      count += map.size
      map.close()
    }
    return count
  },
  async serve() {
    const [{ Server }, { createAdapter }, { TuttiStore }] = await Promise.all([
      import('socket.io'),
      load('tutti/socket.io'),
      load('tutti/rate-limit'),
    ])
    await new TuttiStore(group).resetAll()
    return new Server({ adapter: createAdapter(group) }).sockets.adapter.serverCount()
  },
  warnings: () => warnings,
}

process.on('warning', ({ name }) => name === 'TuttiWarning' && warnings++)
process.on('message', async ([command, ...args]) => {
  try {
    process.send(await commands[command](...args))
  } catch (error) {
    process.send(error.code ?? error.message)
  }
})
process.on('disconnect', () => process.exit())
