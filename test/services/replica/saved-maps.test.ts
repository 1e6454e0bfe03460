import type { Group } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { newWorld } from '../../setup/world.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const open = (name: string) => sim.join('orders', { name, packetBytes: 512, log: { dir: 'log', keepBytes: 0 } })
const mapAt = (group: Group, name: string) => sim.until(ReplicatedMap.open<number>(group, name))

/** Writes the keys 0 to 9 again and again, and a checkpoint after every hundred changes. Returns the bytes of the log after each checkpoint. */
async function fill(group: Group, map: ReplicatedMap<number>, rounds: number): Promise<number[]> {
  const sizes: number[] = []
  for (let round = 1; round <= rounds; round++) {
    for (let i = 0; i < 100; i++) await sim.until(map.set(String(i % 10), round * 100 + i))
    await sim.until(group.checkpoint())
    await sim.run(100)
    sizes.push([...sim.disk(group.self.name, 'log').files.values()].reduce((sum, { length }) => sum + length, 0))
  }
  return sizes
}

describe('a checkpoint of a group with replicated maps', () => {
  test('shortens the log, and the map comes back from it', { tags: 'slow' }, async () => {
    const group = await open('a')
    const map = await mapAt(group, 'stock')
    const sizes = await fill(group, map, 8)
    expect(sizes.at(-1)).toBeLessThan(1.2 * sizes[2])
    await sim.until(map.set('last', 1))
    const entries = [...map]
    sim.crash('a')
    expect([...(await mapAt(await open('a'), 'stock'))]).toEqual(entries)
  })

  test('reaches a joiner that needs messages which are gone', { tags: 'slow' }, async () => {
    const group = await open('a')
    const map = await mapAt(group, 'stock')
    await fill(group, map, 4)
    await open('b')
    await sim.until(map.set('last', 1))
    await sim.run(1_000)
    const entries = [...map]
    for (const name of ['a', 'b']) sim.crash(name)
    const [b] = await Promise.all([open('b'), open('a')])
    expect([...(await mapAt(b, 'stock'))]).toEqual(entries)
  })

  test('keeps the changes of maps that its member has not opened', { tags: 'slow' }, async () => {
    const [a, b] = [await open('a'), await open('b')]
    const [stock, prices] = [await mapAt(a, 'stock'), await mapAt(b, 'prices')]
    await fill(a, stock, 2)
    await sim.until(prices.set('tea', 1))
    await fill(a, stock, 4)
    await sim.until(prices.set('tea', 2))
    const c = await open('c')
    await sim.run(1_000)
    for (const name of ['a', 'b']) await sim.until(name === 'a' ? a.leave() : b.leave())
    expect([...(await mapAt(c, 'prices'))]).toEqual([['tea', 2]])
    expect([...(await mapAt(c, 'stock'))]).toEqual([...stock])
  })

  test('keeps the changes of a custom state that is not open', { tags: 'slow' }, async () => {
    const sum = { initial: () => 0, apply: (state: number, change: number) => state + change }
    const group = await open('a')
    const closed = await sim.until(group.replicate('sum', sum))
    await sim.until(closed.send(7))
    closed.close()
    await fill(group, await mapAt(group, 'stock'), 3)
    expect((await sim.until(group.replicate('sum', sum))).state).toBe(7)
  })

  test('has the maps of earlier processes', { tags: 'slow' }, async () => {
    const first = await open('a')
    await sim.until((await mapAt(first, 'prices')).set('tea', 1))
    await sim.until(first.checkpoint())
    sim.crash('a')
    const second = await open('a')
    await fill(second, await mapAt(second, 'stock'), 4)
    sim.crash('a')
    expect([...(await mapAt(await open('a'), 'prices'))]).toEqual([['tea', 1]])
  })

  test('is refused if it would take away messages of an application without a state', async () => {
    const group = await open('a')
    await mapAt(group, 'stock')
    await sim.until(group.send('hello'))
    await expect(sim.until(group.checkpoint())).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })
})
