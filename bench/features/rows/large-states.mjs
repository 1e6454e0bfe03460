import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ReplicatedMap } from 'tutti/map'
import { costOf, threadMicros, times } from '../cost.mjs'
import { fillMap } from '../data.mjs'

const BYZANTINE_MEMBERS = 4
const TEXT = 'x'.repeat(240)

/** The heap and the buffers that a garbage collection leaves. */
function liveBytes() {
  setFlagsFromString('--expose-gc')
  // Otherwise dead buffers still count when a collection returns.
  setFlagsFromString('--no-concurrent-array-buffer-sweeping')
  runInNewContext('gc')()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

async function growthBy(work) {
  const before = liveBytes()
  await work()
  return liveBytes() - before
}

export const LARGE_STATES = [
  {
    name: 'large state: memory of a map entry',
    of: 'keys',
    sizes: [50_000, 500_000],
    figure: 'bytes',
    needsWarmUp: false,
    async measure(bed, keys) {
      const [map] = await bed.maps(1)
      return (await growthBy(() => fillMap(map, keys))) / keys
    },
  },
  {
    name: 'large state: memory of a Byzantine entry',
    of: 'keys of 240 B',
    sizes: [10_000, 100_000],
    figure: 'bytes',
    needsWarmUp: false,
    async measure(bed, keys) {
      const groups = await bed.byzantineMembers(BYZANTINE_MEMBERS, { hasLog: true })
      const [map] = await Promise.all(groups.map(group => ReplicatedMap.open(group, 'main')))
      return (await growthBy(() => times(keys, i => map.set(`key/${i}`, TEXT)))) / keys / BYZANTINE_MEMBERS
    },
  },
  {
    name: 'large state: longest stall of a growing map',
    of: 'keys',
    // V8 rehashes a map when its size passes a power of two.
    sizes: [70_000, 1_100_000],
    async measure(bed, keys) {
      const [map] = await bed.maps(1)
      let lastMicros = threadMicros()
      let longestMicros = 0
      await times(keys, async i => {
        await map.set(`key/${i}`, i)
        const nowMicros = threadMicros()
        longestMicros = Math.max(longestMicros, nowMicros - lastMicros)
        lastMicros = nowMicros
      })
      return longestMicros
    },
  },
  {
    name: 'large state: checkpoint of a state machine',
    of: 'objects',
    sizes: [100_000, 1_000_000],
    async measure(bed, objects) {
      const [group] = await bed.servers(1, { hasLog: true })
      const replica = await group.replicate('stock', {
        initial: () => new Map(),
        apply(items, { count, stock }) {
          for (let i = 0; i < count; i++) items.set(`key/${i}`, { stock: stock + i })
        },
      })
      // An initial value of this size would not fit into a message.
      await replica.send({ count: objects, stock: 0 })
      // Without a change, a checkpoint would have nothing to encode.
      return costOf(stock => replica.send({ count: 1, stock }).then(() => group.checkpoint()))
    },
  },
]
