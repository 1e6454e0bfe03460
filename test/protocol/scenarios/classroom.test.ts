import type { Group, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { Simulation, type SimulationOptions } from 'tutti/sim'
import { expect, test } from 'vitest'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { packetsOf } from '../engine/packet.js'

allowWarnings(...FAULT_WARNINGS)

/** Timers and periodic traffic among many members, and with members that are far or on Wi-Fi. */

/** Ethernet, IP and UDP. */
const HEADERS_BYTES = 42

async function room(size: number, network: Partial<SimulationOptions> = {}, options: JoinOptions = {}) {
  const lan = { latencyMs: [0.12, 0.18], receiveBufferBytes: 8 << 20 } as const
  const sim = new Simulation({ seed: 1, path: 'trains', ...lan, ...network })
  const delaysMs = Array.from({ length: size }, (): number[] => [])
  const groups = await Promise.all(
    delaysMs.map(async (delays, i) => {
      const group = await sim.join('room', { name: `m${i}`, expect: size, waiting() {}, ...options })
      return group.on('message', message => delays.push(sim.nowMs - Number.parseFloat(message.text())))
    }),
  )
  await sim.run(1_000)
  const sent: { name: string; bytes: number }[] = []
  sim.tap({
    onSent: (_, train) => sent.push(...packetsOf(train).map(({ name, bytes }) => ({ name, bytes: bytes.length }))),
    withholds: () => false,
    onMissed() {},
    onMisdirected() {},
    onCarried() {},
  })
  return {
    sim,
    groups,
    delaysMs,
    sentOf: (kind: string) => sent.filter(({ name }) => name === kind),
    async feed(senders: readonly Group[], count: number, intervalMs: number, bytes = 100): Promise<void> {
      for (let i = 0; i < count; i++) {
        void senders[i % senders.length].send(sim.nowMs.toFixed(3).padEnd(bytes))
        await sim.run(intervalMs)
      }
    },
  }
}

/** A message that is missing counts as infinitely late. */
const p99Of = (delaysMs: number[][], count: number): number =>
  delaysMs.flat().sort((a, b) => a - b)[Math.floor(0.99 * count * delaysMs.length)] ?? Number.POSITIVE_INFINITY

test('thirty idle members send few bytes of heartbeats, and few packets while their switch reboots', {
  tags: 'soak',
}, async () => {
  const { sim, groups, sentOf } = await room(30)
  await sim.run(1_000)
  const bits = sentOf('beat').reduce((sum, { bytes }) => sum + 8 * (bytes + HEADERS_BYTES), 0)
  expect(bits).toBeGreaterThan(0)
  expect(bits).toBeLessThan(300_000)

  const { id } = groups[0].view
  for (const [i, { self }] of groups.entries()) sim.at(sim.nowMs + 1_500 + 10 * i, sim.partition([self.name]))
  for (let ms = 0; ms < 2_500; ms += 500) {
    const { packets } = sim.traffic
    await sim.run(500)
    expect(sim.traffic.packets - packets).toBeLessThan(150 * groups.length)
  }
  for (const { internals, view } of groups) expect([internals.reachesQuorum, view.id]).toEqual([true, id])
})

test.each([{}, { votersMax: 5 }])(
  'a far member does not delay the repairs of the others, with %j',
  { tags: 'slow' },
  async options => {
    const { sim, groups, delaysMs, feed } = await room(10, {}, options)
    const far = groups.findIndex(({ self, view }) => self.name === view.members[2].name)
    sim.shape({ loss: 0.01 })
    sim.impair({ delayMs: [100, 100] }, { to: `m${far}` })
    await sim.run(1_500)
    await feed([groups.at(far - 1)!], 200, 10)
    expect(p99Of(delaysMs.toSpliced(far, 1), 200)).toBeLessThan(30)
  },
)

test('tail probes leave room for five small feeds on slow and lossy multicast', { tags: 'slow' }, async () => {
  const { sim, groups, delaysMs, feed } = await room(10, { latencyMs: [1.6, 2.4], links: { bytesPerMs: 12_500 } })
  sim.shape({ multicastBytesPerMs: 125, multicastLoss: 0.1 })
  await feed(groups.slice(0, 5), 300, 5)
  await sim.run(300)
  expect(p99Of(delaysMs, 300)).toBeLessThan(300)
})

test.each([
  { size: 3, options: {}, announcesMax: 2, nacksMax: 2 },
  { size: 14, options: {}, announcesMax: 1, nacksMax: 5 },
  // The sender also announces that the packet is stable.
  { size: 14, options: { votersMax: 5 }, announcesMax: 2, nacksMax: 5 },
])(
  'a lone packet that all lose is repaired within 25 ms: %j',
  { tags: 'slow' },
  async ({ size, options, announcesMax, nacksMax }) => {
    const { sim, groups, delaysMs, feed, sentOf } = await room(size, {}, options)
    const losses = 6
    for (let i = 0; i < losses; i++) {
      sim.at(sim.nowMs + 1, sim.partition(['m1']))
      await feed([groups[1]], 1, 610)
    }
    expect(sentOf('nack').length).toBeGreaterThanOrEqual(losses)
    expect(p99Of(delaysMs, losses)).toBeLessThan(25)
    expect(sentOf('announce').length / losses).toBeLessThanOrEqual(announcesMax)
    expect(sentOf('nack').length / losses).toBeLessThanOrEqual(nacksMax)
  },
)

test('the last packet of a steady feed is repaired after one and a half intervals', async () => {
  const { sim, groups, delaysMs, feed } = await room(3)
  await feed([groups[1]], 5, 30)
  sim.at(sim.nowMs + 1, sim.partition(['m1']))
  await feed([groups[1]], 1, 1.5 * 30 + 2)
  expect(groups[1].stats().repairsSent).toBeGreaterThan(0)
  expect(delaysMs.map(({ length }) => length)).toEqual([6, 6, 6])
})

test.each([1, 2, 3, 4])(
  'jitter at one member does not put a feed behind, with seed %i',
  { tags: 'slow' },
  async seed => {
    const links = { bytesPerMs: 125_000, queueBytes: 1 << 20 }
    const { sim, groups, delaysMs, feed } = await room(4, { seed, links, multicast: false })
    sim.impair({ delayMs: [0, 200] }, { to: 'm3' })
    await feed([groups[1]], 500, 10, 4_000)
    expect(p99Of([delaysMs[2].slice(300)], 200)).toBeLessThan(500)
  },
)

test('less jitter does not put a larger feed behind', { tags: 'slow' }, async () => {
  const links = { bytesPerMs: 125_000, queueBytes: 1 << 20 }
  // One run in seven falls behind, and a few bytes more in any packet change which one.
  const p99s: number[] = []
  for (const seed of [1, 2, 3]) {
    const { sim, groups, delaysMs, feed } = await room(4, { seed, links, multicast: false })
    sim.impair({ delayMs: [0, 50] }, { to: 'm3' })
    await feed([groups[1]], 500, 10, 20_000)
    p99s.push(p99Of([delaysMs[2].slice(300)], 200))
  }
  expect(p99s.toSorted((a, b) => a - b)[1]).toBeLessThan(100)
})

test.each([0, 1])(
  'a lone durable write at rank %i of three takes 12 datagrams without multicast',
  { tags: 'slow' },
  async rank => {
    const { sim, groups, sentOf } = await room(
      3,
      {},
      { expect: undefined, servers: 3, confirm: 'majority', log: { dir: 'log' } },
    )
    const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'data'))))
    const copies = { data: 2, stored: 2, announce: 2, ack: 1, report: 1, lag: 1, tell: 1 }
    const datagrams = () => Object.entries(copies).reduce((sum, [kind, each]) => sum + each * sentOf(kind).length, 0)
    await sim.run(2_000)
    const before = datagrams()
    await sim.until(maps[groups.findIndex(({ self, view }) => self.name === view.members[rank].name)].set('key', 1))
    await sim.run(1_000)
    expect(datagrams() - before).toBe(12)
  },
)
