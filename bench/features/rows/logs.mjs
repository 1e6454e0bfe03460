import { ReplicatedMap } from 'tutti/map'
import { costOf, processMicros, spentOn, times } from '../cost.mjs'
import { fillMegabytes, orderOf } from '../data.mjs'

const MEGABYTES = { of: 'MB', sizes: [4, 45] }
const MESSAGES = { of: 'logged messages', sizes: [14_000, 80_000] }
const ALL_THREADS = { clock: processMicros }
const ORDER = orderOf(250)
/** Like a backup, the copy is made by a new process, and its bytes pass through that process. */
const COPY = `const [, dir, copy] = process.argv
for (const entry of fs.readdirSync(dir, { withFileTypes: true }))
  if (entry.isFile()) fs.appendFileSync(copy, fs.readFileSync(path.join(dir, entry.name)))`

const withHistory = (name, measure) => ({
  name,
  ...MESSAGES,
  async measure(bed, count) {
    const [bus] = await bed.buses(1, { hasLog: true })
    await times(count, () => bus.publish('orders.new', ORDER), 2_000)
    return measure(bus, count)
  },
})

/** Returns the cursor after that many messages. */
async function read(bus, from, count) {
  let left = count
  for await (const { cursor } of bus.subscribe('orders.*', { from })) if (--left === 0) return cursor
}

const besideCopy = (name, measure) => ({
  name,
  ...MEGABYTES,
  peer: 'file copy',
  async measure(bed, megabytes) {
    const [group] = await bed.servers(1, { hasLog: true })
    await fillMegabytes(await ReplicatedMap.open(group, 'main'), megabytes)
    const value = await measure(bed, group)
    await group.leave()
    return { value, peer: await bed.node('-e', COPY, `${bed.dir}/s0`, `${bed.dir}/copy`).ended() }
  },
})

export const LOGS = [
  withHistory('log: durable publish', bus =>
    costOf(() => bus.publish('orders.new', ORDER, { durable: true }), { inFlight: 200, ...ALL_THREADS }),
  ),
  withHistory(
    'log: subscribe from start, for each message',
    async (bus, count) => (await costOf(() => read(bus, 'start', count), ALL_THREADS)) / count,
  ),
  withHistory('log: subscribe from a cursor', async (bus, count) => {
    const cursor = await read(bus, 'start', count / 2)
    return costOf(() => read(bus, cursor, 1), ALL_THREADS)
  }),
  {
    name: 'log: reopen a map of one entry',
    of: 'MB of other data',
    sizes: [1, 45],
    async measure(bed, megabytes) {
      const [group] = await bed.servers(1, { hasLog: true })
      const visit = async () => {
        const cart = await ReplicatedMap.open(group, 'cart')
        await cart.increment('apples')
        await cart.close()
      }
      await visit()
      await fillMegabytes(await ReplicatedMap.open(group, 'main'), megabytes)
      return costOf(visit, ALL_THREADS)
    },
  },
  besideCopy('log: restart and open a map', async (bed, group) => {
    await group.leave()
    return spentOn(() => bed.maps(1, { hasLog: true }), processMicros)
  }),
  besideCopy('log: backup of a running group', async bed => {
    const serverMicros = processMicros()
    return (await bed.joining('backup', `${bed.dir}/backup`).ended()) + processMicros() - serverMicros
  }),
]
