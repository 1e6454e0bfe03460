import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { attempt } from '../../src/base/errors.js'
import { mapMachine } from '../../src/services/machines/map.js'
import { entryOf } from '../../src/services/machines/map-entries.js'
import { loadValue, storeValue } from '../../src/services/machines/stored-value.js'
import { TOPICS_MACHINE } from '../../src/services/machines/topics.js'
import { ValueCache } from '../../src/services/memory/value-cache.js'
import { CanonicalScanner } from '../../src/services/msgpack/canonical.js'
import { copyValue, packState, unpackState } from '../../src/services/msgpack/index.js'
import { byTier, EVERY_CASE } from '../tier.js'
import { nested, values } from './values.js'

const MAP = mapMachine({ now: () => 0, timeOfDay: () => 0 })
const from = { name: 'a', incarnation: 'a' }
const RUNS = { seed: 1, numRuns: byTier(300, EVERY_CASE ? 10_000 : 2_000) }
const anyValue = values(undefined, 'x'.repeat(5_000), Buffer.alloc(300), new Uint8Array(70_000), nested(40))
const snapshotOf = (state, machine = MAP) => Buffer.concat([...machine.snapshot(state)])

function restored(state, former = undefined, machine = MAP) {
  const decoder = machine.decoder(former)
  decoder.write(snapshotOf(state, machine))
  return { state: decoder.end(), addedBytes: decoder.memory.bytes }
}

function after(changes, machine = MAP) {
  const state = machine.initial()
  for (const [i, change] of changes.entries()) machine.apply(state, change, { from, version: i + 1 })
  return state
}

/** Up to 0.5, a map decoded the whole change, gave out copies of the value, and packed it for a snapshot. */
function compareWithDecoding(valueBytes: Uint8Array) {
  const bytes = Buffer.concat([packState({ set: 'k', value: null }).subarray(0, -1), valueBytes])
  const decoded = attempt(() => unpackState(bytes))
  if (decoded === undefined) return void expect(() => MAP.decodeChange(bytes)).toThrow()
  const { value } = decoded
  const live = after([MAP.decodeChange(bytes)])
  bytes.fill(0)
  for (const map of [live, restored(live).state, after([decoded])]) {
    deepStrictEqual(packState(loadValue(map.get('k').value)), packState(copyValue(value)))
    deepStrictEqual(snapshotOf(map), Buffer.from(packState(new Map([['k', { value, index: 1 }]]))))
    deepStrictEqual(map.memory, live.memory)
  }
}

test('every type of value reads back, and is saved, as if it were kept decoded', async () => {
  await fc.assert(
    fc.property(anyValue, value => compareWithDecoding(packState(value))),
    RUNS,
  )
})

test('so is a value with altered bytes, unless it is refused on arrival', async () => {
  const property = fc.property(fc.oneof(values(), fc.jsonValue()), fc.nat(), fc.nat(255), (value, at, byte) => {
    const bytes = packState(value)
    compareWithDecoding(bytes.with(at % bytes.length, byte))
  })
  await fc.assert(property, RUNS)
})

test.each([
  ['a long integer', '91cd0001'],
  ['a long negative integer', '91d0ff'],
  ['an integer as a float', '91cb3ff0000000000000'],
  ['a long header of a text', 'd90161'],
  ['a long header of an array', 'dc000101'],
  ['a repeated key', '82a16101a16102'],
  ['numeric keys out of order', '82a13201a13102'],
  ['an undefined field', '81a16181d40400c400'],
  ['invalid UTF-8', '91a1ff'],
  ['the key __proto__', '81a95f5f70726f746f5f5f01'],
  ['a false length', 'ddffffffff01'],
])('%s is not kept as it has arrived', (_, hex) => {
  expect(new CanonicalScanner(Buffer.from(hex, 'hex')).endOf(0)).toBeUndefined()
  compareWithDecoding(Buffer.from(hex, 'hex'))
})

test('the size after any changes is that of a restored copy', async () => {
  const key = fc.nat(4).map(String)
  const change = fc.oneof(
    fc.record(
      { set: key, value: anyValue, ephemeral: fc.boolean(), ttl: fc.constant([5, 5]) },
      { requiredKeys: ['set'] },
    ),
    fc.record({ delete: key }),
    fc.record({ increment: key, by: fc.nat(), id: fc.nat() }),
    fc.record({ expire: fc.array(fc.nat(8)) }),
    fc.constant({ clear: true }),
  )
  const property = fc.property(fc.array(change), changes => {
    const map = after(changes.map(copyValue))
    expect(map.memory).toEqual(restored(map).state.memory)
    MAP.enterView(map, [])
    for (const key of [...map.keys()]) map.remove(key, 'write')
    expect(map.memory.bytes).toBe(0)
  })
  await fc.assert(property, { seed: 1 })
})

test('large values and binary data lie outside the heap', () => {
  const sizeOf = value => ({ ...after([{ set: 'k', value }]).memory })
  expect(sizeOf('x'.repeat(88_000))).toEqual({ heapBytes: 269, largeBytes: 88_005, binaryBytes: 0 })
  expect(sizeOf([Buffer.alloc(1_000)])).toEqual({ heapBytes: 269, largeBytes: 5, binaryBytes: 1_000 })
})

test.each([
  ['a map', MAP, (key, text) => ({ set: key, value: text })],
  ['retained values', TOPICS_MACHINE, (key, text) => ['retain', key, Buffer.from(text)]],
])('a new copy of %s shares the unchanged entries with the outdated one', (_, machine, write) => {
  const common = [write('same', 'x'.repeat(50_000)), write('changed', 'old')]
  const [former, current] = [after(common, machine), after([...common, write('changed', 'new')], machine)]
  const { state, addedBytes } = restored(current, former, machine)
  expect(state.get('same')).toBe(former.get('same'))
  expect([state.get('changed'), state.memory]).toEqual([current.get('changed'), current.memory])
  expect(addedBytes).toBeLessThan(300)
})

test('the cache keeps the copies that were used last, within its limit', () => {
  const cache = new ValueCache(() => expect.fail('the values are small'))
  const [hot, cold, ...others] = Array.from({ length: 100 }, (_, id) => entryOf(storeValue({ id }), 1))
  cache.limit(5_000, 5_000)
  const [hotCopy, coldCopy] = [cache.peek(hot), cache.peek(cold)]
  for (const entry of others) {
    cache.peek(entry)
    expect([cache.peek(hot) === hotCopy, cache.bytes <= 5_000]).toEqual([true, true])
  }
  expect(cache.peek(cold)).not.toBe(coldCopy)
  cache.limit(-1, -1)
  expect([cache.peek(hot), cache.bytes, hot.copy]).toEqual([{ id: 0 }, 0, undefined])
})

test('small values take no more than their limit beside a large one', () => {
  const cache = new ValueCache(() => expect.fail('nothing is decoded twice'))
  const large = entryOf(storeValue(Array(500).fill(0)), 1)
  cache.limit(5_000, 100_000)
  const copy = cache.peek(large)
  const largeBytes = cache.bytes
  for (let id = 0; id < 100; id++) {
    cache.peek(entryOf(storeValue({ id }), 1))
    expect([cache.peek(large) === copy, cache.bytes <= largeBytes + 5_000]).toEqual([true, true])
  }
  cache.forget(large)
  for (let id = 0; id < 100; id++) cache.peek(entryOf(storeValue({ id }), 1))
  expect(cache.bytes).toBeLessThanOrEqual(5_000)
})

test('forgetting the last copy does not go through the places of all former ones', () => {
  const cache = new ValueCache(() => expect.fail('nothing is decoded twice'))
  const entries = Array.from({ length: 100 }, (_, id) => entryOf(storeValue({ id }), 1))
  for (const entry of entries) cache.peek(entry)
  const fill = vi.spyOn(Array.prototype, 'fill')
  for (const entry of entries) cache.forget(entry)
  const fills = fill.mock.calls.length
  fill.mockRestore()
  expect([fills, cache.bytes]).toEqual([0, 0])
})

test('a costly value is reported if it finds no room, but not for giving way now and then', () => {
  const onThrashing = vi.fn()
  const cache = new ValueCache(onThrashing)
  const entry = entryOf(storeValue('x'.repeat(400_000)), 1)
  for (let i = 0; i < 12; i++) {
    cache.limit(0, 2 << 20)
    cache.peek(entry)
    cache.limit(0, 0)
  }
  expect(onThrashing).not.toHaveBeenCalled()
  for (let i = 0; i < 25; i++) cache.peek(entry)
  expect(onThrashing).toHaveBeenCalledOnce()
})

test('a small value is cached from its second read on, and a large one only by `peek`', () => {
  const cache = new ValueCache(() => expect.fail('nothing is decoded often'))
  const [small, large] = [{ id: 1 }, Array(5_000).fill(0)].map(value => entryOf(storeValue(value), 1))
  for (const entry of [small, large, large, large]) cache.read(entry)
  expect(cache.bytes).toBe(0)
  cache.read(small)
  expect(cache.bytes).toBeGreaterThan(0)
  cache.peek(small)
  cache.forget(small)
  expect(cache.bytes).toBe(0)
})
