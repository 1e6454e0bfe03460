import { pack } from 'tutti'
import { expect, test } from 'vitest'
import { BrokerDecoder, snapshotBroker } from '../../src/services/machines/mqtt/broker-snapshot.js'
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
