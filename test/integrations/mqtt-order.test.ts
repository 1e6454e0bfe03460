import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Aedes } from 'aedes'
import type { Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { brokerAt, Device, type QoS, settle } from './mqtt-world.js'

const SLOW = { tags: 'slow' }

let sim: Simulation
let groups: Group[]
let brokers: Aedes[]
let pump: Device
let panel: Device
const idle = () => settle(sim, groups)
const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)
const willOf = (qos: QoS = 1, retain = true) => ({
  will: { topic: 'status', payload: Buffer.from('offline'), qos, retain },
})

/** Runs the brokers alone. No simulated time passes, so the group takes nothing. */
async function turns(count = 8): Promise<void> {
  for (let i = 0; i < count; i++) await nextTurn()
}

async function pass(ms: number, stepMs = 100): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
    await turns(4)
    await sim.run(stepMs)
  }
}

async function retained(topic: string): Promise<string[]> {
  const packets = await brokers[0].persistence.createRetainedStream(topic).toArray()
  return packets.map(({ payload }) => `${payload}`)
}

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] })
  sim = newWorld()
  groups = await membersOf(sim, ['a', 'b', 'c'])
  brokers = await sim.until(Promise.all(groups.map(group => brokerAt(group))))
  pump = new Device('pump')
  panel = new Device('panel')
  panel.connect(brokers[0])
  panel.subscribe('status', 1)
  await idle()
})
afterEach(() => void vi.useRealTimers())

describe('a device that moves from the broker c to b', () => {
  /** Sends "online" as early as MQTT allows. */
  function move(options: object = willOf()): Device {
    const moved = new Device('pump')
    moved.connect(brokers[1], options)
    moved.publish('status', 'online', 1, true)
    return moved
  }

  async function connect(options: object = willOf()): Promise<void> {
    pump.connect(brokers[2], options)
    await idle()
  }

  test.each(['open', 'cut'])('is online after the will of its old connection, which is %s', async form => {
    await connect()
    if (form === 'cut') pump.cut()
    const moved = move()
    // The device answers faster than the group.
    for (let i = 0; i < 20; i++) {
      await turns(20)
      await sim.run(1)
    }
    await idle()
    expect([panel.payloads, await retained('status')]).toEqual([['offline', 'online'], ['online']])
    expect([pump.isConnected, moved.isConnected]).toEqual([false, true])
  })

  test('is online after the backlog of its old connection, which has withdrawn its will', SLOW, async () => {
    await connect()
    const backlog = Array(200).fill({ cmd: 'publish', topic: 'status', payload: '.'.repeat(5_000), qos: 0 })
    pump.send(...backlog, { cmd: 'disconnect' })
    await turns()
    move()
    await pass(3_000, 5)
    expect([panel.payloads.length, panel.payloads.at(-1)]).toEqual([201, 'online'])
  })

  test('gets its CONNACK first, and the messages that were published while it waited', SLOW, async () => {
    await connect()
    pump.subscribe('orders', 1)
    await idle()
    const will = Promise.withResolvers<void>()
    brokers[2].authorizePublish = (_, __, done) => void will.promise.then(() => done())
    const moved = move()
    await idle()
    panel.publish('orders', 'start', 1)
    await idle()
    expect(moved.log).toEqual([])
    will.resolve()
    await idle()
    expect([moved.log[0], moved.payloads[0]]).toEqual(['connack 0 true', 'start'])
  })

  test('does not wait for ever for a will, which is then dropped', SLOW, async () => {
    await connect()
    const will = Promise.withResolvers<void>()
    brokers[2].authorizePublish = (_, __, done) => void will.promise.then(() => done())
    move()
    await pass(10_000)
    will.resolve()
    await idle()
    expect([panel.payloads, await retained('status')]).toEqual([['online'], ['online']])
  })

  test.each([
    ['a retained will', willOf(), willOf()],
    ['a will with QoS 0', willOf(0, false), willOf(0, false)],
    ['a will, and the new one has none', willOf(), {}],
  ])('stays online if c is stalled, and the old connection has %s', async (_, before, after) => {
    await connect(before)
    sim.pause('c', 6_000)
    const moved = move(after)
    await pass(5_000)
    expect(panel.payloads).toEqual(['online'])
    pump.publish('status', 'outdated', 1, true)
    pump.subscribe('outdated', 1)
    await turns()
    pump.cut()
    await pass(8_000)
    expect([panel.payloads, await retained('status'), moved.isConnected]).toEqual([['online'], ['online'], true])
    expect(await brokers[0].persistence.subscriptionsByTopic('outdated')).toEqual([])
  })

  test('loses its old connection when c returns from a stall, and keeps its new will', SLOW, async () => {
    await connect()
    sim.pause('c', 6_000)
    const moved = move({ will: { ...willOf().will, payload: Buffer.from('gone') } })
    await pass(13_000)
    expect([pump.isConnected, moved.isConnected, panel.payloads]).toEqual([false, true, ['online']])
    expect(`${(await brokers[0].persistence.getWill({ id: 'pump' })).payload}`).toBe('gone')
  })
})

test.each([0, 1, 2] as const)('direct messages with QoS %i hide no other message', async qos => {
  for (const text of numbers(5)) {
    brokers[0].publish({ topic: 'status', payload: text, qos: 1 }, () => {})
    await turns()
    brokers[0].clients.panel.publish({ topic: 'time', payload: 'noon', qos }, () => {})
    brokers[0].clients.panel.publish({ topic: 'time', payload: 'noon', qos: 0 }, () => {})
  }
  await idle()
  expect(panel.payloads.toSorted()).toEqual([...numbers(5), ...Array(10).fill('noon')])
  panel.connect(brokers[1])
  await idle()
  expect(panel.payloads).toHaveLength(15)
})

test('a new subscriber gets no retained value that has been replaced or removed meanwhile', async () => {
  for (const door of numbers(100)) panel.publish(`door/${door}`, 'closed', 0, true)
  await idle()
  pump.connect(brokers[1], { clean: true })
  pump.subscribe('door/+', 0)
  while (pump.payloads.length === 0) await pass(1, 1)
  const changed = numbers(100).slice(pump.payloads.length + 1)
  for (const door of changed) panel.publish(`door/${door}`, +door % 2 ? 'open' : '', 0, true)
  await turns(1)
  await sim.run(100)
  await idle()
  const latest = new Map(pump.packets.map(({ topic, payload }) => [topic, `${payload}`]))
  expect(changed.map(door => latest.get(`door/${door}`))).toEqual(changed.map(door => (+door % 2 ? 'open' : '')))
})

test('a queued message that is emitted after its client has resumed arrives once', async () => {
  panel.cut()
  const emit = brokers[1].mq.emit.bind(brokers[1].mq)
  const emits = vi.spyOn(brokers[1].mq, 'emit').mockImplementation(() => {})
  brokers[1].publish({ topic: 'status', payload: 'once', qos: 2 }, () => {})
  await idle()
  panel.connect(brokers[0])
  await idle()
  emit(...emits.mock.calls[0])
  await idle()
  expect(panel.payloads).toEqual(['once'])
})

describe.each([
  [1, 'puback'],
  [2, 'pubrec'],
] as const)('a message with QoS %i', (qos, acknowledgement) => {
  beforeEach(async () => {
    pump.connect(brokers[2])
    await idle()
  })

  test('is acknowledged only once the group has it, even if its publisher repeats it', async () => {
    for (let i = 0; i < 2; i++) {
      pump.publish('status', 'on', qos, false, 7)
      await turns()
    }
    expect(pump.log).not.toContain(acknowledgement)
    await idle()
    expect(pump.log.filter(line => line === acknowledgement)).toHaveLength(2)
  })

  test.each([0, 1, 2, 3, 5])('survives a crash of its broker after %i steps', SLOW, async steps => {
    pump.publish('status', 'on', qos, false, 7)
    await turns()
    for (let i = 0; i < steps; i++) {
      await sim.run(0.25)
      await turns()
    }
    const isAcknowledged = pump.log.includes(acknowledgement)
    sim.crash('c')
    await pass(5_000)
    const resumed = new Device('pump')
    resumed.connect(brokers[1])
    if (!isAcknowledged) resumed.publish('status', 'on', qos, false, 7)
    await idle()
    expect(qos === 1 ? [...new Set(panel.payloads)] : panel.payloads).toEqual(['on'])
  })

  test('that cannot be stored disconnects its publisher, which can repeat it', SLOW, async () => {
    const errors: string[] = []
    groups[2].on('error', ({ message }) => errors.push(message))
    // The emitter could send it, but the state cannot.
    vi.spyOn(brokers[2].persistence, 'subscriptionsByTopic').mockResolvedValueOnce([{ clientId: () => {} }])
    pump.publish('status', 'on', qos, false, 7)
    await idle()
    expect([pump.log.slice(1), errors]).toEqual([['closed'], [expect.stringContaining('was not stored')]])
    pump.connect(brokers[1])
    pump.publish('status', 'on', qos, false, 7)
    await idle()
    expect(panel.payloads).toEqual(['on'])
  })
})

test('a listener that does not finish delays no PUBACK', SLOW, async () => {
  brokers[0].subscribe('status', () => {})
  panel.publish('status', 'on', 1)
  await idle()
  expect(panel.log).toContain('puback')
})

test("the broker's 'ack' event has the data of the message, and no callback", SLOW, async () => {
  const acknowledged = vi.fn()
  brokers[0].on('ack', acknowledged)
  panel.publish('status', 'on', 1)
  await idle()
  expect(structuredClone(acknowledged.mock.calls[0][0])).toMatchObject({ topic: 'status', qos: 1 })
})

describe('with MQTT 5', SLOW, () => {
  const sessionOf = (sessionExpiryInterval: number) =>
    ({ protocolVersion: 5, properties: { sessionExpiryInterval } }) as const

  beforeEach(async ({ skip }) => {
    skip(brokers[0].version.startsWith('1.'))
    pump.connect(brokers[1], sessionOf(600))
    await idle()
  })

  test('a refusal keeps its place among the PUBACKs', async () => {
    brokers[1].authorizePublish = (_, { topic }, done) => done(topic === 'secret' ? new Error('forbidden') : null)
    for (const topic of ['status', 'secret', 'status']) pump.publish(topic, 'on', 1)
    await idle()
    expect(pump.packets.slice(1).map(({ reasonCode }) => reasonCode)).toEqual([0, 0x87, 0])
  })

  test('queued messages keep their properties, and expire', async () => {
    pump.subscribe('orders', 1)
    await idle()
    pump.cut()
    for (const messageExpiryInterval of [5, 50])
      brokers[0].publish({ topic: 'orders', qos: 1, properties: { messageExpiryInterval, contentType: 'text' } })
    await idle()
    vi.advanceTimersByTime(10_000)
    pump.packets.length = 0
    pump.connect(brokers[2], sessionOf(600))
    await idle()
    expect(pump.packets.slice(1)).toMatchObject([{ properties: { messageExpiryInterval: 40, contentType: 'text' } }])
  })

  test('the last connection of a session can repeat a QoS 2 message', async () => {
    pump.ignored = 'pubrec'
    pump.publish('status', 'on', 2, false, 7)
    await idle()
    pump.connect(brokers[2], sessionOf(0))
    pump.publish('status', 'on', 2, false, 7)
    await idle()
    expect(panel.payloads).toEqual(['on'])
  })
})
