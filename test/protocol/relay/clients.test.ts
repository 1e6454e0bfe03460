import { text } from 'node:stream/consumers'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { casesInCi, EVERY_CASE } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { clientNames, SERVER, SERVERS, Site } from './site.js'

const SECRET = 'c2VjcmV0LW9mLXRoZS1maXJzdC1lbnZpcm9ubWVudC0x'
const slow = { tags: 'slow' }

/** Small views have heartbeats between active clients, and in large ones the clients are followers. */
const SIZES = [4, 14]

async function separated(count: number, site = new Site(), server: object = SERVER): Promise<Site> {
  await site.addServers(server)
  site.separate(clientNames(count))
  await site.addClients(clientNames(count))
  return site
}

async function useEverything(site: Site): Promise<void> {
  const { clients, groups, buses } = site
  const [first, second] = clients
  const news = clients.map(name => buses[name].subscribe('news')[Symbol.asyncIterator]().next())
  const streamed = new Promise(resolve => groups[second].on('stream', stream => resolve(text(stream))))
  await site.run(500)
  groups[first].createWriteStream({ name: 'file', to: groups[second].self }).end('x'.repeat(100_000))
  const uses = clients.map(async (name, i) => {
    const map = await ReplicatedMap.open(groups[name], 'orders')
    await map.set(name, i)
    await lock(groups[name], 'till', () => {})
    await buses[name].publish('news', name)
    return buses[name].request(`echo.${clients[(i + 1) % clients.length]}`, i)
  })
  expect(await site.until(Promise.all(uses))).toEqual([...clients.keys()])
  expect(await site.until(streamed)).toHaveLength(100_000)
  await site.until(Promise.all(news))
  expect([site.excluded, site.check()]).toEqual([[], []])
}

describe('clients that reach only the servers', () => {
  test('use every feature, and say who is relayed', async () => {
    const site = await separated(3)
    await useEverything(site)
    expect(site.groups.client0.stats().relayed.toSorted()).toEqual(['client1', 'client2'])
    // The first packets of a view go through whichever server was heard first.
    expect(new Set(SERVERS.flatMap(name => site.groups[name].stats().relayed))).toEqual(new Set(site.clients))
    expect(site.groups.client0.stats().relayedBytes).toBeGreaterThan(100_000)
  })

  test.each(SIZES)('%i use every feature behind a gateway, with a secret and loss', slow, async count => {
    const site = await new Site({ loss: 0.02 }, { secret: SECRET }).addServers()
    site.translate(clientNames(count))
    await site.addClients(clientNames(count))
    await useEverything(site)
  })

  test('use every feature of a group without logs', slow, async () => {
    await useEverything(await separated(4, new Site(), { servers: 3 }))
  })

  test('go on while the secret is introduced', slow, async () => {
    await useEverything(await separated(3, new Site({}, { secret: SECRET, plaintext: 'send' })))
  })

  test('reach servers that are followers, after the gateway has forgotten its ports', slow, async () => {
    const site = await new Site({}, { votersMax: 3 }).addServers({ servers: 3, failureTimeoutMs: 3_000 })
    await site.add('d', { servers: 3 })
    const forget = site.translate(['p'])
    await site.addClients(['p'])
    const told = new Promise(resolve => site.groups.p.on('told', message => resolve(message.text())))
    forget()
    await site.run(1_000)
    await site.until(site.groups.d.tell('p', 'hello'))
    const fromMs = site.nowMs
    expect(await site.until(told)).toBe('hello')
    expect(site.nowMs - fromMs).toBeLessThan(1_000)
  })
})

describe('clients that reach each other', () => {
  const relayedBytes = (site: Site) => SERVERS.reduce((sum, name) => sum + site.groups[name].stats().relayedBytes, 0)

  test.each(casesInCi(SIZES, [0]))('%i talk directly, also beside one that is relayed', slow, async count => {
    const site = await new Site().addServers()
    await site.addClients(clientNames(count))
    const direct = site.clients
    const traffic = async () => {
      const before = relayedBytes(site)
      await site.longestRequestMs(() => site.run(1_000), direct)
      await site.until(site.groups.client0.send(new Uint8Array(1_000_000), { safe: true }))
      return relayedBytes(site) - before
    }
    await traffic()
    await traffic()
    expect(await traffic()).toBeLessThan(2_000)
    expect(site.groups.client0.stats().relayed).toEqual([])

    site.translate(['laptop'])
    for (const name of direct) site.cut('laptop', name)
    await site.addClients(['laptop'])
    await traffic()
    expect(await traffic()).toBeLessThan(1_200_000)
    expect(site.groups.client0.stats().relayed).toEqual(['laptop'])
  })

  test.each([
    ['both ways', (site: Site) => site.separate(site.clients)],
    ['one way', (site: Site) => site.cut('client0', 'client1')],
  ])('take the relay while their link is cut %s, and leave it again', slow, async (_, cut) => {
    const site = await new Site().addServers()
    await site.addClients(clientNames(2))
    const longestMs = await site.longestRequestMs(async () => {
      await site.run(1_000)
      const heal = cut(site)
      await site.run(10_000)
      heal()
      await site.run(20_000)
    })
    expect(longestMs).toBeLessThan(1_500)
    expect([site.excluded, site.groups.client0.stats().relayed]).toEqual([[], []])
  })

  test.each(SIZES)('of %i, one that crashes is excluded long before the failure timeout', slow, async count => {
    const site = await new Site().addServers()
    await site.addClients(clientNames(count))
    site.crash('client2')
    await site.run(500)
    expect(site.namesIn('a')).not.toContain('client2')
  })
})

describe('faults', () => {
  test.each([1, 2])('a slow server of rank %i delays no write of a relayed client', slow, async rank => {
    const site = await new Site().addServers()
    const names = clientNames(3)
    site.separate(names)
    await site.addClients(names)
    const { name: laggard } = site.groups.a.view.members[rank]
    for (const scope of [{ from: laggard }, { to: laggard }]) site.impair({ delayMs: [100, 100] }, scope)
    const fromMs = site.nowMs
    for (let i = 0; i < 10; i++) await site.until(Promise.all(names.map(name => site.buses[name].publish('n', i))))
    expect(site.nowMs - fromMs).toBeLessThan(190)
  })

  allowWarnings(...FAULT_WARNINGS)

  const FAILURES = {
    'is killed': (site: Site, name: string) => site.crash(name),
    'loses its power': (site: Site, name: string) => site.crash(name, { isSilent: true }),
    stalls: (site: Site, name: string) => site.pause(name, 2_000),
  }
  const cases = SIZES.flatMap(count =>
    Object.keys(FAILURES).flatMap(how => ['a', 'b'].map(name => ({ count, how, name }))),
  )

  test.each(casesInCi(cases, [0, 3, 4, 7, 8]))(
    '$count clients wait less than 0.5 s if the relay $name $how',
    slow,
    async ({ count, how, name }) => {
      const site = await separated(count)
      const longestMs = await site.longestRequestMs(async () => {
        await site.run(500)
        FAILURES[how](site, name)
        await site.run(5_000)
      })
      expect(longestMs).toBeLessThan(500)
      expect(site.excluded).toEqual([])
    },
  )

  const LOSSES = {
    'both ways': (site: Site, client: string, server: string) => site.separate([client, server]),
    'towards the client': (site: Site, client: string, server: string) => site.cut(server, client),
    'towards the server': (site: Site, client: string, server: string) => site.cut(client, server),
  }
  const losses = SIZES.flatMap(count =>
    Object.keys(LOSSES).flatMap(how =>
      [false, true].map(isBusy => ({ count, how, server: isBusy ? 'b' : 'c', isBusy })),
    ),
  )

  test.each(casesInCi(losses, [0, 2, 5, 6, 10]))(
    'a client of $count that loses $server $how gets no other one excluded; busy: $isBusy',
    slow,
    async ({ count, how, server, isBusy }) => {
      const site = await separated(count, new Site({ links: { bytesPerMs: 1_000 } }))
      const oldest = site.namesIn('a')[SERVERS.length]
      const stop = isBusy ? site.flood(oldest) : undefined
      LOSSES[how](site, oldest, server)
      const others = site.clients.filter(name => name !== oldest)
      await site.longestRequestMs(() => site.run(11_000), others)
      stop?.()
      expect(site.excluded.filter(name => name !== oldest)).toEqual([])
      expect(site.namesIn('a')).toEqual(expect.arrayContaining([...SERVERS, ...others]))
    },
  )

  const outages = SIZES.flatMap(count => [600, 3_000].map(failureTimeoutMs => ({ count, failureTimeoutMs })))

  test.each(casesInCi(outages, [0, 3]))(
    '$count clients outlast a gateway that forgets its ports, with a timeout of $failureTimeoutMs ms',
    slow,
    async ({ count, failureTimeoutMs }) => {
      const site = await new Site().addServers({ ...SERVER, failureTimeoutMs })
      const forget = site.translate(clientNames(count))
      await site.addClients(clientNames(count))
      const forgetOften = async () => {
        for (let i = 0; i < 8; i++) {
          forget()
          await site.run(1_530)
        }
      }
      await forgetOften()
      expect(await site.longestRequestMs(forgetOften)).toBeLessThan(1_000)
      expect(site.excluded).toEqual([])
    },
  )

  test('a gateway that refuses probes gets no stalled client excluded', async () => {
    const site = await new Site().addServers()
    site.translate(['p', 'q'])
    await site.addClients(['p', 'q'])
    site.pause('p', 2_000)
    await site.run(5_000)
    expect([site.excluded, site.namesIn('a')]).toEqual([[], expect.arrayContaining(['p', 'q'])])
  })

  test.each(SIZES)(
    'of %i clients, one that has stalled for too long returns, and one that died goes',
    slow,
    async count => {
      const site = await new Site().addServers()
      site.translate(clientNames(count))
      await site.addClients(clientNames(count))
      site.pause('client1', 8_000)
      site.crash('client2')
      delete site.buses.client2
      await site.run(5_000)
      expect(site.namesIn('a')).toHaveLength(SERVERS.length + count - 2)
      await site.run(5_000)
      expect(await site.longestRequestMs(() => site.run(500))).toBeLessThan(10)
      expect(site.excluded).toEqual(['client1'])
    },
  )

  test('a client that moves behind its gateway stays, and stops announcing that', slow, async () => {
    const site = await new Site().addServers()
    site.translate(['p', 'q'])
    await site.addClients(['p', 'q'])
    const before = await site.arrivalsPerSecond(['a'])
    site.move('p')
    expect(await site.longestRequestMs(() => site.run(5_000))).toBeLessThan(1_500)
    expect(await site.arrivalsPerSecond(['a'])).toBeLessThan(before + 3)
    expect(site.excluded).toEqual([])
  })

  test.each(SERVERS)('a client behind a gateway follows server %s to its new address', slow, async server => {
    const site = await new Site().addServers()
    site.translate(['p', 'q'])
    await site.addClients(['p', 'q'])
    site.move(server)
    expect(await site.longestRequestMs(() => site.run(8_000))).toBeLessThan(1_500)
    expect(site.excluded).toEqual([])
  })

  test.each([2, 20])('%i clients stay when the coordinator and one of them move at once', slow, async count => {
    const site = await new Site().addServers()
    const [mover, ...others] = clientNames(count)
    site.translate(others)
    await site.addClients([mover, ...others])
    site.move(site.groups.a.view.members[0].name)
    site.move(mover)
    expect(await site.longestRequestMs(() => site.run(6_000))).toBeLessThan(3_000)
    expect(site.excluded).toEqual([])
  })

  test('a follower behind a gateway finds a re-formed group whose first beacons it has missed', slow, async () => {
    const site = await new Site({}, { votersMax: 3 }).addServers()
    const forget = site.translate(['p'])
    // A member that has sent something would send a status.
    await site.add('p', { voter: false })
    await site.run(3_000)
    for (const name of 'bc') site.crash(name, { isSilent: true })
    await site.run(4_000)
    const mend = site.cut('a', 'p')
    site.groups.a.reform()
    await site.add('d', SERVER)
    await site.run(2_000)
    forget()
    mend()
    await site.run(5_000)
    expect(site.namesIn('a')).toEqual(['a', 'd', 'p'])
  })

  test('the view gets the new endpoint of a client that moves without a gateway', slow, async () => {
    const site = await separated(2)
    site.move('client0')
    await site.run(2_000)
    const moved = site.groups.a.view.members.find(({ name }) => name === 'client0')!
    expect(moved.endpoint.address).toBe(site.addresses.of('client0'))
    expect(await site.longestRequestMs(() => site.run(500))).toBeLessThan(10)
    expect(site.excluded).toEqual([])
  })
})

describe('the load of the servers', slow, () => {
  async function idlePackets(count: number): Promise<number> {
    const site = await separated(count)
    await site.run(10_000)
    // A client hears only the servers.
    return (await site.arrivalsPerSecond(site.clients, 2)) / SERVERS.length
  }

  test('grows no faster than the number of idle clients', async () => {
    const [some, many] = [await idlePackets(30), EVERY_CASE ? await idlePackets(100) : await idlePackets(45)]
    expect(some).toBeLessThan(600)
    expect(many).toBeLessThan((EVERY_CASE ? 4 : 1.8) * some)
  })

  const bulks = [
    { count: 4, bytesPerMs: 625 },
    { count: 8, bytesPerMs: 1_250 },
    { count: 14, bytesPerMs: 2_500 },
  ]

  test.each(casesInCi(bulks, [0]))(
    '$count bulk senders starve no heartbeat on links of $bytesPerMs kB/s',
    async ({ count, bytesPerMs }) => {
      const site = await separated(count, new Site(), { ...SERVER, failureTimeoutMs: 600 })
      await site.run(1_000)
      site.shape({ bytesPerMs }, SERVERS)
      // `messagesIn` would also count the messages of tutti's protocols.
      let delivered = 0
      site.groups.client0.on('batch', ({ length }) => (delivered += length))
      const stops = site.clients.map(name => site.flood(name))
      for (let i = 0; i < 80; i++) {
        await site.run(100)
        expect(SERVERS.filter(name => !site.groups[name].hasQuorum)).toEqual([])
      }
      for (const stop of stops) stop()
      expect(site.excluded).toEqual([])
      // Each message has 8 kB, and leaves a server once for each other client.
      const capacity = (8 * SERVERS.length * bytesPerMs) / (8 * (count - 1))
      expect(delivered).toBeGreaterThan(capacity / 2)
    },
  )

  test.each([1, 2, 3])('is spread evenly, with seed %i', async seed => {
    const site = await separated(3, new Site({ seed }))
    const payload = new Uint8Array(100_000)
    await site.until(Promise.all(site.clients.map(name => site.groups[name].send(payload))))
    await site.run(100)
    for (const name of SERVERS) expect(site.groups[name].stats().relayedBytes).toBeGreaterThan(2 * payload.length)
  })

  test('stays within `bytesPerSecondMax`, and leaves room for their own messages', async () => {
    const site = await separated(4, new Site(), { ...SERVER, bytesPerSecondMax: 500_000 })
    const stops = ['client0', 'client1'].map(name => site.flood(name))
    const fromMs = site.nowMs
    for (let i = 0; i < 50; i++) {
      const sentAtMs = site.nowMs
      await site.until(site.groups[SERVERS[i % 3]].send('tick'))
      expect(site.nowMs - sentAtMs).toBeLessThan(500)
      await site.run(100)
    }
    const bytesMax = 500 * (site.nowMs - fromMs)
    expect(Math.max(...SERVERS.map(name => site.groups[name].stats().relayedBytes))).toBeLessThan(1.1 * bytesMax)
    expect(Math.min(...stops.map(stop => stop()))).toBeGreaterThan(bytesMax / 12)
    expect(site.excluded).toEqual([])
  })
})
