import { afterEach, describe, expect, test, vi } from 'vitest'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { STATUS } from '../../../src/protocol/byzantine/messages.js'
import { MinimumRate } from '../../../src/protocol/byzantine/transport/minimum-rate.js'
import { isSame } from '../../../src/wire/endpoints.js'
import { type App, ByzantineWorld } from '../../setup/byzantine-world.js'
import { casesInCi, EVERY_CASE } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { BYTES_PER_MS, flood, goodputAt, LINKS } from './flood.js'

afterEach(() => vi.restoreAllMocks())

describe('a member behind a slow port', { tags: 'slow' }, () => {
  const base = LINK_SCENARIOS.find(({ name }) => name === 'byzantine-slow/8M')!
  const cases: [string, Partial<LinkScenario>, goodputMin: number, wireMax?: number][] = [
    ['one sender', { measureMs: 2_000 }, 0.75],
    ['small queues', { queueKiB: 32 }, 0.75],
    ['deep queues', { queueKiB: 1_024 }, 0.75],
    ['three senders', { senders: 3 }, 0.75],
    // With the seed, its goodput ranges from 0.66 to 0.75, and its bytes on the wire from 1.4 to 2.
    ['four senders among seven members', { members: 7, senders: 4 }, 0.65, 2],
    ['peers', { hasPeers: true }, 0.75],
    ['a gigabit', { mbit: 1_000, warmUpMs: 500, measureMs: 1_000 }, 0.85],
  ]
  if (EVERY_CASE) cases.push(['for several measurements of the floor, and primaries', { measureMs: 35_000 }, 0.8])

  test.each(casesInCi(cases, [0]))('fills it with data: %s', async (_, changes, goodputMin, wireMax = 1.5) => {
    const figures = await simulateLinks({ ...base, ...changes })
    expect(figures.goodput).toBeGreaterThan(goodputMin)
    expect(figures.wireBytesPerByte).toBeLessThan(wireMax)
  })

  /** a floods, and the port of d is that many times slower. */
  async function floodWith(slowdown: number): Promise<{ world: ByzantineWorld; apps: App[]; restore: () => void }> {
    const world = new ByzantineWorld({}, LINKS)
    const apps = await world.startAll()
    const restore = world.shape({ bytesPerMs: BYTES_PER_MS / slowdown, queueBytes: 32_768 }, 'd')
    flood(apps[0])
    await world.run(2_000)
    return { world, apps, restore }
  }

  test('holds the group back only while the port is slow', async () => {
    const { world, apps, restore } = await floodWith(10)
    expect(await goodputAt(world, apps[1])).toBeLessThan(0.12)
    restore()
    expect(await goodputAt(world, apps[3])).toBeGreaterThan(0.7)
  })

  test('is given up when it falls silent', async () => {
    const { world, apps } = await floodWith(10)
    world.crash('d', { isSilent: true })
    await world.run(1_500)
    expect(await goodputAt(world, apps[1])).toBeGreaterThan(0.7)
  })

  test('is left behind if even the floor is too fast for it', async () => {
    allowWarnings('TUTTI_DEGRADED')
    const { world, apps } = await floodWith(50)
    expect(await goodputAt(world, apps[1], 10_000)).toBeGreaterThan(0.4)
  })

  test('catches up after an outage while the sender continues', { tags: 'soak' }, async () => {
    allowWarnings('TUTTI_DEGRADED')
    const { world, apps } = await floodWith(5)
    const [, b, , d] = apps
    world.pause('d', 3_000)
    await world.run(4_000)
    expect(b.texts.length - d.texts.length).toBeGreaterThan(2_000)
    await world.run(25_000)
    expect(b.texts.length - d.texts.length).toBeLessThan(200)
  })
})

describe('a faulty member that poses as a straggler', { tags: 'slow' }, () => {
  /** d delays its reports ever more. */
  async function floodBesideLiar(): Promise<{ world: ByzantineWorld; apps: App[] }> {
    const world = new ByzantineWorld({}, LINKS)
    const apps = await world.startAll()
    const { liar } = apps[3]
    const send = liar.send.bind(liar)
    const startMs = world.nowMs
    liar.send = (to, frame) => {
      if (frame.report) world.at(world.nowMs + Math.min(world.nowMs - startMs, 700), () => send(to, frame))
      else send(to, frame)
    }
    flood(apps[0])
    await world.run(1_000)
    return { world, apps }
  }

  test('leaves the sender a sixteenth of its rate', async () => {
    const { world, apps } = await floodBesideLiar()
    expect(await goodputAt(world, apps[1], 25_000)).toBeGreaterThan(0.8 / 16)
  })

  test('and pretends to be far behind leaves it half of that', { tags: 'soak' }, async () => {
    allowWarnings('TUTTI_DEGRADED')
    const { world, apps } = await floodBesideLiar()
    const { liar, group } = apps[3]
    const { encode } = STATUS
    vi.spyOn(STATUS, 'encode').mockImplementation(status =>
      encode(isSame(status, group.self.endpoint) ? { ...status, height: 2 } : status),
    )
    const send = liar.send
    liar.send = (to, frame) => void (frame.vote || send(to, frame))
    expect(await goodputAt(world, apps[1], 25_000)).toBeGreaterThan(0.8 / 32)
  })
})

describe('the floor', () => {
  /** The bytes that it admits in a second of its term. */
  function bytesOf(floor: MinimumRate): number {
    let bytes = 0
    for (let ms = 0; ms < 1_000; ms++) {
      floor.beginTurn(true, 1, ms)
      for (; floor.admitsPacket; bytes += 1_000) floor.spend(1_000)
    }
    return bytes
  }

  test('does not sink with an outage of the quorum', () => {
    const floor = new MinimumRate(1_000)
    floor.onMeasured(0, 1_000, 60_000)
    floor.onMeasured(160_000, 0, 10)
    expect(bytesOf(floor)).toBeGreaterThan(100_000)
  })

  test('keeps no debt of packets above it', () => {
    const floor = new MinimumRate(1_000)
    floor.onMeasured(160_000, 0, 10)
    floor.beginTurn(true, 1, 0)
    for (let i = 0; i < 10_000; i++) floor.spend(1_000)
    expect(bytesOf(floor) / 1_000_000).toBeCloseTo(1, 1)
  })

  test('is measured again after a term', () => {
    const floor = new MinimumRate(1_000)
    floor.onMeasured(160_000, 0, 10)
    const isMeasuringAt = (ms: number): boolean => {
      floor.beginTurn(true, 1, ms)
      return floor.isMeasuring
    }
    expect([0, 9_999, 10_000].map(isMeasuringAt)).toEqual([false, false, true])
  })
})
