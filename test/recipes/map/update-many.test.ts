import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import type { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { follow, mapWorld } from '../../setup/maps.js'

const transfer = (map: ReplicatedMap<number>, from: string, to: string) =>
  map.updateMany([from, to], ([debited = 0, credited = 0]) => [debited - 1, credited + 1])

test('writes, creates and deletes in one change, and resolves with the values', async () => {
  const { sim, a, b } = await mapWorld<number>()
  await sim.until(Promise.all([b.map.set('x', 1), b.map.set('y', 2)]))
  const [events, seen] = [follow(b.map.watch()), [] as string[]]
  b.map.on('change', () => seen.push([...b.map].join(' ')))
  const values = await sim.until(a.map.updateMany(['x', 'y', 'z'], async ([x = 0, y = 0]) => [y, undefined, x]))
  await sim.run(10)
  expect(values).toEqual([2, undefined, 1])
  expect(events).toEqual(['set x 1>2 write', 'delete y 2> write', 'set z >1 write'])
  expect(seen).toEqual(Array(3).fill('x,2 z,1'))
})

test('loses no transfer when members compete for overlapping keys in any order', { tags: 'slow' }, async () => {
  const { sim, a, b, c } = await mapWorld<number>()
  const sums = new Set<number>()
  b.map.on('change', () => sums.add([...b.map.values()].reduce((sum, value) => sum + value)))
  const round = () => [
    transfer(a.map, 'x', 'y'),
    transfer(b.map, 'y', 'z'),
    transfer(c.map, 'z', 'x'),
    transfer(a.map, 'y', 'x'),
  ]
  await sim.until(Promise.all(Array.from({ length: 15 }, round).flat()))
  await sim.until(a.map.sync())
  expect([Object.fromEntries(a.map), [...sums]]).toEqual([{ x: 15, y: -15, z: 0 }, [0]])
})

test.each([0, 60])(
  'ends although others update each key without a break, and its callback takes %i ms',
  { tags: 'slow' },
  async ms => {
    const { sim, a, b, c } = await mapWorld<number>()
    sim.impair({ delayMs: [2, 2] })
    let isDone = false
    const busy = async (map: ReplicatedMap<number>, key: string) => {
      while (!isDone) await map.update(key, (count = 0) => count + 1)
    }
    const others = Promise.all([busy(a.map, 'x'), busy(b.map, 'x'), busy(b.map, 'y')])
    await sim.until(
      c.map.updateMany(['x', 'y', 'z'], ([x, y]) => sim.sleep(ms).then(() => [x, y, 1])),
      2_000,
    )
    isDone = true
    await sim.until(others)
    expect(c.map.get('z')).toBe(1)
  },
)

test('two calls that need the locks of the same keys do not wait for each other', { tags: 'slow' }, async () => {
  const { sim, a, b, c } = await mapWorld<number>()
  const slow = (map: ReplicatedMap<number>, keys: string[]) =>
    map.updateMany(keys, values => sim.sleep(30).then(() => values.map((value = 0) => value + 1)))
  const release = Promise.all(['x', 'y'].map(key => lock(a.group, `tutti/map data/${key}`, () => sim.sleep(6_000))))
  const calls = Promise.all([slow(b.map, ['x', 'y']), slow(c.map, ['y', 'x']), release])
  for (let i = 0; i < 220; i++) await Promise.all([void a.map.set('x', 0), sim.run(25)])
  await sim.until(calls)
  await sim.until(a.map.sync())
  expect(a.map.get('y')).toBe(2)
})

test('neither fails nor skips a deletion because of a stale copy', async () => {
  const { sim, exclude, a, c } = await mapWorld<number>()
  const back = await exclude('c')
  await sim.until(Promise.all([a.map.set('x', 1), a.map.set('old', 1)]))
  const move = () =>
    c.map.updateMany(['y', 'x'], ([, x]) => {
      if (x === undefined) throw new RangeError('empty')
      return [x, undefined]
    })
  const calls = Promise.all([move(), c.map.updateMany(['old'], () => [undefined])])
  await back()
  await sim.until(calls)
  await expect(sim.until(move())).rejects.toThrow('empty')
  expect(await sim.until(c.map.updateMany([], values => values))).toEqual([])
  expect([...c.map]).toEqual([['y', 1]])
})

test('keeps the lifetimes that its options do not replace', { tags: 'slow' }, async () => {
  const { sim, a } = await mapWorld<number>()
  await sim.until(a.map.updateMany(['x', 'y'], () => [1, 1], { ttl: 100 }))
  await sim.until(transfer(a.map, 'y', 'z'))
  await sim.run(200)
  expect([...a.map.keys()]).toEqual(['z'])
})

test.each([
  ['must be an array', 'xy', () => [1, 2]],
  ['the key x twice', ['x', 'x'], () => [1, 2]],
  ['must be a string or a number', ['x', undefined], () => [1, 2]],
  ['needs a function', ['x'], [1]],
  ['its length is 1', ['x', 'y'], () => [1]],
  ['its type is undefined', ['x'], () => {}],
  ['function', ['x', 'y'], () => [1, () => {}]],
])('refuses wrong arguments and results: %s', { tags: 'slow' }, async (text, keys, change) => {
  const { sim, a } = await mapWorld()
  await expect(sim.until(a.map.updateMany(keys as never, change as never))).rejects.toMatchObject({
    code: 'ERR_TUTTI_OPTION',
    message: expect.stringContaining(text),
  })
  expect(a.map.size).toBe(0)
})

test('work that winds down gets no lock, but finishes an update that was waiting for one', {
  tags: 'slow',
}, async () => {
  const { sim, a, c } = await mapWorld<number>()
  let results: unknown[] = []
  void leader(c.group, 'chief', async () => {
    const written = await c.map.updateMany(['x', 'y'], () => sim.sleep(10).then(() => [1, 1]))
    results = [written, await lock(c.group, 'late', () => {}).catch(({ code }) => code)]
  })
  void lock(a.group, 'tutti/map data/y', () => sim.sleep(60_000))
  for (let i = 0; i < 100; i++) await Promise.all([void a.map.set('x', 0), sim.run(5)])
  await sim.run(6_000)
  expect(results).toEqual([])
  await sim.until(c.group.leave(), 1_000)
  expect(results).toEqual([[1, 1], 'ERR_TUTTI_LEFT'])
})
