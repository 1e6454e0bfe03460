// A member process with a state machine, a map and a bus. It answers each command with the command's result.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const IN_FLIGHT = 300

const { build, ...options } = JSON.parse(process.argv[2])
const { resolve } = createRequire(build === undefined ? import.meta.url : `${build}/package.json`)
const load = entry => import(pathToFileURL(resolve(entry)).href)
const prefix = randomUUID().slice(0, 28)
let group
let calls
let lastId = 0

const SHOP = {
  initial: () => ({ sold: 0 }),
  apply(state, { count, asks }, { reply }) {
    state.sold += count
    if (asks) reply({ sold: state.sold })
  },
}

const orderOf = id => ({ id, owner: `trader ${id % 100}`, price: 100 + (id % 50), left: 10 })

const commands = {
  async open() {
    const [{ join }, { ReplicatedMap }, { TopicBus }] = await Promise.all(['tutti', 'tutti/map', 'tutti/bus'].map(load))
    group = await join('machines', { ...options, expect: 3, failureTimeoutMs: 10_000, waiting: () => {} })
    const [shop, map] = await Promise.all([group.replicate('shop', SHOP), ReplicatedMap.open(group, 'data')])
    const bus = new TopicBus(group)
    bus.subscribe('prices', () => {})
    calls = {
      plain: () => shop.send({ count: 1, asks: false }),
      id: () => shop.send({ count: 1, asks: true }, { id: prefix + (1e7 + ++lastId) }),
      set: () => map.set('key', 1),
      publish: () => bus.publish('prices', 1),
    }
  },
  async repeat({ call, count }) {
    const beginMs = performance.now()
    const loop = async () => {
      while (count-- > 0) await calls[call]()
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
    return { ms: performance.now() - beginMs }
  },
  heap() {
    setFlagsFromString('--expose-gc')
    // The second collection waits until the first has freed its buffers.
    runInNewContext('gc(); gc()')
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return { megabytes: (heapUsed + arrayBuffers) / 1e6 }
  },
  /** The first member creates the book, and the others receive its snapshot. */
  async book({ orders, keeps }) {
    const beginMs = performance.now()
    const initial = () => new Map(Array.from({ length: orders }, (_, id) => [id, orderOf(id)]))
    const book = await group.replicate('book', { initial, apply() {} })
    if (!keeps) book.close()
    return { ms: performance.now() - beginMs }
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
