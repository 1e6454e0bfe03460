import { ReplicatedMap } from 'tutti/map'
import { costOf, range, spentOn, times } from '../cost.mjs'
import { fillMap, OPEN_MAPS, openMaps, orderOf, scattered } from '../data.mjs'

const KEYS = { of: 'keys', sizes: [300, 60_000] }

const onKeys = (name, operate) => ({
  name,
  ...KEYS,
  async measure(bed, keys) {
    const [map] = await bed.maps(1)
    await fillMap(map, keys)
    return costOf(i => operate(map, `key/${scattered(i, keys)}`), { inFlight: 50 })
  },
})

/** Two members have a copy each, and Redis has one. */
const besideRedis = (name, makeValue, encode) => ({
  name,
  of: 'bytes',
  sizes: [250, 100_000],
  peer: 'Redis',
  async measure(bed, bytes) {
    const [map] = await bed.maps(2)
    const value = makeValue(bytes)
    const costOfSet = (set, clock) => costOf(i => set(`key/${i % 16}`), { inFlight: 8, clock })
    return {
      value: await costOfSet(key => map.set(key, value)),
      peer: await bed.withRedis((connect, clock) => {
        const redis = connect()
        return costOfSet(key => redis.set(key, encode(value)), clock)
      }),
    }
  },
})

export const MAPS = [
  onKeys('map: get', (map, key) => map.get(key)),
  onKeys('map: set', (map, key) => map.set(key, { stock: 0 })),
  onKeys('map: update', (map, key) => map.update(key, ({ stock }) => ({ stock: stock + 1 }))),
  besideRedis('map: set an object', orderOf, JSON.stringify),
  besideRedis('map: set a string', bytes => 'x'.repeat(bytes), String),
  {
    name: 'map: set a watched key',
    of: 'watchers',
    sizes: [20, 12_000],
    async measure(bed, watchers) {
      const [map] = await bed.maps(1)
      const watches = range(watchers).map(i => map.watch({ prefix: `user/${i}/` })[Symbol.asyncIterator]())
      const change = i => Promise.all([watches[i].next(), map.set(`user/${i}/seen`, Math.random())])
      await Promise.all(range(watchers).map(change))
      return costOf(i => change(i % watchers), { inFlight: 10 })
    },
  },
  {
    name: 'map: a client opens it, for each entry',
    of: 'keys',
    sizes: [15_000, 90_000],
    async measure(bed, keys) {
      await fillMap((await bed.maps(1))[0], keys)
      const client = await bed.member('client', { voter: false })
      return (await spentOn(() => ReplicatedMap.open(client, 'main'))) / keys
    },
  },
  {
    name: 'map: open and close one more',
    ...OPEN_MAPS,
    async measure(bed, maps) {
      const [group] = await bed.servers(1)
      await openMaps(group, maps)
      return costOf(async i => (await ReplicatedMap.open(group, `visitor ${i}`)).close(), { inFlight: 10 })
    },
  },
  {
    name: 'state machine: send with an id',
    of: 'earlier ids',
    sizes: [300, 60_000],
    async measure(bed, ids) {
      const [group] = await bed.servers(1)
      const replica = await group.replicate('sum', { initial: () => 0, apply: (sum, amount) => sum + amount })
      await times(ids, i => replica.send(1, { id: `old ${i}` }))
      return costOf(i => replica.send(1, { id: `new ${i}` }), { inFlight: 50 })
    },
  },
]
