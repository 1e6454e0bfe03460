import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Aedes, AedesOptions } from 'aedes'
import type { Group } from 'tutti'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { SizedMemory } from '../setup/memory.js'
import { SERVER, ServedWorld, WITNESS } from '../setup/served-world.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'
import { brokerAt, closeAll, Device, settle } from './mqtt-world.js'

const CLIENT = { voter: false, log: undefined, state: undefined }
const FORMS = {
  default: { log: undefined, state: undefined },
  logs: { ...SERVER, log: { dir: 'log' }, state: undefined },
  served: CLIENT,
}
const WILL = { will: { topic: 'orders', payload: Buffer.from('gone'), qos: 1 } } as const
const SLOW = { tags: 'slow' }

let world: ServedWorld
let groups: Record<string, Group>
let reader: Device
let writer: Device
const idle = () => settle(world, Object.values(groups))
const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] })
  world = new ServedWorld()
  groups = {}
  reader = new Device('reader')
  writer = new Device('writer')
})
afterEach(() => void vi.useRealTimers())

async function start(name: string, form: object = CLIENT, options: AedesOptions = {}): Promise<Aedes> {
  groups[name] = (await world.spawn(name, form)).group
  return world.until(brokerAt(groups[name], options))
}

/** The reader connects to the broker x, and the writer to y. A second subscriber is absent. */
async function cluster(form: keyof typeof FORMS = 'served'): Promise<Aedes[]> {
  if (form === 'served') await world.serve()
  const brokers = await Promise.all([...'xyz'].map(id => start(id, FORMS[form], { id })))
  await world.run(2_000)
  reader.connect(brokers[0])
  reader.subscribe('orders', 1)
  writer.connect(brokers[1])
  const absent = new Device('absent')
  absent.connect(brokers[0])
  absent.subscribe('orders', 1)
  await idle()
  absent.cut()
  return brokers
}

async function pass(ms: number): Promise<void> {
  for (let i = 0; i < 4; i++) await nextTurn()
  await world.run(ms)
}

async function passMinutes(count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    vi.advanceTimersByTime(60_000)
    await idle()
  }
}

/** Publishes every 100 ms. Like a client that has its PUBACK, it repeats nothing. */
async function publish(broker: Aedes, payloads: readonly string[], gapMs = 100): Promise<void> {
  for (const payload of payloads) {
    broker.publish({ cmd: 'publish', topic: 'orders', payload, qos: 1, retain: true, dup: false }, () => {})
    await pass(gapMs)
  }
}

async function expectAll(payloads: readonly string[], otherBroker: Aedes): Promise<void> {
  for (let i = 0; i < 10; i++) await pass(500)
  await idle()
  expect([reader.payloads, reader.isConnected]).toEqual([payloads, true])
  const absent = new Device('absent')
  absent.connect(otherBroker)
  // The reader's queue is empty, and the last message is the retained one.
  reader.log.length = 0
  reader.connect(otherBroker)
  reader.subscribe('orders', 1)
  await idle()
  expect(reader.payloads).toEqual(payloads.slice(-1))
  expect(absent.payloads).toEqual(payloads)
}

describe.each(['default', 'logs', 'served'] as const)('%s: a subscriber gets every message in order', form => {
  test('if its broker stalls', form === 'default' ? {} : SLOW, async () => {
    const [, y, z] = await cluster(form)
    const { incarnation } = groups.x.self
    world.pause('x', 5_000)
    await publish(y, numbers(80))
    expect(groups.x.self.incarnation).not.toBe(incarnation)
    await expectAll(numbers(80), z)
  })

  test.each(['both ways', 'inwards'])("if the publisher's broker is cut off %s", SLOW, async direction => {
    const [, y, z] = await cluster(form)
    // The first ones are on their way at the exclusion, and the later ones wait for the window.
    const payloads = numbers(80).map((text, i) => text.padEnd(i < 5 ? 0 : 1_000, '.'))
    if (direction === 'both ways') world.partition(['y'])
    else for (const name of form === 'served' ? 'abcxz' : 'xz') world.cut(name, 'y')
    await publish(y, payloads.slice(0, 50))
    world.heal()
    await publish(y, payloads.slice(50))
    await expectAll(payloads, z)
  })

  test('if a broker crashes between queueing and emitting it', SLOW, async () => {
    const [, y, z] = await cluster(form)
    y.mq.emit = () => {}
    await publish(y, ['0'])
    world.crash('y')
    await expectAll(['0'], z)
  })
})

test('no message is lost if all servers lose power', SLOW, async () => {
  const [, y, z] = await cluster()
  await publish(y, numbers(10), 1.5)
  world.cutPower('a', 'b', 'c')
  await publish(y, numbers(50).slice(10))
  await world.serve()
  await publish(y, numbers(70).slice(50))
  await expectAll(numbers(70), z)
})

test('a broker that cannot catch up disconnects its persistent sessions, which resume', SLOW, async () => {
  const [x, y, z] = await cluster('default')
  const deliver = vi.fn()
  groups.x.channel('mqemitter').on('view', () => {
    for (let i = 0; i < 66; i++) x.persistence.catchUp.onMessage({}, 2 ** 20, deliver)
  })
  world.pause('x', 5_000)
  await publish(y, numbers(80))
  expect([reader.isConnected, deliver.mock.calls.length % 66]).toEqual([false, 0])
  reader.connect(z)
  await idle()
  expect([...new Set(reader.payloads)]).toEqual(numbers(80))
})

describe('a broker with 16 MiB of undelivered messages', SLOW, () => {
  const MIB = 'x'.repeat(2 ** 20)
  const acknowledged = ({ log }: Device) => log.filter(line => line === 'puback').length
  let readCount: number

  async function connect(...devices: Device[]): Promise<void> {
    await world.serve('a', { servers: 1, log: { dir: 'log' }, packetBytes: 8_000 })
    const authorizePublish: AedesOptions['authorizePublish'] = (_, __, done) => {
      readCount++
      done()
    }
    const x = await start('x', { ...CLIENT, packetBytes: 8_000 }, { authorizePublish })
    readCount = 0
    for (const device of devices) device.connect(x)
    await idle()
  }

  /** No simulated time passes, so the group takes nothing. */
  async function burst(device: Device, count: number, payload = MIB): Promise<void> {
    for (let i = 0; i < count; i++) {
      device.publish('orders', payload, 1)
      for (let turn = 0; turn < 4; turn++) await nextTurn()
    }
  }

  test.each([
    ['', false],
    [', also if the server has a `data` listener on the socket', true],
  ])('stops reading from a publisher, and then goes on%s', async (_, hasListener) => {
    await connect(writer)
    if (hasListener) writer.socket.on('data', () => {})
    await burst(writer, 20)
    expect([readCount, acknowledged(writer)]).toEqual([16, 0])
    for (let i = 0; i < 40; i++) await pass(500)
    writer.publish('orders', 'last', 1)
    await idle()
    expect(acknowledged(writer)).toBe(21)
  })
})

test('a broker closes although it loses the quorum meanwhile, and reports its messages', SLOW, async () => {
  const [, y] = await cluster()
  const errors: string[] = []
  groups.y.on('error', ({ message }) => errors.push(message))
  world.partition(['y'])
  await publish(y, ['0'], 1)
  const closed = vi.fn()
  y.close(closed)
  for (let i = 0; i < 10; i++) await pass(1_000)
  expect(closed).toHaveBeenCalled()
  expect(errors).toEqual([expect.stringContaining('MQTT messages may be lost')])
})

describe('a will', SLOW, () => {
  async function connectWriter(): Promise<Aedes[]> {
    const brokers = await cluster()
    writer.connect(brokers[2], WILL)
    await passMinutes(1)
    return brokers
  }

  test.each([0, 9])('is published once if a broker returns with its id after %i minutes', async minutes => {
    await connectWriter()
    world.crash('z')
    await passMinutes(minutes)
    new Device('alive').connect(await start('z', CLIENT, { id: 'z' }), WILL)
    await passMinutes(13)
    expect(reader.payloads).toEqual(['gone'])
  })

  test('is published once if its broker closes', async () => {
    const closed = closeAll([(await connectWriter())[2]])
    await idle()
    await closed
    await world.until(groups.z.leave())
    await passMinutes(13)
    expect(reader.payloads).toEqual(['gone'])
  })

  test('is not published if its broker only stalls', async () => {
    await connectWriter()
    world.pause('z', 5_000)
    await pass(10_000)
    await passMinutes(9)
    expect([reader.payloads, writer.isConnected]).toEqual([[], true])
  })

  test('falls due while the servers are down, and their next restart does not revive it', async () => {
    await connectWriter()
    world.crash('z')
    for (let restart = 0; restart < 2; restart++) {
      world.cutPower('a', 'b', 'c')
      await pass(5_000)
      await passMinutes(restart === 0 ? 6 : 7)
      await world.serve()
      await pass(5_000)
      await passMinutes(1)
      expect(reader.payloads).toEqual(['gone'])
    }
  })
})

test('a subscriber gets the messages of a broker that has returned with its id during a stall', SLOW, async () => {
  const [, y, z] = await cluster()
  await publish(y, numbers(10))
  world.pause('x', 10_000)
  world.crash('y')
  vi.advanceTimersByTime(1_000)
  await publish(await start('y', CLIENT, { id: 'y' }), ['10'], 10_000)
  await expectAll(numbers(11), z)
})

test('a replay revives no ended session, acknowledged message, cleared topic or withdrawn will', SLOW, async () => {
  const [x, y] = await cluster()
  await publish(y, numbers(3))
  writer.publish('orders', '', 2, true)
  await idle()
  new Device('absent').connect(x, { clean: true })
  reader.connect(x, { clean: true, ...WILL })
  await idle()
  reader.send({ cmd: 'disconnect' })
  await idle()
  world.cutPower(...'abcxyz')
  await world.serve()
  await start('w')
  const { state } = groups.w.internals.replicas.copy('mqtt mqemitter')
  expect([state.sessions.size, state.retained.size, state.wills.size, state.memory.bytes]).toEqual([0, 0, 0, 0])
})

test('the list of states shows the size of the queues, and a server warns of them', SLOW, async () => {
  allowWarnings('TUTTI_MEMORY')
  const options = world.optionsOf('a', { ...WITNESS, servers: 1, log: { dir: 'log' } })
  await world.until(world.start('orders', options, new SizedMemory().open))
  const x = await start('x')
  for (const device of [reader, writer]) {
    device.connect(x)
    device.subscribe('orders', 1)
    await idle()
    device.cut()
  }
  await publish(x, Array(9).fill(Buffer.alloc(100_000)), 500)
  const states = await world.until((await world.client('operator')).group.states())
  expect(states.find(({ name }) => name === 'mqtt mqemitter').bytes / 1e6).toBeCloseTo(1, 1)
  expect(await warningsOf('TUTTI_MEMORY')).toEqual([])
  await publish(x, Array(9).fill(Buffer.alloc(100_000)), 500)
  expect(await warningsOf('TUTTI_MEMORY')).toEqual([expect.stringMatching(/mqtt mqemitter takes 1\.\d MB/)])
})
