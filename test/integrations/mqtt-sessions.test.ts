import type { Aedes } from 'aedes'
import type { Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { brokerAt, Device, settle } from './mqtt-world.js'

let sim: Simulation
let groups: Group[]
let brokers: Aedes[]
let valve: Device
let panel: Device
const idle = () => settle(sim, groups)

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] })
  sim = newWorld()
  groups = await membersOf(sim, ['a', 'b', 'c'], { partition: 'continue' })
  brokers = await sim.until(Promise.all(groups.map(group => brokerAt(group))))
  valve = new Device('valve')
  panel = new Device('panel')
  valve.connect(brokers[2], { will: { topic: 'status', payload: Buffer.from('gone'), qos: 1 } })
  valve.subscribe('valve/+', 2)
  panel.connect(brokers[0])
  panel.subscribe('status', 1)
  await idle()
})
afterEach(() => void vi.useRealTimers())

test('a session and retained messages survive a crash, and reach a broker that starts later', {
  tags: 'slow',
}, async () => {
  sim.crash('c')
  await sim.runUntil(() => groups[0].view.members.length === 2)
  panel.publish('valve/1', 'open', 1)
  panel.publish('mode', 'auto', 1, true)
  await idle()
  const late = await sim.until(
    brokerAt(await sim.join('orders', { name: 'd', packetBytes: 512, partition: 'continue' })),
  )
  valve.connect(late)
  await idle()
  valve.subscribe('mode', 1)
  await idle()
  expect(valve.payloads).toEqual(['open', 'auto'])
})

test('the wills of a crashed broker are published once', { tags: 'slow' }, async () => {
  sim.crash('c')
  await sim.runUntil(() => groups[0].view.members.length === 2)
  for (let minute = 0; minute < 13; minute++) {
    vi.advanceTimersByTime(60_000)
    await idle()
  }
  expect(panel.payloads).toEqual(['gone'])
})

test('a message that needs no storage does not overtake one that does', { tags: 'slow' }, async () => {
  const texts = Array.from({ length: 30 }, (_, i) => `${i}`)
  for (const [i, payload] of texts.entries()) {
    brokers[0].publish(
      { cmd: 'publish', topic: 'valve/1', payload, qos: i % 2 ? 0 : 1, retain: i % 3 === 0, dup: false },
      () => {},
    )
    await new Promise(setImmediate)
  }
  await idle()
  expect(valve.payloads).toEqual(texts)
})

test('a QoS 2 message that a client repeats at another broker is published once', { tags: 'slow' }, async () => {
  panel.ignored = 'pubrec'
  panel.publish('valve/1', 'open', 2, false, 77)
  await idle()
  panel.connect(brokers[1])
  panel.publish('valve/1', 'open', 2, false, 77)
  await idle()
  expect(valve.payloads).toEqual(['open'])
  expect(panel.log).toContain('pubcomp')
})

test('overlapping subscriptions leave nothing in the queue', async () => {
  valve.subscribe('valve/#', 1)
  await idle()
  panel.publish('valve/1', 'open', 1)
  await idle()
  valve.connect(brokers[1])
  await idle()
  expect(valve.payloads).toEqual(['open'])
})

test('a connected client keeps a subscription from the losing side of a partition', { tags: 'slow' }, async () => {
  const heal = sim.partition(['c'])
  await sim.runUntil(() => groups[2].view.members.length === 1 && groups[0].view.members.length === 2)
  valve.subscribe('pump', 1)
  panel.publish('mode', 'auto', 1, true)
  await idle()
  heal()
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
  await sim.run(1_000)
  valve.cut()
  await idle()
  panel.publish('pump', 'on', 1)
  await idle()
  valve.connect(brokers[1])
  await idle()
  expect(valve.payloads).toEqual(['on'])
})
