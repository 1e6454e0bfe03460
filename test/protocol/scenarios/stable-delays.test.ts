import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { PacketCensus } from '../../../src/sim/packet-census.js'
import { HEADER_BYTES } from '../../../src/wire/header.js'
import { PREFIX_BYTES } from '../../../src/wire/packer.js'
import { Simulation } from '../../setup/any-hosts.js'
import { withhold } from './withhold.js'

const PEERS = { peers: ['10.0.0.1'] }
const SAFE_TOTAL = { order: 'total', safe: true }

/** A settled group on a LAN. Its members are listed by rank. */
async function lan(size, options = {}, network = {}) {
  const sim = new Simulation({
    latencyMs: [0.1, 0.1],
    multicast: !options.peers,
    receiveBufferBytes: 4 << 20,
    ...network,
  })
  const joined = await Promise.all(
    Array.from({ length: size }, (_, i) => sim.join('g', { name: `m${i}`, expect: size, ...options })),
  )
  for (const group of joined) group.on('message', () => {})
  await sim.run(1_000)
  const groups = joined[0].view.members.map(({ name }) => joined.find(({ self }) => self.name === name))
  const census = new PacketCensus(false)
  sim.count(census)
  const timed = async promise => {
    const startMs = sim.nowMs
    await sim.until(promise)
    return sim.nowMs - startMs
  }
  return { sim, groups, census, timed }
}

const nextMessage = group => new Promise(resolve => group.once('message', resolve))
const isHeartbeat = ({ beat }) => beat?.stamp > 0

describe.each([
  ['five members', {}, ({ ack }) => ack?.stable],
  ['followers', { votersMax: 3 }, ({ announce }) => announce],
])('with %s, a lost announcement of stability costs milliseconds', (_, options, isAnnouncement) => {
  test.each([
    ['its sender', 4, false],
    ['another member', 3, false],
    ['its sender, beside a feed', 4, true],
    ['another member, beside a feed', 3, true],
  ])('at %s', async (_, victim, hasFeed) => {
    const { sim, groups, timed } = await lan(5, options)
    const untilMs = sim.nowMs + 1.5
    const lost = withhold(
      sim,
      groups[victim],
      each => isHeartbeat(each) || (sim.nowMs < untilMs && isAnnouncement(each)),
    )
    void groups[4].send('lone', SAFE_TOTAL)
    if (hasFeed) for (let i = 1; i < 30; i++) sim.at(sim.nowMs + 2 * i, () => groups[1].send(`${i}`, SAFE_TOTAL))
    expect(await timed(nextMessage(groups[victim]))).toBeLessThan(10)
    expect(lost.some(isAnnouncement)).toBe(true)
  })
})

test('a lost report to the sequencer is repeated, and does not wait for the requests of all others', async () => {
  const { sim, groups, timed } = await lan(5)
  const [sequencer, , lossy, paused, sender] = groups
  withhold(sim, sequencer, isHeartbeat)
  sim.at(sim.nowMs + 1, sim.cut(lossy.self.name, sequencer.self.name))
  sim.at(sim.nowMs + 1, () => sim.pause(paused.self.name, 200))
  void sender.send('lone', { safe: true })
  expect(await timed(nextMessage(sender))).toBeLessThan(10)
})

test.each([
  [3, 'causal', 2],
  [5, 'causal', 2],
  [3, 'total', 0],
])('among %i, a safe %s message after a plain one waits for no timer', async (size, order, sender) => {
  const { sim, groups, timed } = await lan(size)
  await groups[1].send('plain', { order })
  await sim.run(2)
  void groups[sender].send('safe', { order, safe: true })
  expect(await timed(Promise.all(groups.map(nextMessage)))).toBeLessThan(1)
})

test.each([true, false])('after a burst whose reports are lost, a message leaves at once (safe: %s)', async safe => {
  const { sim, groups, timed } = await lan(5)
  const sender = groups[2]
  let isLossy = true
  withhold(sim, sender, frame => isHeartbeat(frame) || (isLossy && frame.report))
  // These packets fill the first window exactly.
  void sender.send(new Uint8Array(46 * 1_368 - 4), { safe })
  await sim.run(40)
  isLossy = false
  void sender.send('next')
  expect(await timed(nextMessage(groups[0]))).toBeLessThan(3)
})

describe('with peers', () => {
  test.each([3, 9, 20])('nothing is resent while the copies for %i members wait behind a slow link', async size => {
    const { sim, groups, census } = await lan(size, PEERS)
    sim.shape({ bytesPerMs: 2_500 }, groups[1].self.name)
    await sim.until(groups[1].send(new Uint8Array(60_000), SAFE_TOTAL))
    expect(census.take().repair).toBeUndefined()
  })

  test.each([
    [3, 1],
    [3, 2],
    [4, 1],
    [6, 2],
    [9, 4],
  ])('nothing is resent among %i members whose links all have %i Mbit/s', async (size, megabits) => {
    const links = { bytesPerMs: 125 * megabits }
    const { sim, groups, census } = await lan(size, { ...PEERS, failureTimeoutMs: 3_000 }, { links })
    await sim.until(groups.at(-1).send(new Uint8Array(10_000), SAFE_TOTAL))
    expect(census.take().repair).toBeUndefined()
  })

  test('the first window counts the copies, so others do not wait long behind it', async () => {
    const { sim, groups, timed } = await lan(9, PEERS)
    sim.shape({ bytesPerMs: 12_500 }, groups[1].self.name)
    void groups[1].send(new Uint8Array(60_000))
    expect(await timed(groups[2].send('small', { safe: true }))).toBeLessThan(20)
  })

  test('a long round trip keeps the whole first window', async () => {
    const { groups, timed } = await lan(9, PEERS, { latencyMs: [10, 10] })
    void groups[1].send(new Uint8Array(60_000))
    expect(await timed(Promise.all(groups.map(nextMessage)))).toBeLessThan(20)
  })

  test("a third member's report still reveals a lost packet at once", async () => {
    const { sim, groups, timed } = await lan(3, PEERS)
    sim.at(sim.nowMs + 0.1, sim.cut(groups[1].self.name, groups[2].self.name))
    expect(await timed(groups[1].send('lone', { safe: true }))).toBeLessThan(2)
    expect(groups[1].stats().repairsSent).toBe(1)
  })

  test.each([
    ['stalls', (sim, name) => sim.pause(name, 400)],
    ['loses its host', (sim, name) => sim.crash(name, { isSilent: true })],
  ])('a third member soon repairs a lost copy whose sender %s', async (_, fail) => {
    const { sim, groups, timed } = await lan(3, PEERS)
    const [third, sender, lossy] = groups
    sim.cut(sender.self.name, lossy.self.name)
    void sender.send('lone', { safe: true })
    await sim.run(0.1)
    fail(sim, sender.self.name)
    expect(await timed(sim.runUntil(() => third.stats().repairsForOthers > 0))).toBeLessThan(60)
  })

  test("a third member's repair does not make the waiting copies seem lost", async () => {
    const { sim, groups } = await lan(4, PEERS)
    const [, sender, lossy, far] = groups
    sim.impair({ delayMs: [100, 100] }, { from: sender.self.name, to: far.self.name })
    await sender.send('first')
    await sim.run(1)
    sim.impair({ bytesMax: 500 }, { from: sender.self.name, to: lossy.self.name })
    await sender.send(new Uint8Array(1_000))
    const delivered = nextMessage(far).then(() => sim.nowMs)
    await sim.until(nextMessage(lossy))
    const repairedAtMs = sim.nowMs
    expect(await sim.until(delivered)).toBeGreaterThan(repairedAtMs + 50)
  })

  test('in a large view, only the first repair for one member goes to all', async () => {
    const { sim, groups } = await lan(9, PEERS)
    const [bystander, sender, lossy] = groups
    const end = sim.impair({ bytesMax: 500 }, { from: sender.self.name, to: lossy.self.name })
    let copies = 0
    sim.onArrival(bystander.self.name, ({ length }) => length > 1_000 && copies++)
    await sender.send(new Uint8Array(1_000))
    await sim.runUntil(() => sender.stats().repairsSent > 2)
    end()
    await sim.until(nextMessage(lossy))
    await sim.run(1)
    expect(copies).toBe(2)
  })

  test('a member that is cut off from a sender gets its packets from the others', async () => {
    const { sim, groups, timed } = await lan(3, { ...PEERS, failureTimeoutMs: 5_000 })
    sim.cut(groups[1].self.name, groups[2].self.name)
    expect(await timed(groups[1].send('first', { safe: true }))).toBeLessThan(60)
    expect(await timed(groups[1].send('second', { safe: true }))).toBeLessThan(30)
  })
})

test("between hosts, the sequencer's lone write is as short as that of another member", async () => {
  const { sim, groups, census } = await lan(3)
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'm'))))
  await sim.run(100)
  const bytes = []
  for (const map of maps) {
    census.take()
    await sim.until(map.set('key', 'x'.repeat(100)))
    bytes.push(census.take().data.bytes)
  }
  expect(bytes[0]).toBe(bytes[1])
})

test('a sender at full speed still pads, so that changes of order do not end its trains', async () => {
  const { sim, groups, census } = await lan(2)
  const data = new Uint8Array(100)
  for (let i = 0; i < 2_000; i++) groups[0].send(data, { order: i % 2 === 0 ? 'fifo' : 'causal' })
  await sim.run(100)
  const { bytes, packets } = census.take().data
  expect(bytes / packets).toBeGreaterThan(1_000)
})

test('a large safe message whose packets arrive one by one causes few reports, and the last one at once', async () => {
  const { sim, groups, census, timed } = await lan(5, {}, { path: 'datagrams' })
  sim.shape({ bytesPerMs: 125_000 })
  const delivered = Promise.all(groups.map(nextMessage))
  void groups[1].send(new Uint8Array(59_000), { safe: true })
  expect(await timed(delivered)).toBeLessThan(1.5)
  expect(census.take().ack.packets).toBeLessThan(30)
})

test('a safe message that fills its last packet is reported at once too', async () => {
  const { groups, timed } = await lan(5)
  const delivered = Promise.all(groups.map(nextMessage))
  void groups[1].send(new Uint8Array(3 * (1_400 - HEADER_BYTES) - PREFIX_BYTES), { safe: true })
  expect(await timed(delivered)).toBeLessThan(1)
})
