import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { nested, values } from '../services/values.js'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf, newWorld } from '../setup/world.js'

async function open<V>() {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'], { waiting() {} })
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open<V>(group, 'data'))))
  return { sim, groups, maps }
}

const increment = (count = 0) => count + 1

describe('a value', { tags: 'slow' }, () => {
  test.each([1, 2, 3])('is refused, or equal after set, transfer, restart and checkpoint (seed %i)', async seed => {
    const sim = new Simulation({ seed })
    const start = async (name: string) => {
      const group = await sim.join('shop', { name, log: name === 'a' ? { dir: name } : undefined })
      return { group, map: await sim.until(ReplicatedMap.open(group, 'data')) }
    }
    let a = await start('a')
    const inputs = [
      ...(await fc.sample(values(undefined, /a/, Symbol()), { seed, numRuns: 150 })),
      undefined,
      nested(499),
      nested(999),
    ]
    const stored = new Map<string, unknown>()
    const store = (value: unknown, i: number) =>
      a.map.set(`${i}`, value).then(
        () => stored.set(`${i}`, value),
        error => expect(error.message).toMatch(/^cannot encode value.*(RegExp|symbol|nested)/),
      )
    await sim.until(Promise.all(inputs.map(store)))
    expect(stored.size).toBeGreaterThan(100)
    deepStrictEqual(new Map(a.map), stored)
    const b = await start('b')
    deepStrictEqual(new Map(b.map), stored)
    await sim.until(b.group.leave())
    for (const hasCheckpoint of [false, true]) {
      if (hasCheckpoint) await sim.until(a.group.checkpoint())
      sim.crash('a')
      a = await start('a')
      deepStrictEqual(new Map(a.map), stored)
    }
  })

  test('is read at the call', async () => {
    const {
      sim,
      maps: [a],
    } = await open<number[]>()
    const list = [1]
    const writes = Promise.all([a.set('set', list), a.add('add', list)])
    list.pop()
    await sim.until(writes)
    expect([...a.values()]).toEqual([[1], [1]])
  })

  test('that its reader has modified reaches joiners and updates as it was written', async () => {
    const { sim, maps } = await open<unknown[]>()
    await sim.until(maps[0].set('k', [1]))
    await sim.run(100)
    for (const map of maps) map.get('k')!.push(() => {})
    const joiner = await sim.join('orders', { name: 'd', packetBytes: 512 })
    expect((await sim.until(ReplicatedMap.open(Promise.resolve(joiner), 'data'))).get('k')).toEqual([1])
    expect(await sim.until(maps[0].update('k', list => [...list!, 2]))).toEqual([1, 2])
  })
})

describe('update', () => {
  test('takes linear work for one key at several members, and may modify its argument', { tags: 'slow' }, async () => {
    const { sim, maps } = await open<{ count: number }>()
    let attempts = 0
    const change = async (value = { count: 0 }) => {
      attempts++
      value.count++
      return value
    }
    const results = await sim.until(Promise.all(Array.from({ length: 150 }, (_, i) => maps[i % 3].update('k', change))))
    expect(results.map(({ count }) => count).sort((a, b) => a - b)).toEqual(results.map((_, i) => i + 1))
    expect(attempts).toBeLessThan(300)
  })

  test('gives a slow member its turn while another one updates without a break', { tags: 'slow' }, async () => {
    const {
      sim,
      maps: [a, b],
    } = await open<number>()
    let isDone = false
    let count = 0
    const busy = async () => {
      for (; !isDone && count < 1_000; count++) await a.update('k', increment)
    }
    const slow = async () => {
      await b.update('k', value => sim.sleep(10).then(() => increment(value)))
      isDone = true
    }
    await sim.until(Promise.all([busy(), slow()]))
    await sim.run(100)
    expect(count).toBeLessThan(1_000)
    expect(a.get('k')).toBe(count + 1)
  })

  test('continues with the next call after one has failed or given up', async () => {
    const {
      sim,
      maps: [a],
    } = await open<number>()
    const stop = new AbortController()
    const calls = [
      a.update('k', () => new Promise(() => {}), stop),
      a.update('k', increment, stop),
      a.update('k', () => Promise.reject(new RangeError())),
      a.update('k', increment),
    ].map(call => call.catch(error => error.name))
    stop.abort()
    expect(await sim.until(Promise.all(calls))).toEqual(['AbortError', 'AbortError', 'RangeError', 1])
  })
})

test('every call of a map gives up when its signal aborts', { tags: 'slow' }, async () => {
  const {
    sim,
    groups,
    maps: [a],
  } = await open<number>()
  sim.partition(['a'])
  await sim.run(2_000)
  const stop = new AbortController()
  const calls = [
    ...[groups[0], new Promise<never>(() => {})].map(group => ReplicatedMap.open(group, 'other', stop)),
    a.set('k', 1, stop),
    a.add('k', 1, stop),
    a.update('k', increment, stop),
    a.delete('k', stop),
    a.clear(stop),
  ].map(call => call.catch(error => error.code))
  await sim.run(100)
  stop.abort()
  expect(await sim.until(Promise.all(calls), 1_000)).toEqual(calls.map(() => 'ERR_TUTTI_ABORTED'))
})

test('numeric keys work, and objects as keys are refused', { tags: 'slow' }, async () => {
  const {
    sim,
    maps: [a],
  } = await open<number>()
  await sim.until(a.set(7 as never, 1))
  expect(await sim.until(a.update(7 as never, increment))).toBe(2)
  for (const key of [new Date(), ['k'], undefined] as never[])
    for (const call of [() => a.set(key, 1), () => a.add(key, 1), () => a.update(key, increment), () => a.delete(key)])
      await expect(call()).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})

test('a merge hands the losing entries to the listeners', { tags: 'slow' }, async () => {
  const sim = newWorld()
  sim.partition(['a'])
  const maps: ReplicatedMap<number>[] = []
  const discarded: Map<string, number>[] = []
  for (const name of ['a', 'b']) {
    const map = await sim.until(ReplicatedMap.open<number>(await sim.join('shop', { name }), 'data'))
    await sim.until(map.set(name, 1))
    maps.push(map.removeAllListeners().on('discarded', entries => discarded.push(entries)))
  }
  sim.heal()
  await sim.run(10_000)
  expect(discarded).toEqual([new Map([[maps[0].has('a') ? 'b' : 'a', 1]])])
})

test('each update whose callback does not settle is reported once, also among other writes', {
  tags: 'slow',
}, async () => {
  const {
    sim,
    groups,
    maps: [a],
  } = await open<number>()
  const reports: string[] = []
  groups[0].on('waiting', ({ reason, remedy }) => reports.push(`${reason}: ${remedy}`))
  void a.update('stuck', () => new Promise(() => {}))
  void a.update('nested', () => a.update('nested', increment))
  for (let i = 0; i < 8; i++) {
    await sim.until(a.update('quick', async count => increment(count)))
    await sim.run(1_000)
  }
  expect(reports).toEqual(['stuck', 'nested'].map(key => expect.stringMatching(`^callback: .* ${key} in the map data`)))
})
