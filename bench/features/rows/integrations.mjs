import { once } from 'node:events'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { observe } from 'tutti/observe'
import { TuttiStore } from 'tutti/rate-limit'
import { LOOPBACK } from '../../../build/bench/feed/brokers.js'
import { costOf, EventCount, range, spentOn, times } from '../cost.mjs'
import { openMaps, orderOf, scattered } from '../data.mjs'

const WINDOW_MS = 60_000
/** The limiter gets that many keys, and then time to share them. */
const BURST_KEYS = 3_000
const SHARING_MS = 25
const BURST_MESSAGES = 200

export const INTEGRATIONS = [
  {
    name: 'rate limit: a new key as old ones expire',
    of: 'keys in a window',
    sizes: [9_000, 150_000],
    async measure(bed, windowKeys) {
      const store = new TuttiStore((await bed.servers(1))[0])
      store.init({ windowMs: WINDOW_MS })
      await store.resetAll()
      // The keys drive the time of day, so a window has the same keys on every machine.
      const { now } = Date
      const startMs = now()
      let keys = 0
      Date.now = () => startMs + Math.floor((keys * WINDOW_MS) / windowKeys)
      bed.onStop(() => Object.assign(Date, { now }))
      bed.onStop(() => store.shutdown())
      const burst = async () => {
        for (const _ of range(BURST_KEYS)) store.increment(`client ${keys++}`)
        await sleep(SHARING_MS)
        await store.resetKey('nobody')
      }
      const window = () => times(windowKeys / BURST_KEYS, burst, 1)
      await window()
      return (await spentOn(window)) / windowKeys
    },
  },
  {
    name: 'mqemitter: emit',
    of: 'listeners',
    sizes: [20, 12_000],
    async measure(bed, count) {
      const { MQEmitterTutti } = await import('tutti/mqemitter')
      const emitter = new MQEmitterTutti((await bed.servers(1))[0])
      for (const i of range(count)) emitter.on(`device/${i}/+`, (_message, done) => done())
      const emit = i => new Promise(done => emitter.emit({ topic: `device/${scattered(i, count)}/level` }, done))
      return costOf(emit, { inFlight: 50 })
    },
  },
  {
    name: 'Socket.IO: emit to another server',
    of: 'bytes',
    sizes: [250, 20_000],
    async measure(bed, bytes) {
      const [{ Server }, { createAdapter }] = await Promise.all([import('socket.io'), import('tutti/socket.io')])
      const [sender, receiver] = (await bed.servers(2)).map(group => new Server({ adapter: createAdapter(group) }))
      while ((await sender.of('/').adapter.serverCount()) < 2) await sleep(10)
      const received = new EventCount()
      receiver.on('order', received.addOne)
      const order = orderOf(bytes)
      const burst = () => times(BURST_MESSAGES, () => sender.serverSideEmit('order', order))
      return (await costOf(() => received.after(BURST_MESSAGES, burst))) / BURST_MESSAGES
    },
  },
  {
    name: 'export: a message to a Redis stream',
    of: 'bytes',
    sizes: [250, 20_000],
    measure: (bed, bytes) =>
      bed.withRedis(async (connect, clock) => {
        const { exportTo, redisStream } = await import('tutti/export')
        const [group] = await bed.servers(1, { receive: false })
        const redis = connect()
        const exporting = exportTo(group, redisStream(redis, 'orders'))
        bed.onStop(() => exporting.close())
        const data = Buffer.alloc(bytes)
        let sent = 0
        const burst = async () => {
          await times(BURST_MESSAGES, () => group.send(data, { order: 'total', safe: true }))
          sent += BURST_MESSAGES
          while ((await redis.xlen('orders')) < sent) await sleep(5)
        }
        return (await costOf(burst, { clock })) / BURST_MESSAGES
      }),
  },
  {
    name: 'observe: scrape the metrics, for each map',
    of: 'open maps',
    sizes: [100, 2_000],
    async measure(bed, maps) {
      const [group] = await bed.servers(1)
      await openMaps(group, maps)
      const server = createServer(observe(group)).listen(0, LOOPBACK)
      await once(server, 'listening')
      bed.onStop(() => server.close())
      const scrape = async () => (await fetch(`http://${LOOPBACK}:${server.address().port}/metrics`)).bytes()
      await scrape()
      return (await costOf(scrape)) / maps
    },
  },
]
