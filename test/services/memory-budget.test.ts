import { inspect } from 'node:util'
import * as fc from 'fast-check'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, expect, test, vi } from 'vitest'
import { metricsText } from '../../src/integrations/observe/metrics.js'
import { MapEntries } from '../../src/services/machines/map-entries.js'
import { ReplicaLog } from '../../src/services/replica/log/replica-log.js'
import { loadRelease } from '../../src/sim/release.js'
import { buildRelease, hasRelease } from '../compat/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { mapWorld } from '../setup/maps.js'
import { SizedMemory } from '../setup/memory.js'
import { allowWarnings } from '../warnings/warnings.js'
import { values } from './values.js'

allowWarnings('TUTTI_MEMORY')

const REFUSED = { code: 'ERR_TUTTI_MEMORY' }
const WHOLE = { depth: null, maxArrayLength: null }
const LOGGED = { log: { dir: 'log' } }
/** Each takes a hundredth of the heap. */
const [TEXT, BINARY] = ['x'.repeat(9_800), Buffer.alloc(9_800)]

afterEach(() => void vi.restoreAllMocks())

/** Returns the number of entries that were accepted. */
async function fill(sim, map, value, countMax = 400) {
  for (let count = 0; count < countMax; count++) {
    const error = await sim.until(map.set(`key ${count}`, value).catch(error => error))
    if (error !== undefined) {
      expect(error).toMatchObject(REFUSED)
      return count
    }
    await sim.run(110)
  }
  return countMax
}

/** Adds the member d, with a heap of 1 MB of which the application has a tenth. */
async function budgetWorld(own = {}, common = {}) {
  const { sim, a } = await mapWorld(common)
  const memory = new SizedMemory()
  const group = await sim.until(sim.spawn('d', own, memory.open))
  return { sim, a, memory, group, map: await sim.until(ReplicatedMap.open(group, 'data')) }
}

test('the quota needs no collection to begin or to end, and garbage does not count', async () => {
  const { sim, a, memory, map } = await budgetWorld()
  memory.garbage = 0.8
  expect(await fill(sim, a.map, TEXT)).toBe(65)
  await sim.until(map.clear())
  await sim.run(10)
  expect(await fill(sim, a.map, TEXT, 3)).toBe(3)
})

test('binary data counts against the host', { tags: 'slow' }, async () => {
  const { sim, a } = await budgetWorld()
  expect(await fill(sim, a.map, BINARY)).toBe(214)
})

test("a tenth of the quota is granted despite the application's own use", async () => {
  const { sim, a, memory } = await budgetWorld()
  memory.reach(0.9)
  expect(await fill(sim, a.map, TEXT)).toBe(8)
})

test('entries that a major collection has just missed do not pass for the application', { tags: 'slow' }, async () => {
  const { sim, a, memory, map } = await budgetWorld()
  const count = await fill(sim, a.map, 'x'.repeat(4_000))
  await sim.until(map.clear())
  memory.garbage = 0.65
  memory.reach(0.1)
  await sim.run(10)
  expect(await fill(sim, a.map, 'x'.repeat(4_000))).toBe(count)
})

test('the cache shrinks first, and overwritten values take none of it', async () => {
  const { sim, group, memory, map } = await budgetWorld()
  await sim.until(map.set('kept', {}))
  const kept = map.peek('kept')
  for (let i = 0; i < 10; i++) await sim.until(map.set('busy', [TEXT]).then(() => map.peek('busy')))
  expect(map.peek('kept')).toBe(kept)
  memory.reach(0.8)
  expect([group.internals.memory.cache.bytes, map.get('kept'), await fill(sim, map, 1, 1)]).toEqual([0, {}, 1])
})

test('a client stops nobody, and gives up a map only when that would end it', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_MEMORY')
  const { sim, a, group, map } = await budgetWorld({ voter: false })
  const errors = []
  group.removeAllListeners('error').on('error', error => errors.push(error))
  const small = await sim.until(ReplicatedMap.open(group, 'small'))
  expect([await fill(sim, a.map, TEXT, 120), map.size]).toEqual([120, 120])
  expect([await fill(sim, a.map, 'x'.repeat(4_000), 300), errors]).toMatchObject([300, [REFUSED]])
  expect(() => map.get('key 0')).toThrow('does not fit into the memory')
  await expect(sim.until(ReplicatedMap.open(group, 'data'))).rejects.toMatchObject(REFUSED)
  expect(await fill(sim, small, 1, 1)).toBe(1)
})

/** A major collection, and then a request that leaves that much garbage in the same turn. */
function request(memory: SizedMemory, garbage: number) {
  memory.garbage = garbage
  memory.reach(memory.live)
}

test.each([
  ['a client', { voter: false }, {}],
  ['a voter', {}, {}],
  ['a server with a log', {}, LOGGED],
])('the garbage of requests does not stop the map of %s', { tags: 'slow' }, async (_, own, common) => {
  const { sim, memory, map } = await budgetWorld(own, common)
  await fill(sim, map, 'x'.repeat(4_000), 50)
  for (let i = 0; i < 5; i++) {
    request(memory, 0.6)
    await sim.until(map.set(`order ${i}`, 1).then(() => sim.sleep(200)))
  }
  expect(map.size).toBe(55)
})

test('a refusal for garbage ends without a collection, until one confirms it', async () => {
  const { sim, memory, map } = await budgetWorld()
  await fill(sim, map, TEXT, 10)
  request(memory, 0.6)
  expect(await fill(sim, map, TEXT)).toBe(14)
  await sim.run(6_000)
  expect(await fill(sim, map, TEXT, 16)).toBe(16)
  memory.garbage = 0
  memory.reach(0.7)
  await sim.run(20_000)
  expect(await fill(sim, map, TEXT)).toBe(16)
})

test('a client gives up a growing map only after a second reading', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_MEMORY')
  const { sim, a, group, memory, map } = await budgetWorld({ voter: false })
  const errors = []
  group.removeAllListeners('error').on('error', error => errors.push(error))
  await fill(sim, a.map, 'x'.repeat(4_000), 30)
  request(memory, 0.65)
  await fill(sim, a.map, 'x'.repeat(4_000), 42)
  expect([map.size, errors]).toEqual([42, []])
  request(memory, 0.65)
  expect(() => map.size).toThrow('does not fit into the memory')
  expect(errors).toMatchObject([REFUSED])
})

test('values beyond a tenth of the heap are cached in free memory, and give way to a replay or the application', async () => {
  const { sim, group, memory, map } = await budgetWorld()
  const keys = ['north', 'south', 'west']
  await sim.until(Promise.all(keys.map(key => map.set(key, Array(5_000).fill(0)))))
  const copies = keys.map(key => map.peek(key))
  expect(keys.map((key, i) => map.peek(key) === copies[i])).toEqual([true, true, true])
  const replay = vi
    .spyOn(group.internals.memory.states, 'transientBytes', 'get')
    .mockReturnValue(Number.POSITIVE_INFINITY)
  memory.reach(0.1)
  expect(group.internals.memory.cache.bytes).toBe(0)
  replay.mockRestore()
  memory.reach(0.1)
  expect(map.peek('north')).toBe(map.peek('north'))
  memory.reach(0.9)
  expect(group.internals.memory.cache.bytes).toBe(0)
})

test('a member warns once if it decodes large values again and again', { tags: 'slow' }, async () => {
  const codes = []
  const { sim, map } = await budgetWorld({ logger: { info() {}, warn: ({ code }) => codes.push(code) } })
  await sim.until(Promise.all(['north', 'south'].map(key => map.set(key, Array(50_000).fill(0)))))
  const warningsAfter = (reads: number) => {
    for (let i = 0; i < reads; i++) for (const key of map.keys()) expect(map.peek(key)).toHaveLength(50_000)
    return [...codes]
  }
  expect([warningsAfter(2), warningsAfter(12)]).toEqual([[], ['TUTTI_NOT_CACHED']])
})

test('a Byzantine sender refuses by its own budget alone', async () => {
  const [sim, memory, members] = [new Simulation(), new SizedMemory(), { a: 'a', b: 'b', c: 'c', d: 'd' }]
  const start = name =>
    sim.launch(
      name,
      'g',
      { name, receive: false, byzantine: { key: name, members } },
      name === 'a' ? memory.open : undefined,
    )
  const [a, b] = await sim.until(Promise.all([...'abcd'].map(name => ReplicatedMap.open(start(name), 'data'))))
  memory.reach(0.9)
  expect([await fill(sim, a, TEXT), await fill(sim, b, TEXT, 10)]).toEqual([8, 10])
})

test('a restart does not replay a large map that was cleared', async () => {
  const { sim, map } = await budgetWorld({}, LOGGED)
  await fill(sim, map, TEXT, 10)
  await sim.until(map.clear())
  await fill(sim, map, 1, 3)
  sim.crash('d')
  const write = vi.spyOn(MapEntries.prototype, 'write')
  await sim.until(ReplicatedMap.open(sim.spawn('d'), 'data'))
  expect(write).toHaveBeenCalledTimes(3)
})

test.each([0, 1])('a checkpoint does not rebuild a closed map, with %i later changes', async later => {
  const { sim, a, group, map } = await budgetWorld({}, LOGGED)
  await fill(sim, map, 1, 10)
  await sim.until(Promise.all([map.clear(), map.set('kept', 1)]))
  map.close()
  await fill(sim, a.map, 2, later)
  await sim.run(100)
  const write = vi.spyOn(MapEntries.prototype, 'write')
  await sim.until(group.checkpoint())
  expect(write).toHaveBeenCalledTimes(2 * later)
  sim.crash('d')
  expect([...(await sim.until(ReplicatedMap.open(sim.spawn('d'), 'data')))]).toEqual([...a.map])
})

test('closed maps take at most 2 MiB, and a cleared one is not rebuilt', { tags: 'slow' }, async () => {
  const { sim, a } = await mapWorld(LOGGED)
  const days = await sim.until(Promise.all([0, 1, 2].map(day => ReplicatedMap.open(a.group, `day ${day}`))))
  await fill(sim, a.map, 1, 10)
  await sim.until(a.map.clear())
  a.map.close()
  for (const day of days) {
    await sim.until(day.set('orders', 'x'.repeat(750_000)))
    day.close()
  }
  expect(a.group.internals.memory.states.transientBytes).toBeLessThan(2 << 20)
  const write = vi.spyOn(MapEntries.prototype, 'write')
  await sim.until(a.group.checkpoint())
  expect(write).toHaveBeenCalledTimes(1)
  sim.crash('a')
  const group = await sim.until(sim.spawn('a'))
  for (const day of [0, 1, 2])
    expect((await sim.until(ReplicatedMap.open(group, `day ${day}`))).get('orders')).toHaveLength(750_000)
})

test.each(['a checkpoint', 'the records'])(
  'a checkpoint rebuilds closed maps from %s in turn, if together they are large',
  { tags: 'slow' },
  async source => {
    const { sim, a, group } = await budgetWorld({}, { log: { dir: 'log', checkpointBytes: Number.POSITIVE_INFINITY } })
    const names = [0, 1, 2, 3, 4].map(day => `day ${day}`)
    const days = await sim.until(Promise.all(names.map(name => ReplicatedMap.open(a.group, name))))
    const writeAll = (key, value) => sim.until(Promise.all(days.map(day => day.set(key, value))))
    for (let hour = 0; hour < 8; hour++) await writeAll(`hour ${hour}`, TEXT)
    await sim.run(100)
    if (source === 'a checkpoint') await sim.until(group.checkpoint())
    await writeAll('total', 8)
    await sim.run(100)
    const [visit, passes] = [ReplicaLog.prototype.visit, []]
    vi.spyOn(ReplicaLog.prototype, 'visit').mockImplementation(function (this: ReplicaLog, due, visitor) {
      passes.push(due.length)
      return visit.call(this, due, visitor)
    })
    await sim.until(group.checkpoint())
    expect(passes).toEqual([5, 4, 3, 2, 1])
    for (const name of 'abcd') sim.crash(name)
    const restarted = await sim.until(Promise.all([...'dabc'].map(name => sim.spawn(name))))
    for (const [i, name] of names.entries())
      expect([...(await sim.until(ReplicatedMap.open(restarted[0], name)))]).toEqual([...days[i]])
  },
)

test('the metrics show the size, and so does the list of states at a joiner', async () => {
  const { sim, group, map } = await budgetWorld()
  await fill(sim, map, TEXT, 1)
  const visitor = await sim.until(sim.spawn('visitor', { voter: false }))
  expect(await sim.until(visitor.states())).toMatchObject([{ name: 'map data', bytes: 10_076 }])
  expect(metricsText(group)).toContain('tutti_state_bytes{group="orders",state="map data"} 10076\n')
})

test.runIf(hasRelease())(
  'values and digests stay equal through an upgrade from the previous release',
  { tags: 'slow' },
  async () => {
    const release = await loadRelease(buildRelease())
    const [sim, groups, maps] = [new Simulation(), {}, {}]
    const samples = await fc.sample(values(undefined, TEXT, BINARY), { seed: 1, numRuns: 600 })
    async function start(name, code = { ReplicatedMap }) {
      groups[name] = await sim.launch(name, 'g', { name, servers: 3, ...LOGGED }, code.openGroup)
      maps[name] = await code.ReplicatedMap.open(groups[name], 'data')
    }
    await sim.until(Promise.all([...'abc'].map(name => start(name, release))))
    for (const name of 'abc') {
      await sim.until(groups[name].checkpoint().then(() => groups[name].leave()))
      await sim.until(start(name))
      await sim.until(Promise.all(samples.splice(0, 200).map((value, i) => maps['abc'[i % 3]].set(name + i, value))))
      const { digests } = await sim.until(groups.a.internals.verifyStates({}))
      expect([...digests.values()]).toEqual(Array(3).fill([['map data', digests.get('c')[0][1], null]]))
      expect(inspect([...maps.a], WHOLE)).toBe(inspect([...maps.c], WHOLE))
    }
  },
)

test('a member provokes collections only while it refuses writes, with pauses that double up to a limit', async () => {
  const { sim, memory, map } = await budgetWorld()
  const times: number[] = []
  memory.collect = async () => {
    times.push(sim.nowMs)
    memory.garbage = 0
    memory.reach(memory.live)
  }
  memory.reach(0.6)
  await fill(sim, map, TEXT, 5)
  await sim.run(3_000)
  expect(times).toEqual([])
  await fill(sim, map, TEXT)
  await sim.run(25_000)
  expect(times.slice(1).map((atMs, i) => Math.floor((atMs - times[i]) / 2_000))).toEqual([1, 2, 4, 4])
  // The job ends, and leaves its data as garbage.
  Object.assign(memory, { live: 0.1, garbage: 0.5 })
  await sim.run(9_000)
  await sim.until(map.set('late', 1))
  await sim.run(20_000)
  expect(times).toHaveLength(6)
})
