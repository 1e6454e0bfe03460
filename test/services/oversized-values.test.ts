// @module-tag slow

import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { transactions } from 'tutti/transactions'
import { describe, expect, test } from 'vitest'
import { encodeValue, STATE } from '../../src/services/msgpack/index.js'
import { membersOf, newWorld } from '../setup/world.js'

const LIST = { initial: () => [], apply: (list, item) => void list.push(item) }
const MIB = 2 ** 20

/** An array that takes no memory, and the number of its items that were read. */
function virtualArray(length, item) {
  const counter = { reads: 0 }
  const get = (target, key) =>
    key === 'length' ? length : /^\d/.test(String(key)) ? ++counter.reads && item : target[key]
  return [new Proxy([], { get }), counter]
}

describe.each([
  ['map.set', async (group, value) => (await ReplicatedMap.open(group, 'map')).set('key', value)],
  ['map.add', async (group, value) => (await ReplicatedMap.open(group, 'map')).add('key', value)],
  ['a change', async (group, value) => (await group.replicate('list', LIST)).send(value)],
  ['a change with an id', async (group, value) => (await group.replicate('list', LIST)).send(value, { id: 1 })],
  ['publish', (group, value) => new TopicBus(group).publish('topic', value)],
  ['a retained value', (group, value) => new TopicBus(group).publish('topic', value, { retain: true })],
  ['a request', (group, value) => new TopicBus(group).request('topic', value)],
  ['the meta of a stream', async (group, value) => group.createWriteStream({ value })],
  ['a transaction', async (group, value) => (await transactions(group, 'bank')).transaction({ a: value })],
])('%s stops encoding at the size limit', (_, send) => {
  test.each([
    ['of a sparse array', 1e8, undefined, 0],
    ['of a value that is 10 times too large', 10_000, 'x'.repeat(1_000), 1_100],
    ['of a value that is 100 times too large', 100_000, 'x'.repeat(1_000), 1_100],
  ])('%s', async (_, length, item, readsMax) => {
    const sim = newWorld()
    const [group] = await membersOf(sim, ['a'], { limits: { messageBytesMax: MIB } })
    const [value, counter] = virtualArray(length, item)
    await expect(sim.until(send(group, value))).rejects.toMatchObject({
      code: 'ERR_TUTTI_MESSAGE_SIZE',
      message: expect.stringContaining('a message of at least'),
    })
    expect(counter.reads).toBeLessThanOrEqual(readsMax)
  })
})

test('a value of exactly the limit is encoded, although its headers were longer meanwhile', () => {
  const value = new Map([[1, new Set([new Uint8Array(2 * MIB), new Set([new Set()])])]])
  const bytes = encodeValue(value, STATE)
  expect(Buffer.compare(encodeValue(value, STATE, bytes.length), bytes)).toBe(0)
})
