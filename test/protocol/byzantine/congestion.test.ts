import { buffer } from 'node:stream/consumers'
import { afterEach, describe, expect, test, vi } from 'vitest'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { Consensus } from '../../../src/protocol/byzantine/consensus/consensus.js'
import type { ByzantineReport } from '../../../src/protocol/byzantine/messages.js'
import { StreamArrivals } from '../../../src/protocol/byzantine/transport/arrivals.js'
import { QuorumReports } from '../../../src/protocol/byzantine/transport/quorum-reports.js'
import { type App, ByzantineWorld } from '../../setup/byzantine-world.js'
import { casesInCi } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { BYTES_PER_MS, flood, goodputAt, LINKS } from './flood.js'

allowWarnings('TUTTI_DEGRADED')

afterEach(() => vi.restoreAllMocks())

describe('reports', () => {
  const peers = [1, 2, 3].map(rank => ({ rank, isExempt: false }))

  test('k receivers can neither hold the stream back nor advance it', () => {
    const reports = new QuorumReports(peers, 1)
    expect(reports.add(1, 100, 100, 100)).toBe(false)
    expect(reports.add(2, 101, 0, 100)).toBe(false)
    expect(reports.add(2, 40, 2, 100)).toBe(true)
    expect(reports).toMatchObject({ seen: 40, missed: 2 })
  })

  test('a repeated report counts when another receiver has turned out to be exempt', () => {
    const late = { rank: 3, isExempt: false }
    const reports = new QuorumReports([...peers.slice(0, 2), late], 1)
    expect(reports.add(1, 100, 0, 100)).toBe(false)
    late.isExempt = true
    expect(reports.add(1, 100, 0, 100)).toBe(true)
    expect(reports.seen).toBe(100)
  })

  test('a liar cannot revive the old losses of an honest receiver', () => {
    const reports = new QuorumReports(peers, 1)
    for (const rank of [1, 2, 3]) reports.add(rank, 100, rank === 1 ? 90 : 0, 100)
    for (const rank of [3, 1, 2]) reports.add(rank, 200, rank === 2 ? 0 : 90, 200)
    expect(reports).toMatchObject({ seen: 200, missed: 0 })
  })

  test('k members that claim to be on loopback cannot switch the control off', () => {
    const withExempt = (count: number) => peers.map(({ rank }) => ({ rank, isExempt: rank <= count }))
    expect([1, 2].map(count => new QuorumReports(withExempt(count), 1).areAvailable)).toEqual([true, false])
  })

  test('a receiver counts gaps across the wrap of the numbers, and answers each request once', () => {
    const arrivals = new StreamArrivals(false)
    arrivals.add(2 ** 22 - 2, false)
    arrivals.add(1, true)
    expect([arrivals.takeReport(), arrivals.takeReport()]).toEqual([{ isDirect: false, seen: 1, missed: 2 }, null])
  })
})

describe('links', { tags: 'slow' }, () => {
  const base = LINK_SCENARIOS.find(({ name }) => name === 'byzantine/8M')!
  const FOUR = { members: 7, senders: 4 }
  const cases: [string, Partial<LinkScenario>, goodputMin: number, wireMax: number][] = [
    ['three senders at 20 Mbit/s', { senders: 3, mbit: 20, measureMs: 1_000 }, 0.7, 1.4],
    ['one sender', {}, 0.88, 1.15],
    ['four senders', FOUR, 0.85, 1.25],
    // Its bytes on the wire range from 1.5 to 1.63 with the seed.
    ['four senders and small queues', { ...FOUR, queueKiB: 32 }, 0.85, 1.65],
    ['1 % loss', { loss: 0.01 }, 0.8, 1.25],
    ['5 % loss', { loss: 0.05 }, 0.6, 1.4],
    ['peers', { hasPeers: true }, 0.85, 1.25],
    ['large messages', { senders: 3, messageBytes: 1_000_000, bufferKiB: 208, measureMs: 4_000 }, 0.75, 1.3],
  ]

  test.each(casesInCi(cases, [0, 4, 6]))(
    'the link is filled without a round change: %s',
    async (_, changes, goodputMin, wireMax) => {
      const timeOut = vi.spyOn(Consensus.prototype, 'timeOut')
      const figures = await simulateLinks({ ...base, measureMs: 2_000, ...changes })
      expect(figures.goodput).toBeGreaterThan(goodputMin)
      expect(figures.wireBytesPerByte).toBeLessThan(wireMax)
      expect(timeOut).not.toHaveBeenCalled()
    },
  )

  test("another member's message is decided while the primary sends a large one", async () => {
    const world = new ByzantineWorld({}, LINKS)
    const [a, b] = await world.startAll()
    const blocked = vi.fn()
    a.group.on('blocked', blocked)
    const sent = a.group.send('x'.repeat(1_500_000))
    await world.run(200)
    await world.until(b.group.send('small'), 50)
    await world.until(sent, 600)
    expect(blocked).not.toHaveBeenCalled()
  })

  test('bytesPerSecondMax caps a member, and its stats name the limit', async () => {
    const world = new ByzantineWorld({}, LINKS)
    const [a, b] = await world.startAll('abcd', { a: { bytesPerSecondMax: 500_000 } })
    flood(a)
    await world.run(1_300)
    const { bytesPerSecond, limitedBy, roundTripMs } = a.group.stats()
    expect(bytesPerSecond / 500_000).toBeCloseTo(1, 1)
    expect([limitedBy, b.group.stats().limitedBy]).toEqual(['cap', null])
    expect(roundTripMs).toBeGreaterThan(0.2)
  })
})

describe('a faulty member', { tags: 'slow' }, () => {
  const lies: Record<string, (report: ByzantineReport) => ByzantineReport | null> = {
    'sends no reports': () => null,
    'reports that it has missed everything': report => ({ ...report, missed: report.seen }),
    'reports packets before they arrive': report => ({ ...report, seen: report.seen + 3 }),
  }

  test.each(Object.keys(lies))('that %s changes nothing', async lie => {
    const world = new ByzantineWorld({}, LINKS)
    const [a, b, , d] = await world.startAll()
    const send = d.liar.send.bind(d.liar)
    d.liar.send = (to, frame) => {
      if (!frame.report) return send(to, frame)
      const report = lies[lie](frame.report)
      if (report !== null) send(to, { report })
    }
    flood(a)
    expect(await goodputAt(world, b)).toBeGreaterThan(0.8)
    expect(world.traffic.portDrops).toBe(0)
    expect(a.group.stats().limitedBy).toBe('network')
  })

  test('that requests without end leaves the sender most of its link', async () => {
    const world = new ByzantineWorld({}, LINKS)
    const [a, b, , d] = await world.startAll()
    const send = d.liar.send.bind(d.liar)
    await world.run(300)
    let digest: string | undefined
    vi.spyOn(a.liar, 'send').mockImplementation((to, frame) => {
      if (frame.claim) digest ??= frame.claim.digest
      Object.getPrototypeOf(a.liar).send.call(a.liar, to, frame)
    })
    flood(a)
    const request = (): void => {
      if (digest !== undefined)
        send(a.group.self.endpoint, { fetch: { digest, ranges: Array(8).fill([0, 999]).flat() } })
      world.at(world.nowMs + 10, request)
    }
    request()
    expect(await goodputAt(world, b)).toBeGreaterThan(0.55)
    expect(a.group.stats().repairsSent).toBeGreaterThan(8)
    expect(a.group.stats().roundTripMs).toBeLessThan(20)
  })

  test('that requests without end leaves small messages a third of their rate, and gets a third of the link', async () => {
    const world = new ByzantineWorld({}, { bytesPerMs: 12_500 })
    const [a, , , d] = await world.startAll()
    await world.until(a.group.send(new Uint8Array(200_000)))
    let sends = 0
    const sendAll = async () => {
      for (; ; sends++) await a.group.send('payment')
    }
    const rate = async (ms: number): Promise<number> => {
      sends = 0
      await world.run(ms)
      return sends / ms
    }
    void sendAll()
    const healthy = await rate(40)
    d.liar.lies = ['greedy']
    await world.run(500)
    const { wireBytes } = world.traffic
    const ms = 1_000
    expect(await rate(ms)).toBeGreaterThan(healthy / 3)
    expect((world.traffic.wireBytes - wireBytes) / ms).toBeGreaterThan(12_500)
  })
})

describe('a joiner', { tags: 'slow' }, () => {
  /** Three members, which have a checkpoint of that size and have dropped the batches before it. */
  async function foundWith(
    stateBytes: number,
    checkpointBytes: number,
  ): Promise<{ world: ByzantineWorld; apps: App[] }> {
    const state = {
      snapshot: () => new Uint8Array(stateBytes),
      restore: (chunks: AsyncIterable<Buffer>) => buffer(chunks),
    }
    const world = new ByzantineWorld({ state, checkpointBytes }, LINKS)
    const apps = await world.startAll('abc')
    for (let i = 0; i < 3; i++) await world.until(apps[0].group.send(String(i).repeat(checkpointBytes)))
    await world.run(300)
    return { world, apps }
  }

  test.each([1, 10])('gets a large checkpoint at the rate of a port %i times slower', async slowdown => {
    const stateBytes = 20_000_000 / slowdown
    const { world } = await foundWith(stateBytes, 65_536)
    world.shape({ bytesPerMs: BYTES_PER_MS / slowdown }, 'd')
    const [startMs, { wireBytes }] = [world.nowMs, world.traffic]
    await world.startAll('d')
    expect((stateBytes * slowdown) / (world.nowMs - startMs) / BYTES_PER_MS).toBeGreaterThan(0.75)
    expect((world.traffic.wireBytes - wireBytes) / stateBytes).toBeLessThan(1.25)
  })

  test('behind a slow port gets a checkpoint that the others replace meanwhile', async () => {
    const { world, apps } = await foundWith(300_000, 65_536)
    world.shape({ bytesPerMs: BYTES_PER_MS / 10, queueBytes: 32_768 }, 'd')
    flood(apps[0])
    const joining = world.spawn('d')
    const passedBytes = 3_000 * BYTES_PER_MS * (await goodputAt(world, apps[1], 3_000))
    expect(passedBytes).toBeGreaterThan(3 * 65_536)
    await world.until(joining, 15_000)
  })
})
