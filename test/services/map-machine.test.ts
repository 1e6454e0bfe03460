import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import type { ChangeOrigin } from 'tutti'
import { expect, test } from 'vitest'
import { MAP_MACHINE, type MapChange, mapMachine } from '../../src/services/machines/map.js'
import { entryOf } from '../../src/services/machines/map-entries.js'
import { Timers } from '../../src/services/machines/map-timers.js'
import { loadValue, storeValue } from '../../src/services/machines/stored-value.js'
import { oldPack } from './values.js'

const mapOf = (length: number) =>
  new Map(
    Array.from({ length }, (_, i) => [
      `key ${i}`,
      { value: i % 3 ? new Set(['é'.repeat(i % 99)]) : undefined, index: i + 1 },
    ]),
  )

function decode(bytes: Uint8Array, partBytes: number) {
  const decoder = MAP_MACHINE.decoder!()
  for (let at = 0; at < bytes.length; at += partBytes) decoder.write(bytes.subarray(at, at + partBytes))
  return new Map(Array.from(decoder.end(), ([key, { value, index }]) => [key, { value: loadValue(value), index }]))
}

test.each([0, 1, 16, 8_000])(
  'the snapshot of %i entries is the map at the call, in small parts, as release 0.1 encodes it',
  { tags: 'slow' },
  size => {
    const map = MAP_MACHINE.initial()
    for (const [key, { value, index }] of mapOf(size)) map.write(key, entryOf(storeValue(value), index))
    const snapshot = MAP_MACHINE.snapshot!(map)
    map.clear()
    const parts = [...snapshot]
    deepStrictEqual(Buffer.concat(parts), Buffer.from(oldPack(mapOf(size))))
    expect(Math.max(...parts.map(({ length }) => length))).toBeLessThan(140_000)
  },
)

test.each([1, 2, 7, 100, 100_000])('a snapshot is decoded from parts of %i bytes', partBytes => {
  for (const size of [0, 1, 120]) deepStrictEqual(decode(oldPack(mapOf(size)), partBytes), mapOf(size))
})

test('incomplete snapshots, and snapshots and changes of another state, are refused', { tags: 'slow' }, () => {
  const bytes = oldPack(mapOf(3))
  for (let size = 0; size < bytes.length; size++) expect(() => decode(bytes.subarray(0, size), 5)).toThrow('wrong size')
  expect(() => decode(Uint8Array.of(...bytes, 0), 5)).toThrow('wrong size')
  for (const other of [1, null, [], { add: 1 }, new Set(), new Map([[1, 2]]), new Map([[1, { index: 1, more: 2 }]])]) {
    expect(() => decode(oldPack(other), 5)).toThrow()
    expect(() =>
      MAP_MACHINE.apply(MAP_MACHINE.initial(), other as unknown as MapChange, { version: 1 } as ChangeOrigin),
    ).toThrow('not a change')
  }
})

/** Never change it: checkpoints have this format. */
const FORMAT_2 =
  '920201c7b7019392a5706c61696e82a576616c756501a5696e6465780192a574696d656484a576616c756502a5696e64657802a574696d65729401cd03e8cd1770cd02bca56f776e657284a46e616d65a161ab696e6361726e6174696f6eb030303030303030303030303030306161a8656e64706f696e7482a761646472657373a831302e302e302e31a4706f727401a5766f746572c392a56f776e656482a5696e64657803a56f776e6572b030303030303030303030303030306161'

test('a snapshot with lifetimes has format 2, and carries the time that is left', () => {
  const from = { name: 'a', incarnation: '00000000000000aa', endpoint: { address: '10.0.0.1', port: 1 }, voter: true }
  const machineAt = (now: () => number) => mapMachine({ now })
  let nowMs = 100
  const [giver, taker] = [machineAt(() => nowMs), machineAt(() => 7_000)]
  const map = giver.initial()
  const changes: MapChange[] = [
    { set: 'plain', value: 1 },
    { set: 'timed', value: 2, ttl: [1_000, 6_000], ephemeral: true },
    { set: 'owned', value: undefined, ephemeral: true },
  ]
  for (const [i, change] of changes.entries()) giver.apply(map, change, { from, version: i + 1 } as ChangeOrigin)
  nowMs = 400
  expect(Buffer.concat([...giver.snapshot!(map)]).toString('hex')).toBe(FORMAT_2)

  const decoder = taker.decoder!()
  for (const byte of Buffer.from(FORMAT_2, 'hex')) decoder.write(Uint8Array.of(byte))
  const copy = decoder.end()
  expect([copy.size, copy.lastTimerId, copy.timers.firstDueMs, copy.get('owned')!.owner]).toEqual([3, 1, 7_700, from])
  const fromLog = taker.inReplay!(() => 5_900).decoder!()
  fromLog.write(Buffer.from(FORMAT_2, 'hex'))
  expect(fromLog.end().timers.firstDueMs).toBe(7_100)
  taker.enterView!(copy, [])
  expect([[...copy.keys()], copy.timers.firstDueMs]).toEqual([['plain'], Number.POSITIVE_INFINITY])
  expect(() => decode(Buffer.from(FORMAT_2, 'hex'), 5)).toThrow('not the snapshot')
})

test('the timers that are due are those of a plain list', { tags: 'slow' }, async () => {
  const anyId = [[0, Number.POSITIVE_INFINITY]] as const
  const steps = fc.array(fc.tuple(fc.nat(30), fc.option(fc.nat(100))), { size: 'large' })
  const property = fc.property(steps, fc.nat(100), (changes, nowMs) => {
    const [timers, list] = [new Timers(), new Map<number, number>()]
    for (const [id, dueMs] of changes) {
      if (list.delete(id)) timers.delete(timers.get(id)!)
      if (dueMs === null) continue
      list.set(id, dueMs)
      timers.add({ id, key: '', ttlMs: 0, untilMs: 0, dueMs, isLogged: false, heapIndex: 0 })
    }
    const due = [...list].filter(([, dueMs]) => dueMs <= nowMs).sort((a, b) => a[1] - b[1] || a[0] - b[0])
    expect(new Set(timers.endedRunning(nowMs, 100, anyId).map(({ id }) => id))).toEqual(new Set(due.map(([id]) => id)))
    expect(timers.endedRunning(nowMs, 3, anyId)).toHaveLength(Math.min(3, due.length))
    expect(timers.firstDueMs).toBe(Math.min(...list.values()))
  })
  await fc.assert(property, { seed: 1 })
})

test('no read, change or snapshot depends on how many entries of a former owner are purged', async () => {
  const machine = mapMachine({ now: () => 0 })
  const [a, b] = [...'ab'].map(name => ({ name, incarnation: name }) as ChangeOrigin['from'])
  const key = fc.nat(8).map(String)
  const change = fc.oneof(
    fc.record(
      { set: key, value: fc.nat(), ephemeral: fc.boolean(), ifIndex: fc.nat(3) },
      { requiredKeys: ['set', 'value'] },
    ),
    fc.record({ delete: key }),
    fc.record({ increment: key, by: fc.nat(), id: fc.nat() }),
    fc.record({ expire: fc.array(fc.nat(8)) }),
  )
  const property = fc.property(fc.array(fc.tuple(change, fc.constantFrom(a, b)), { minLength: 8 }), changes => {
    const [lazy, eager] = [0, Number.POSITIVE_INFINITY].map(purged => {
      const map = machine.initial()
      let version = 0
      const apply = (change: MapChange, from = a) =>
        machine.apply(map, { ...change }, { from, version: ++version } as ChangeOrigin)
      for (let i = 0; i < 1_100; i++) apply({ set: `${i}`, value: i, ttl: [5, 5], ephemeral: true }, i === 4 ? b : a)
      machine.enterView!(map, [b])
      expect(map.purge(purged)).toBe(purged === 0)
      for (const [change, from] of changes) apply(change, from)
      const reads = structuredClone([
        map.size,
        [...map.keys()],
        [...map.values()].length,
        map.has('1'),
        map.get('2')?.value,
      ])
      const snapshot = machine.snapshot!(map)
      machine.enterView!(map, [])
      return [reads, Buffer.concat([...snapshot]).toString('hex'), [...map.keys()]]
    })
    expect(lazy).toEqual(eager)
  })
  await fc.assert(property, { seed: 1, numRuns: 25 })
})
