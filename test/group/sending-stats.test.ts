import { once } from 'node:events'
import type { Group, SendLimit, Waiting } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { ByzantineWorld } from '../setup/byzantine-world.js'
import { Feed, LINK, lanOf, samples } from '../setup/traffic.js'

/** `bytesPerSecond`, `roundTripMs` and `limitedBy`. */

/** The values of `limitedBy` in 1.5 s, after it has settled. */
async function limitsOf(sim: Simulation, group: Group): Promise<(SendLimit | null)[]> {
  await sim.run(1_100)
  return [...new Set(await samples(sim, 1_500, () => group.stats().limitedBy))]
}

/** Reads one event in so many milliseconds. */
async function readSlowly(sim: Simulation, group: Group, ms: number): Promise<void> {
  for await (const _ of group) await sim.sleep(ms)
}

function waitsOf(group: Group): Waiting[] {
  const waits: Waiting[] = []
  group.on('waiting', waiting => waits.push(waiting))
  return waits
}

const SLOW_LINK = { bytesPerMs: 1_250, queueBytes: 32_000 }

test('an idle member has no rate and no limit, and the round trip of its heartbeats', async () => {
  const { groups } = await lanOf('abc', { latencyMs: [0.1, 0.1] })
  const stats = groups[0].stats()
  expect(stats).toMatchObject({ bytesOut: 0, bytesPerSecond: 0, limitedBy: null })
  expect(stats.roundTripMs).toBeGreaterThanOrEqual(0.2)
  expect(stats.roundTripMs).toBeLessThan(0.6)
})

test('a member that is alone has no round trip, and a view change does not forget one', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('abc', { latencyMs: [5, 5] })
  const [a, b, c] = groups
  const left = c.leave()
  for (const ms of await samples(sim, 500, () => a.stats().roundTripMs)) expect(ms).toBeCloseTo(10, 0)
  await sim.until(Promise.all([left, b.leave()]))
  await sim.run(100)
  expect(a.stats().roundTripMs).toBe(null)
})

test('a follower has the round trip of the core', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('abcde', { latencyMs: [3, 3] }, {}, { votersMax: 3 })
  await sim.run(2_000)
  for (const group of groups) expect(group.stats().roundTripMs).toBeCloseTo(6, 0)
})

test('a sender that keeps no backlog has its rate, and no limit', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('ab', { links: LINK })
  const [a] = groups
  for (let ms = 0; ms < 3_000; ms += 5) sim.at(sim.nowMs + ms, () => a.send(new Uint8Array(1_000)))
  expect(await limitsOf(sim, a)).toEqual([null])
  expect(a.stats().bytesPerSecond / 200_000).toBeCloseTo(1.03, 1)
})

test.each([undefined, 'b'])('a full link is the limit until the sender stops (to: %s)', { tags: 'slow' }, async to => {
  const { sim, groups } = await lanOf('abc', { links: SLOW_LINK })
  const [a, b] = groups
  const idleMs = a.stats().roundTripMs!
  const feed = new Feed(a, 1_000, to)
  expect(await limitsOf(sim, a)).toEqual(['network'])
  expect(a.stats().bytesPerSecond / 1_250_000).toBeGreaterThan(0.8)
  expect(a.stats().bytesPerSecond / 1_250_000).toBeLessThan(1)
  expect(a.stats().roundTripMs).toBeGreaterThan(idleMs + 1)
  expect(b.stats()).toMatchObject({ bytesPerSecond: 0, limitedBy: null })
  await sim.until(feed.stop())
  await sim.run(1_200)
  expect(a.stats()).toMatchObject({ bytesPerSecond: 0, limitedBy: null })
  await sim.run(3_000)
  expect(a.stats().roundTripMs).toBeLessThan(idleMs + 0.5)
})

test('a window that gaps keep closed is the fault of the network', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('abc', { latencyMs: [2, 2] }, { limits: { windowBytesMax: 16_384 } })
  sim.impair({ loss: 0.2 }, { from: 'a', to: 'c' })
  new Feed(groups[0])
  expect(await limitsOf(sim, groups[0])).toEqual(['network'])
})

test.each([undefined, 'b', 'a'])(
  'an application that reads slowly is the limit (to: %s)',
  { tags: 'slow' },
  async to => {
    const { sim, groups } = await lanOf('ab', { links: LINK }, {}, {}, to ?? 'b')
    readSlowly(sim, groups[to === 'a' ? 0 : 1], 5)
    new Feed(groups[0], 10_000, to)
    expect(await limitsOf(sim, groups[0])).toEqual(['reader'])
  },
)

test('a slow reader is the limit of a sender whose cap is higher', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('ab', {}, { bytesPerSecondMax: 10_000_000 }, {}, 'b')
  readSlowly(sim, groups[1], 5)
  new Feed(groups[0], 10_000)
  expect(await limitsOf(sim, groups[0])).toEqual(['reader'])
})

test('a slow link is the limit of a sender whose cap is higher', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('ab', { links: SLOW_LINK }, { bytesPerSecondMax: 2_500_000 })
  new Feed(groups[0])
  expect(await limitsOf(sim, groups[0])).toEqual(['network'])
})

test('a state transfer shows at its provider', { tags: 'slow' }, async () => {
  const restore = async (chunks: AsyncIterable<Buffer>): Promise<void> => {
    for await (const _ of chunks);
  }
  const state = { snapshot: () => new Uint8Array(5_000_000), restore }
  const { sim, groups } = await lanOf('a', { links: SLOW_LINK }, { state })
  const joining = sim.launch('b', 'orders', { name: 'b', state, waiting: () => {} })
  await sim.run(300)
  expect(await limitsOf(sim, groups[0])).toEqual(['network'])
  expect(groups[0].stats().bytesPerSecond).toBeGreaterThan(1_000_000)
  await sim.until(joining)
})

test('a member that has left has no limit', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('ab', {}, {}, {}, 'b')
  const [a] = groups
  a.on('waiting', () => {})
  for (let ms = 0; ms < 500; ms++) sim.at(sim.nowMs + ms, () => a.offer(new Uint8Array(10_000)))
  expect(await limitsOf(sim, a)).toEqual(['reader'])
  await sim.until(a.leave().catch(() => {}))
  await sim.run(1_200)
  expect(a.stats()).toMatchObject({ bytesPerSecond: 0, roundTripMs: null, limitedBy: null })
})

test('a report tells how its member sends', { tags: 'slow' }, async () => {
  const { sim, groups } = await lanOf('ab', {}, { bytesPerSecondMax: 100_000 })
  const [a, b] = groups
  new Feed(a)
  await sim.run(1_500)
  expect(b.survey().sending).toEqual({ bytesPerSecond: 0, roundTripMs: expect.any(Number), limitedBy: null })
  const [{ sending, waiting }] = await sim.until(once(b, 'report'))
  expect(sending).toMatchObject({ roundTripMs: expect.any(Number), limitedBy: 'cap' })
  expect(sending.bytesPerSecond / 100_000).toBeCloseTo(1, 1)
  expect(waiting).toBe(null)
})

test.each([undefined, 'b'])(
  'a send that waits for the network does not blame a reader (to: %s)',
  { tags: 'slow' },
  async to => {
    const { sim, groups } = await lanOf('abc', {}, {}, { failureTimeoutMs: 20_000 })
    const [a] = groups
    const waits = waitsOf(a)
    for (const from of 'ac') sim.cut(from, 'b')
    new Feed(a, 1_000, to)
    await sim.run(4_000)
    expect(waits).toMatchObject([{ call: 'send', reason: 'network', members: ['b'] }])
    expect(waits[0].remedy).toBe(
      'packets reach b too slowly or not at all. Check the network and the process there. ' +
        'If only large messages are affected, try `trains: false`',
    )
    expect(a.survey().waiting).toEqual(to ? null : { reason: 'network', members: ['b'] })
  },
)

test.each(['send', 'leave'])('a call of %s that waits for the cap says so', { tags: 'slow' }, async call => {
  const { sim, groups } = await lanOf('ab', {}, { bytesPerSecondMax: 10_000 })
  const [a, b] = groups
  const waits = waitsOf(a)
  if (call === 'send') await sim.until(Promise.all([a.tell(b.self, new Uint8Array(40_000)), a.tell(b.self, 'next')]))
  else await sim.until(Promise.all([a.send(new Uint8Array(23_500)), a.leave()]))
  expect(waits).toMatchObject([{ call, reason: 'cap', members: [] }])
  expect(waits[0].remedy).toContain('bytesPerSecondMax')
})

test('a feed at the cap is neither blocked nor reported, though a packet takes over half a second', {
  tags: 'slow',
}, async () => {
  const { sim, groups } = await lanOf(
    'ab',
    { packetBytes: 9_000 },
    { bytesPerSecondMax: 10_000 },
    { packetBytes: 9_000 },
  )
  const [a] = groups
  const waits = waitsOf(a)
  new Feed(a)
  await sim.run(6_000)
  expect(waits).toEqual([])
  expect(a.stats()).toMatchObject({ blocks: 0, limitedBy: 'cap' })
})

test('a member of a Byzantine group has its rate', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const [{ group }] = await world.startAll()
  await world.until(group.send(new Uint8Array(50_000)))
  await world.run(200)
  expect(group.stats().bytesPerSecond / 50_000).toBeCloseTo(1.05, 1)
  await world.run(1_200)
  expect(group.stats().bytesPerSecond).toBe(0)
})
