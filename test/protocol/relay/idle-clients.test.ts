import { lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import { PacketCensus } from '../../../src/sim/packet-census.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { clientNames, SERVER, SERVERS, Site } from './site.js'

const slow = { tags: 'slow' }
const TIMEOUT_MS = 600

async function idleSite(clients: number, options: object = {}): Promise<Site> {
  const site = await new Site().addServers({ ...SERVER, failureTimeoutMs: TIMEOUT_MS, ...options })
  await site.addClients(clientNames(clients))
  await site.run(2_000)
  return site
}

async function packetsPerSecond(site: Site, seconds: number, only?: string): Promise<number> {
  const census = new PacketCensus(false)
  site.count(census)
  await site.run(1_000 * seconds)
  const counts = Object.entries(census.take()).filter(([kind]) => kind === (only ?? kind))
  return counts.reduce((sum, [, { packets }]) => sum + packets, 0) / seconds
}

async function msUntil(site: Site, isDone: () => boolean): Promise<number> {
  const fromMs = site.nowMs
  await site.runUntil(isDone, 20_000)
  return site.nowMs - fromMs
}

const hasLost = (site: Site, lost: string) => () => !site.namesIn('client0').includes(lost)

describe('the packets of a group with clients', () => {
  /** These clients have no responders, which they would announce to all. */
  async function idlePackets(clients: number, seconds: number, site = new Site()): Promise<number> {
    await site.addServers()
    await site.until(Promise.all(clientNames(clients).map(name => site.spawn(name, { voter: false }))))
    await site.run(3_000)
    return packetsPerSecond(site, seconds)
  }

  test('three servers and four idle clients send at most 215 a second', async () => {
    expect(await idlePackets(4, 4)).toBeLessThan(215)
  })

  test('three servers and eleven idle clients send at most 505 a second', slow, async () => {
    expect(await idlePackets(11, 20)).toBeLessThan(505)
  })

  test('a simulated network without multicast has the same count without `peers`', slow, async () => {
    expect(await idlePackets(4, 4, new Site({ peers: false }))).toBeLessThan(215)
  })

  test('with multicast, they send at most 112 a second', slow, async () => {
    expect(await idlePackets(4, 3.9, new Site({ peers: false, multicast: true }))).toBeLessThan(112)
  })

  test('while one client sends, the others send heartbeats to it, and still none to each other', async () => {
    const site = await idleSite(4)
    const idle = await packetsPerSecond(site, 1.95, 'heartbeat')
    for (let ms = 0; ms < 2_500; ms += 100) site.at(site.nowMs + ms, () => void site.groups.client0.send('news'))
    await site.run(500)
    expect((await packetsPerSecond(site, 1.95, 'heartbeat')) - idle).toBeCloseTo((2 * 3) / 0.195)
    await site.run(3_000)
    expect(await packetsPerSecond(site, 1.95, 'heartbeat')).toBe(idle)
  })
})

describe('failures among idle clients', () => {
  allowWarnings(...FAULT_WARNINGS)

  test('a crashed client is excluded after one probe interval', async () => {
    const site = await idleSite(4)
    site.crash('client2')
    expect(await msUntil(site, hasLost(site, 'client2'))).toBeLessThan(150)
  })

  const victims = [...SERVERS, 'client1', 'client2', 'client3']
  test.each(victims)('%s is excluded in time, whenever it crashes or falls silent', slow, async name => {
    for (const phaseMs of [0, 65, 130]) {
      for (const isSilent of [false, true]) {
        const site = await idleSite(4)
        await site.run(phaseMs)
        site.crash(name, { isSilent })
        expect(await msUntil(site, hasLost(site, name))).toBeLessThan(isSilent ? TIMEOUT_MS + 50 : 150)
        expect(site.excluded).toEqual([])
      }
    }
  })

  test('a client that falls silent together with a server takes no longer', slow, async () => {
    const site = await idleSite(4)
    for (const name of ['a', 'client2']) site.crash(name, { isSilent: true })
    expect(await msUntil(site, () => site.namesIn('client0').length === 5)).toBeLessThan(TIMEOUT_MS + 50)
  })

  test('an idle client keeps its lock, and the next one gets it a lease after the crash', slow, async () => {
    const site = await idleSite(4)
    const signals: AbortSignal[] = []
    for (const name of ['client1', 'client2']) {
      const hold = ({ signal }: { signal: AbortSignal }) => new Promise(() => signals.push(signal))
      lock(site.groups[name], 'till', hold).catch(() => {})
      await site.run(5_000)
    }
    expect(signals.map(({ aborted }) => aborted)).toEqual([false])
    site.crash('client1')
    const ms = await msUntil(site, () => signals.length === 2)
    expect(ms).toBeGreaterThan(1_000)
    expect(ms).toBeLessThan(1_300)
  })

  test('a client that loses its link to one server is excluded', slow, async () => {
    const site = await idleSite(4)
    site.cut('b', 'client2')
    expect(await msUntil(site, hasLost(site, 'client2'))).toBeLessThan(TIMEOUT_MS + 1_800)
    expect(site.namesIn('client0')).toHaveLength(6)
  })
})

describe('messages between clients that have been idle', () => {
  const requestMs = async (site: Site): Promise<number> => {
    const fromMs = site.nowMs
    await site.until(site.buses.client0.request('echo.client1', 1))
    return site.nowMs - fromMs
  }

  test('a request takes the direct path at once', slow, async () => {
    const site = await idleSite(2)
    await requestMs(site)
    const busyMs = await requestMs(site)
    await site.run(60_000)
    const { relayedBytes } = site.groups.client0.stats()
    expect(await requestMs(site)).toBeLessThan(1.5 * busyMs)
    expect(site.groups.client0.stats().relayedBytes).toBe(relayedBytes)
  })

  test.each([
    { idleMs: 0, msMax: 600 },
    { idleMs: 25_000, msMax: 10 },
  ])('a request takes the relay if the link was cut $idleMs ms ago', slow, async ({ idleMs, msMax }) => {
    const site = await idleSite(2)
    await requestMs(site)
    await site.run(4_000)
    site.separate(site.clients)
    await site.run(idleMs)
    expect(await requestMs(site)).toBeLessThan(msMax)
    expect(site.excluded).toEqual([])
  })

  test.each([0, 300, 600, 1_200])('a request takes the relay if the link is cut %i ms after one', slow, async ms => {
    for (const phaseMs of [0, 65, 130]) {
      const site = await idleSite(2)
      await site.run(phaseMs)
      await requestMs(site)
      await site.run(ms)
      site.separate(site.clients)
      expect(await requestMs(site)).toBeLessThan(600)
    }
  })

  test('a lost last packet arrives, although its tail probes are lost too', slow, async () => {
    const site = await idleSite(4)
    let hasArrived = false
    site.groups.client1.on('batch', () => (hasArrived = true))
    const heal = site.cut('client0', 'client1')
    void site.groups.client0.send('last', { order: 'fifo' })
    await site.run(50)
    heal()
    expect(await msUntil(site, () => hasArrived)).toBeLessThan(200)
  })

  test('a sender hears of a reader that resumes after a long pause', slow, async () => {
    const site = await idleSite(2, { confirm: 'all' })
    const reader = await site.member('reader', { voter: false })
    allowWarnings('TUTTI_WAITING', 'TUTTI_SLOW_READER', 'TUTTI_UNREAD')
    await site.run(3_000)
    let sent = 0
    for (let i = 0; i < 64; i++) void site.groups.client0.send(new Uint8Array(100_000)).then(() => sent++)
    await site.run(5_000)
    expect(sent).toBeLessThan(64)
    reader.on('batch', () => {})
    expect(await msUntil(site, () => sent === 64)).toBeLessThan(1_000)
  })
})
