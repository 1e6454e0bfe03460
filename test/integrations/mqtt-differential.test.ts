// @module-tag slow

import { randomUUID } from 'node:crypto'
import { Aedes } from 'aedes'
import { SeededRandom, Simulation } from 'tutti/sim'
import { afterEach, expect, test, vi } from 'vitest'
import { membersOf } from '../setup/world.js'
import { SOAK } from '../tier.js'
import { brokerAt, closeAll, Device, settle } from './mqtt-world.js'

const TOPICS = ['a', 'a/x', 'a/y/z', 'b/x', 'c']
/** They do not overlap: aedes's own persistence would repeat a queued copy at every reconnect. */
const FILTERS = ['a/#', 'b/+', 'c']
const SEEDS = Array.from({ length: SOAK ? 500 : 15 }, (_, i) => i + 1)

type Step = (device: Device, brokers: readonly Aedes[]) => void

function randomStep(random: SeededRandom, isConnected: boolean, text: string): Step {
  const pick = <const T>(items: readonly T[]): T => items[random.next() % items.length]
  const [topic, filter, qos, at] = [pick(TOPICS), pick(FILTERS), pick([0, 1, 2]), pick([0, 1, 2])]
  const clean = pick([true, false, false, false])
  // The single broker disconnects a persistent client that acknowledges a retained QoS 2 message.
  const retain = qos < 2 && pick([true, false])
  const payload = retain ? pick([text, text, '']) : text
  const will = pick([{}, { will: { topic: 'will', payload: Buffer.from(text), qos, retain } }])
  const ignored = pick(['publish', 'pubrel'])
  const connect: Step = (device, brokers) => device.connect(brokers[at % brokers.length], { clean, ...will })
  if (!isConnected) return connect
  return pick<Step>([
    connect,
    ...Array<Step>(4).fill(device => device.subscribe(filter, qos)),
    ...Array<Step>(7).fill(device => device.publish(topic, payload, qos, retain)),
    device => device.unsubscribe(filter),
    device => device.send({ cmd: 'disconnect' }),
    device => device.cut(),
    device => Object.assign(device, { ignored }),
  ])
}

/** Messages keep their order. Acknowledgements may interleave with them in any way. */
function takeLog({ log }: Device): string[][] {
  const lines = log.splice(0)
  const isMessage = (line: string) => line.startsWith('publish')
  return [lines.filter(isMessage), lines.filter(line => !isMessage(line)).sort()]
}

/**
 * aedes's own persistence takes any two PUBREL packets for the same, because neither has a broker ID, and then repeats a PUBLISH that the client has
 * confirmed. Distinct IDs avoid that.
 */
async function singleBroker(): Promise<Aedes> {
  const broker = await Aedes.createBroker()
  const persistence = Reflect.get(broker, 'persistence')
  const update = persistence.outgoingUpdate.bind(persistence)
  persistence.outgoingUpdate = (client: object, packet: { cmd: string }) =>
    update(client, packet.cmd === 'pubrel' ? { ...packet, brokerId: randomUUID() } : packet)
  return broker
}

afterEach(() => void vi.restoreAllMocks())

test.each(SEEDS)('clients of three brokers see the same as clients of one, seed %i', async seed => {
  const random = new SeededRandom(seed)
  // aedes draws the first message ID of each connection, and does not check for IDs in use.
  let draws = 0
  vi.spyOn(Math, 'random').mockImplementation(() => (++draws / 257) % 1)
  const sim = new Simulation({ seed })
  const groups = await membersOf(sim, ['a', 'b', 'c'])
  const cluster = await sim.until(Promise.all(groups.map(group => brokerAt(group))))
  const worlds = [[await singleBroker()], cluster].map(brokers => {
    const devices = ['x', 'y', 'z', 'monitor'].map(id => new Device(id))
    devices[3].connect(brokers[0])
    devices[3].subscribe('#', 2)
    return { brokers, devices }
  })
  const [single, shared] = worlds
  await settle(sim, groups)
  let messages = 0
  for (let i = 0; i < 50; i++) {
    const who = random.next() % 3
    const step = randomStep(random, single.devices[who].isConnected, `m${i}`)
    for (const { devices, brokers } of worlds) step(devices[who], brokers)
    await settle(sim, groups)
    messages += single.devices[3].payloads.length
    expect(shared.devices.map(takeLog), `step ${i}, device ${who}: ${step}`).toEqual(single.devices.map(takeLog))
  }
  expect(messages).toBeGreaterThan(0)
  const closed = closeAll([...single.brokers, ...cluster])
  await settle(sim, groups)
  await closed
})
