import { expect, it } from 'vitest'
import { type Link, Simulation } from '../../src/sim/index.js'
import type { SimNetworkOptions } from '../../src/sim/sim-network.js'
import { Bench, type Host, train } from './host.js'

/** With its headers, a packet has 1,000 bytes, and takes a millisecond on a `SLOW` link. */
const PACKET_BYTES = 958
const SLOW = { bytesPerMs: 1_000 }

function lan(options: Partial<SimNetworkOptions> = {}): { bench: Bench; hosts: Host[] } {
  const bench = new Bench({}, { packetBytes: PACKET_BYTES, receiveBufferBytes: 1e8, ...options })
  return { bench, hosts: [...'abcde'].map(name => bench.host(name)) }
}

function send(from: Host, count: number, to?: Host): void {
  const bytes = train(count, PACKET_BYTES)
  if (to === undefined) from.port.multicast(bytes, 0, bytes.length)
  else from.port.unicast(to.port.endpoint, bytes, 0, bytes.length)
}

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const lastMs = ({ arrivals }: Host): number => arrivals.at(-1)!.atMs

it('a packet takes its time with headers on both links, and a multicast leaves its host once', async () => {
  const { bench, hosts } = lan({ links: SLOW })
  send(hosts[0], 100)
  await bench.run(200)
  for (const host of hosts.slice(1)) {
    expect(host.packets(PACKET_BYTES)).toEqual(numbers(100))
    expect(lastMs(host)).toBeGreaterThanOrEqual(102)
    expect(lastMs(host)).toBeLessThan(102.6)
  }
  expect(bench.network.traffic).toMatchObject({ wireBytes: 100_000, packetsLost: 0 })
})

it('a port drops what exceeds its rate and queue, and favours no sender', { tags: 'slow' }, async () => {
  const { bench, hosts } = lan({ links: { ...SLOW, queueBytes: 32_000 } })
  const [to, ...senders] = hosts
  for (const from of senders) send(from, 2_000, to)
  await bench.run(3_000)
  expect(to.arrivals.length).toBeGreaterThan(2_020)
  expect(to.arrivals.length).toBeLessThanOrEqual(2_032)
  expect(bench.network.traffic.portDrops).toBe(8_000 - to.arrivals.length)
  for (const name of 'bcde') expect(to.arrivals.filter(({ from }) => from === name).length).toBeGreaterThan(400)
})

it('a slow port delays and drops only the packets of its own host', async () => {
  const { bench, hosts } = lan({ links: SLOW })
  const [a, b, c] = hosts
  bench.network.links.shape({ bytesPerMs: 100, queueBytes: 10_000 }, 'c')
  send(a, 200)
  await bench.run(1_000)
  expect(b.arrivals).toHaveLength(200)
  expect(c.arrivals.length).toBeLessThanOrEqual(30)
  expect(lastMs(c)).toBeGreaterThan(270)
})

it('a policer passes its bucket and then its rate without delay, and fills no further while it is idle', async () => {
  const { bench, hosts } = lan({ links: SLOW })
  const [a, b, c] = hosts
  bench.network.links.shape({ policerBytesPerMs: 100, policerBurstBytes: 5_000 }, 'c')
  for (const round of [1, 2]) {
    send(a, 196)
    await bench.run(1_000)
    expect(b.arrivals).toHaveLength(196 * round)
    expect(c.arrivals).toHaveLength((5 + 19) * round)
  }
  expect(c.packets(PACKET_BYTES).slice(0, 5)).toEqual(numbers(5))
  expect(lastMs(c)).toBeLessThanOrEqual(lastMs(b))
  expect(bench.network.traffic.portDrops).toBe(2 * (196 - 24))
})

it('a policer keeps its rate with a bucket that is smaller than a packet', async () => {
  const { bench, hosts } = lan({ links: { ...SLOW, policerBytesPerMs: 10, policerBurstBytes: 100 } })
  send(hosts[0], 450, hosts[1])
  await bench.run(1_000)
  expect(hosts[1].arrivals).toHaveLength(5)
})

it('a host drops what does not fit into its send queue, and loses the queue when it goes down', async () => {
  const { bench, hosts } = lan({ links: { ...SLOW, sendQueueBytes: 10_000 } })
  const [a, b] = hosts
  send(a, 30, b)
  await bench.run(50)
  expect(b.packets(PACKET_BYTES)).toEqual(numbers(10))
  expect(bench.network.traffic).toMatchObject({ sendDrops: 20, portDrops: 0, wireBytes: 10_000 })
  send(a, 10, b)
  bench.network.switchOff('a')
  await bench.run(50)
  expect(b.arrivals).toHaveLength(11)
})

it('a cut takes the packets that still wait in their host', async () => {
  const { bench, hosts } = lan({ links: SLOW })
  send(hosts[0], 100)
  await bench.run(10.7)
  bench.conditions.cut('a', 'b', {})
  await bench.run(200)
  expect(hosts.map(({ arrivals }) => arrivals.length)).toEqual([0, 10, 100, 100, 100])
})

it.each([1, 10])('loses the given share in bursts of %i', { tags: 'slow' }, async burstPackets => {
  const { bench, hosts } = lan({ links: { ...SLOW, loss: 0.1, burstPackets } })
  const [a, b] = hosts
  send(a, 20_000, b)
  await bench.run(21_000)
  const lost = 20_000 - b.arrivals.length
  const gaps = b.arrivals.filter(({ atMs }, i, all) => i > 0 && atMs - all[i - 1].atMs > 1.5).length
  expect(lost / 2_000).toBeCloseTo(1, 0)
  expect(lost / gaps / burstPackets).toBeCloseTo(1, 0)
  expect(bench.network.traffic).toMatchObject({ packetsLost: lost, portDrops: 0 })
})

it('slow and lossy multicast does not hold back unicast', async () => {
  const { bench, hosts } = lan({ links: { ...SLOW, multicastBytesPerMs: 100, multicastLoss: 0.5 } })
  const [a, b] = hosts
  send(a, 100)
  send(a, 50, b)
  await bench.run(2_000)
  const [multicasts, unicasts] = [true, false].map(is => b.arrivals.filter(({ multicast }) => multicast === is))
  expect(unicasts).toHaveLength(50)
  expect(unicasts.at(-1)!.atMs).toBeLessThan(153)
  expect(multicasts.length / 50).toBeCloseTo(1, 0)
  expect(multicasts.at(-1)!.atMs).toBeGreaterThan(10 * multicasts.length)
})

it('without multicast, a host sends one copy to each member', async () => {
  const { bench, hosts } = lan({ ...SLOW, multicast: false })
  send(hosts[0], 10)
  await bench.run(100)
  for (const { arrivals } of hosts.slice(1)) expect(arrivals).toMatchObject(Array(10).fill({ multicast: false }))
  expect(bench.network.traffic.wireBytes).toBe(40_000)
  expect(lastMs(hosts[4])).toBeGreaterThanOrEqual(42)
})

it('the latest change of a field counts, until it is undone', () => {
  const { links } = lan({ links: SLOW }).bench.network
  const undoAll = links.shape({ bytesPerMs: 5, loss: 0.5 }, undefined)
  const undoOne = links.shape({ bytesPerMs: 7, loss: undefined }, ['a'])
  expect([links.of('a'), links.of('b')]).toMatchObject([{ bytesPerMs: 7, loss: 0.5 }, { bytesPerMs: 5 }])
  undoAll()
  expect([links.of('a'), links.of('b')]).toMatchObject([{ bytesPerMs: 7, loss: 0 }, SLOW])
  undoOne()
  expect(links.of('a')).toMatchObject(SLOW)
})

it('after heal the queues drain at the permanent rate, in order, and then there is no switch', async () => {
  const { bench, hosts } = lan()
  const [a, b] = hosts
  bench.network.links.shape({ bytesPerMs: 100 }, 'a')
  send(a, 50, b)
  await bench.run(25)
  expect(bench.network.healed).toBe(false)
  bench.network.heal()
  send(a, 5, b)
  await bench.run(15)
  expect(b.packets(PACKET_BYTES)).toEqual([...numbers(50), ...numbers(5)])
  for (const from of hosts.slice(2)) send(from, 1_000, b)
  await bench.run(100)
  expect(b.arrivals).toHaveLength(3_055)
})

it('a TCP flow fills a port and its queue, yields to other traffic, and ends', { tags: 'slow' }, async () => {
  const { bench, hosts } = lan({ links: { ...SLOW, queueBytes: 32_000 } })
  const [a, b] = hosts
  const { traffic } = bench.network
  const shareOf = async (ms: number): Promise<number> => {
    const before = traffic.tcpBytes
    await bench.run(ms)
    return (traffic.tcpBytes - before) / ms / SLOW.bytesPerMs
  }
  const end = bench.network.compete('b')
  expect(await shareOf(2_000)).toBeCloseTo(1_448 / 1_514, 1)
  send(a, 1, b)
  await bench.run(100)
  expect(lastMs(b)).toBeGreaterThan(2_015)
  send(a, 2_000, b)
  expect(await shareOf(2_000)).toBeLessThan(0.3)
  await bench.run(500)
  expect(await shareOf(1_000)).toBeGreaterThan(0.9)
  end()
  await bench.run(50)
  expect(await shareOf(1_000)).toBe(0)
})

it('a group delivers everything behind a congested port, in the same way for the same seed', {
  tags: 'slow',
}, async () => {
  const run = async (): Promise<string> => {
    const sim = new Simulation({ links: { bytesPerMs: 12_500 } })
    const groups = await Promise.all([...'abc'].map(name => sim.join('orders', { name, expect: 3 })))
    let deliveries = 0
    for (const group of groups) group.on('message', () => deliveries++)
    sim.shape({ bytesPerMs: 1_250, queueBytes: 8_000 }, 'c')
    sim.compete('c')
    for (let i = 0; i < 5; i++) void groups[0].send(String(i).repeat(10_000))
    await sim.run(100)
    sim.heal()
    await sim.runUntil(() => deliveries === 15)
    expect(sim.traffic.portDrops).toBeGreaterThan(0)
    expect(sim.traffic.tcpBytes).toBeGreaterThan(0)
    expect(sim.check()).toEqual([])
    return sim.hash
  }
  expect(await run()).toBe(await run())
})

it.each<[unknown, string]>([
  [{ mbit: 100 }, 'mbit is not a field of a link; use bytesPerMs, queueBytes'],
  [{ bytesPerMs: 0 }, 'bytesPerMs of a link must be a finite number above 0, not 0'],
  [{ queueBytes: '100' }, 'queueBytes of a link must be a number above 0'],
  [{ loss: 5 }, 'loss of a link must be a number from 0 to 1, not 5'],
  [{ burstPackets: 0.5 }, 'at least 1'],
  [{ multicastBytesPerMs: Number.NaN }, 'not NaN'],
  [{ policerBytesPerMs: 0 }, 'policerBytesPerMs of a link must be'],
  [100, 'a link is an object'],
  [null, 'a link is an object'],
])('refuses the link %j', (link, message) => {
  expect(() => new Simulation({ links: link as Link })).toThrow(message)
  expect(() => new Simulation().shape(link as Link)).toThrow(message)
})

it('refuses hosts that are not names', () => {
  expect(() => new Simulation().shape(SLOW, { to: 'a' } as never)).toThrow('hosts must be')
  expect(() => new Simulation().compete(undefined as never)).toThrow('the name of a member')
  expect(() => new Simulation({ multicast: 'no' as never })).toThrow('true or false')
})
