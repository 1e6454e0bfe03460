import assert from 'node:assert/strict'
import { pack, unpack } from 'tutti'
import { expect, test } from 'vitest'
import { BrokerDecoder, compactSnapshot, snapshotBroker } from '../../src/services/machines/mqtt/broker-snapshot.js'
import { BrokerState } from '../../src/services/machines/mqtt/broker-state.js'

/** The snapshot of earlier releases. */
const packed = ({ sessions, retained, wills }) => pack([sessions, retained, wills])

function fill(state, round) {
  for (let i = 0; i < 500; i++) {
    const packet = { topic: `${round}/${i}`, payload: Buffer.alloc(1_000, i), qos: 1, retain: true }
    state.apply(['subscribe', `client ${i}`, [{ topic: `${round}/#`, qos: 1 }]])
    state.apply(['received', `client ${i}`, round])
    state.apply(['enqueue', ['client 0'], packet])
    state.apply(['retain', packet])
    state.apply(['put will', `client ${i}`, { packet, brokerId: 'a', incarnation: 'a' }])
  }
}

test("the brokers' state travels in small parts, as it was at the snapshot", () => {
  const state = new BrokerState()
  fill(state, 1)
  const [expected, snapshot] = [packed(state), snapshotBroker(state)]
  fill(state, 2)
  const parts = [...snapshot]
  expect(Math.max(...parts.map(({ length }) => length))).toBeLessThan(140_000)
  expect(Buffer.concat(parts).equals(expected)).toBe(true)
  const decoder = new BrokerDecoder()
  for (let at = 0; at < expected.length; at += 997) decoder.write(expected.subarray(at, at + 997))
  const restored = decoder.end()
  expect([Buffer.compare(packed(restored), expected), restored.subscribers.match('1/x').length]).toEqual([0, 500])
})

const DEVICES = Array.from({ length: 20 }, (_, i) => `device ${i}`)
const ID = { cmd: 'publish', brokerId: 'a', brokerCounter: 1 }

/** Two messages with the same ID, as from two lives of a broker of 0.6, in every stage of their delivery. */
function queues(payloadOf) {
  const state = new BrokerState()
  for (const text of 'ab') {
    const packet = { ...ID, topic: 'config', payload: payloadOf(text), qos: 2, retain: false }
    state.apply(['enqueue', DEVICES, packet])
    state.apply(['subscribe', DEVICES[0], [{ topic: 'config', qos: 2 }]])
    state.apply(['retain', { ...packet, payload: text }])
    state.apply(['put will', DEVICES[0], { packet: { ...packet, payload: text }, brokerId: 'a', incarnation: 'a' }])
  }
  for (const i of [0, 2, 3, 4]) state.apply(['sent', DEVICES[i], { ...ID, messageId: i + 1 }])
  state.apply(['sent', DEVICES[3], { cmd: 'pubrel', messageId: 4 }])
  state.apply(['acknowledged', DEVICES[4], { messageId: 5 }])
  return state
}

function decode(parts, partBytes) {
  const [bytes, decoder] = [Buffer.concat([...parts]), new BrokerDecoder()]
  for (let at = 0; at < bytes.length; at += partBytes) decoder.write(bytes.subarray(at, at + partBytes))
  return decoder.end()
}

test.each([
  ['a compact', 'binary', compactSnapshot, 1],
  ['a compact', 'text', compactSnapshot, 1e6],
  ['an older', 'binary', snapshotBroker, 1e6],
  ['an older', 'text', snapshotBroker, 7],
])('after %s snapshot, a %s message is stored and counted once', (_, kind, snapshot, partBytes) => {
  const state = queues(text => (kind === 'text' ? text.repeat(2_000) : Buffer.alloc(2_000, text)))
  const restored = decode(snapshot(state), partBytes)
  assert.deepEqual(unpack(packed(restored)), unpack(packed(state)))
  expect(restored.memory).toEqual(state.memory)
  expect(Buffer.concat([...compactSnapshot(restored)]).length).toBeLessThan(6_000)
  for (const id of DEVICES) restored.apply(['clean', id])
  restored.apply(['retain', { topic: 'config', payload: '' }])
  restored.apply(['delete will', DEVICES[0], 'a'])
  expect(restored.memory).toEqual(new BrokerState().memory)
})

test('a reference to an unknown message is refused', () => {
  const sessions = new Map([['a', { subscriptions: new Map(), outgoing: [[0]], incoming: new Set() }]])
  expect(() => decode([pack([sessions, new Map(), new Map()])], 100)).toThrow('unknown message')
})
