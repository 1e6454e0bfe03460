import type { ReplicatedMap, WatchOptions } from 'tutti/map'
import type { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { SlicedQueue, STRIDE, visiting } from '../../../src/recipes/map/sliced-queue.js'
import { TURN_STEPS, TurnBudget } from '../../../src/runtime/turn-budget.js'
import { follow, mapWorld } from '../../setup/maps.js'

const MANY = TURN_STEPS + 1_000
const keysOf = (length: number): string[] => Array.from({ length }, (_, i) => `${i}`)
const fill = (map: ReplicatedMap<number>, count: number, value: number, ephemeral = false) =>
  map.updateMany(keysOf(count), values => values.map(() => value), { ephemeral })

/** The copy that a watcher keeps. An event that does not continue it spoils it. */
function mirror(map: ReplicatedMap<number>, options: WatchOptions = {}): Map<string, number> {
  const copy = new Map<string, number>()
  const read = async () => {
    for await (const { type, key, value, previous } of map.watch({ initial: true, ...options })) {
      if (previous !== copy.get(key)) copy.set(`missed a change of ${key}`, 0)
      if (type === 'set') copy.set(key, value)
      else copy.delete(key)
    }
  }
  void read()
  return copy
}

/** Runs until the count has reached `end`, and returns its largest change in one turn. */
async function largestStep(sim: Simulation, count: () => number, end: number): Promise<number> {
  let [last, largest] = [count(), 0]
  await sim.runUntil(() => {
    largest = Math.max(largest, Math.abs(count() - last))
    last = count()
    return last === end
  })
  return largest
}

test('a view removes many entries at once, and their events follow in slices, ahead of later ones', {
  tags: 'slow',
}, async () => {
  const { sim, a, c } = await mapWorld<number>()
  await sim.until(fill(c.map, MANY, 1, true).then(() => a.map.sync()))
  const [copy, sizes, values] = [mirror(a.map), [] as number[], [] as unknown[]]
  expect(await largestStep(sim, () => copy.size, MANY)).toBeLessThan(MANY)
  let late: string[] | undefined
  a.map.on('change', (_, value) => {
    if (late === undefined) void a.map.set(`${MANY - 1}`, 2)
    late ??= follow(a.map.watch({ initial: true }))
    sizes.push(a.map.size)
    values.push(value)
  })
  void c.group.leave()
  expect(await largestStep(sim, () => values.length, MANY + 1)).toBeLessThan(MANY)
  await sim.run(100)
  expect([sizes[0], values.indexOf(2), [...copy]]).toEqual([0, MANY, [[`${MANY - 1}`, 2]]])
  expect(late).toEqual([`set ${MANY - 1} >2 write`])
})

test('many entries return in batches, and a call that depends on one does not overtake it', {
  tags: 'slow',
}, async () => {
  const { sim, exclude, a, c } = await mapWorld<number>()
  await sim.until(fill(c.map, 1_200, 1, true))
  await exclude('c')
  let calls: Promise<unknown[]> | undefined
  c.map.on('replaced', () => {
    calls = Promise.all([
      c.map.increment('1199'),
      c.map.update('1198', (value = 0) => value + 1),
      c.map.add('1197', 5),
      c.map.delete('1196', { if: value => value === 1 }),
      c.map.delete('1195'),
      c.map.set('1194', 7),
    ])
  })
  sim.heal()
  await sim.runUntil(() => calls !== undefined)
  expect(await sim.until(calls!)).toEqual([2, 2, false, true, undefined, undefined])
  await sim.run(200)
  expect([a.map.size, a.map.get('1194')]).toEqual([1_198, 7])
  expect([...a.map.keys()].indexOf('1194')).toBeLessThan(600)
})

test('clear ends the return of entries', { tags: 'slow' }, async () => {
  const { sim, exclude, a, c } = await mapWorld<number>()
  await sim.until(fill(c.map, 1_200, 1, true))
  const back = await exclude('c')
  c.map.once('change', () => void c.map.clear())
  await back()
  expect(a.map.size).toBe(0)
})

test('many watchers get the difference after a separation in slices, and each its own share in one turn', {
  tags: 'slow',
}, async () => {
  const { sim, exclude, a, c } = await mapWorld<number>()
  const prefixes = keysOf(100).slice(10)
  const copies = [...prefixes, ...prefixes].map(prefix => mirror(c.map, { prefix }))
  await exclude('c')
  await sim.until(fill(a.map, 3_000, 1))
  sim.heal()
  const sizes = new Set<number>()
  const count = () => copies.reduce((sum, { size }) => sizes.add(size) && sum + size, 0)
  expect(await largestStep(sim, count, 2 * 2_990)).toBeLessThan(MANY)
  expect([...sizes].sort()).toEqual([0, 11, 111])
})

test('a watcher gets a large updateMany in one turn, and a clear in slices', async () => {
  const { sim, a } = await mapWorld<number>()
  const copy = mirror(a.map)
  void fill(a.map, MANY, 1)
  expect(await largestStep(sim, () => copy.size, MANY)).toBe(MANY)
  void a.map.clear().then(() => a.map.close())
  expect(await largestStep(sim, () => copy.size, 0)).toBeLessThan(MANY)
})

test('a queue keeps the order across turns, and stops pausing when its backlog is too large', () => {
  const queue = new SlicedQueue(new TurnBudget({ now: () => 0 }, () => new Promise(() => {})))
  const done: string[] = []
  queue.add(
    visiting(keysOf(MANY), key => done.push(key)),
    MANY,
  )
  queue.after(() => done.push('later'))
  expect(done).toHaveLength(TURN_STEPS + STRIDE)
  queue.add(
    visiting(['huge'], key => done.push(key)),
    5_000_000,
  )
  expect(done).toEqual([...keysOf(MANY), 'later'])
})
