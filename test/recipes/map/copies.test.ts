import { deepStrictEqual } from 'node:assert'
import { expect, test } from 'vitest'
import { mapWorld } from '../../setup/maps.js'
import { warningsOf } from '../../warnings/warnings.js'

const sample = () => ({
  ...JSON.parse('{"__proto__":{"n":1}}'),
  list: [{ n: 1 }],
  at: new Date(5),
  byKey: new Map([[{ n: 1 }, { n: 1 }]]),
  tags: new Set([{ n: 1 }]),
  buffer: Buffer.from([1]),
  bytes: Uint8Array.of(1),
  floats: Float32Array.of(1),
})
type Sample = ReturnType<typeof sample>

/** Checks the value, and then changes each of its parts. */
function spoil(value: Sample): void {
  deepStrictEqual(value, sample())
  const own = Object.getOwnPropertyDescriptor(value, '__proto__')!.value
  for (const part of [own, value.list[0], ...value.byKey.keys(), ...value.byKey.values(), ...value.tags]) part.n++
  for (const bytes of [value.buffer, value.bytes, value.floats]) bytes[0]++
  for (const collection of [value.byKey, value.tags]) collection.clear()
  value.at.setTime(6)
  value.list.push(1)
  value.extra = 1
}

test('every read gives a copy of its own', async () => {
  const { sim, a, b } = await mapWorld<Sample>()
  const { map } = b
  const watchers = [map.watch(), map.watch()]
  let events = 0
  for (const method of ['on', 'once', 'on'] as const)
    map[method]('change', (_, value) => {
      spoil(value)
      events++
    })
  await sim.until(a.map.set('k', sample()).then(() => map.sync()))
  for (let i = 0; i < 3; i++) {
    for (const value of [map.get('k'), ...map.values(), [...map][0][1]]) spoil(value)
    map.forEach(spoil)
  }
  const spoiling =
    <Result>(result: Result) =>
    (value: Sample) => {
      spoil(value)
      return result
    }
  spoil(await sim.until(map.update('k', spoiling(sample()))))
  expect(await sim.until(map.delete('k', { if: spoiling(false) }))).toBe(false)
  for (const watcher of watchers) {
    spoil((await watcher.next()).value!.value)
    const { value, previous } = (await watcher.next()).value!
    for (const each of [value, previous]) spoil(each)
  }
  spoil(map.get('k'))
  expect(events).toBe(5)
})

test('`peek` gives one frozen value, until the entry changes', async () => {
  const { sim, a } = await mapWorld<Sample>()
  const { map } = a
  await sim.until(map.set('k', sample()))
  for (let i = 0; i < 3; i++) map.get('k')
  const shared = map.peek('k')
  deepStrictEqual(shared, sample())
  expect(map.peek('k')).toBe(shared)
  for (const part of [shared, shared.list, shared.list[0], ...[...shared.byKey][0], ...shared.tags])
    expect(Object.isFrozen(part)).toBe(true)
  for (const change of [() => shared.at.setTime(6), () => shared.byKey.set(1, 1), () => shared.tags.clear()])
    expect(change).toThrow('Use map.get')
  shared.buffer[0]++
  for (let i = 0; i < 3; i++) spoil(map.get('k'))
  for (const value of [1, 'Zürich', null, Buffer.from([1]), [2]]) {
    await sim.until(map.set('k', value))
    expect([map.peek('k'), map.peek('k'), map.get('k'), map.peek('absent')]).toEqual([value, value, value, undefined])
  }
})

test('a program that keeps decoding a large value is pointed to `peek` once', async () => {
  const { sim, a } = await mapWorld()
  await sim.until(a.map.set('k', Array(50_000).fill(0)))
  const warningsAfter = (read: 'get' | 'peek', times: number) => {
    for (let i = 0; i < times; i++) a.map[read]('k')
    return warningsOf('TUTTI_NOT_CACHED')
  }
  expect(await warningsAfter('get', 3)).toEqual([])
  expect(await warningsAfter('peek', 30)).toEqual([])
  expect(await warningsAfter('get', 30)).toEqual([expect.stringContaining('use map.peek(key)')])
})
