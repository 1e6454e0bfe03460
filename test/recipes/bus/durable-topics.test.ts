import type { JoinOptions } from 'tutti'
import { type PublishOptions, TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { SeatedWorld } from '../../setup/logged-world.js'
import { SERVER, WITNESS } from '../../setup/served-world.js'
import { newWorld } from '../../setup/world.js'
import { byTier } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED')

const SERVERS = ['a', 'b', 'c']
const CLIENT = { voter: false, log: undefined }
const FORMS = {
  'embedded servers': { servers: 3, log: { dir: 'log', sync: 'never' } },
  'a majority of embedded servers': SERVER,
  'dedicated servers': WITNESS,
} as const

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'resolved',
    ({ code }) => code,
  )

/** Three servers with logs, and the client p. */
async function site(server: JoinOptions = FORMS['embedded servers'], seed = 1) {
  const world = new SeatedWorld({ seed })
  const join = (name: string, options = server) =>
    world.member(name, { packetBytes: 512, failureTimeoutMs: 400, limits: { windowBytesMax: 16_384 }, ...options })
  const servers = await Promise.all(SERVERS.map(name => join(name)))
  const client = await join('p', CLIENT)
  const bus = new TopicBus(client)
  await world.run(200)
  const restart = (...names: string[]) => Promise.all(names.map(name => join(name)))
  /** The data of all messages in the log. */
  const history = async () => {
    await world.until(bus.publish('end', null))
    const all: unknown[] = []
    const read = async () => {
      for await (const { topic, data } of bus.subscribe('>', { from: 'start' }))
        if (topic === 'end') break
        else all.push(data)
    }
    await world.until(read())
    return all
  }
  return { world, servers, client, bus, restart, history }
}

describe('with logs, publish', () => {
  test('resolves when the message is durable, unless it says otherwise', async () => {
    const { world, bus } = await site()
    world.stall('sync', 'b', 'c')
    await world.until(bus.publish('x', 1, { durable: false }))
    await world.until(bus.publish('x', 2, { safe: false }))
    await world.until(bus.graphql().publish('x', 3))
    const calls = [bus.publish('x', 4), bus.publish('x', 5, { queue: true }), bus.clear('x')]
    expect(await world.isPending(Promise.race(calls.map(outcomeOf)))).toBe(true)
  })

  test('refuses `durable: true` where it cannot hold', async () => {
    const sim = newWorld()
    const bus = new TopicBus(sim.join('app', { name: 'a' }))
    const refusal = (text: string) => ({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(text) })
    await expect(sim.until(bus.publish('x', 1, { durable: true }))).rejects.toMatchObject(refusal('needs logs'))
    await expect(bus.clear('x', { durable: true })).rejects.toMatchObject(refusal('needs logs'))
    await expect(bus.publish('x', 1, { durable: true, safe: false })).rejects.toMatchObject(refusal('safe'))
  })

  test('stops waiting for the disks when its signal aborts', async () => {
    const { world, bus } = await site()
    world.stall('sync', 'b', 'c')
    expect(await world.until(outcomeOf(bus.publish('x', 1, { signal: world.timeout(100) })))).toBe('ERR_TUTTI_ABORTED')
  })

  test('resolves if the bus closes and the member leaves right after the call', async () => {
    const { world, client, bus } = await site()
    const calls = Array.from({ length: 100 }, (_, i) => outcomeOf(bus.publish('x', i)))
    bus.close()
    await world.until(client.leave())
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['resolved']))
  })

  test('can be awaited in the loop of a full subscription', { tags: 'slow' }, async () => {
    const { world, servers, bus } = await site()
    const subscription = bus.subscribe('in', { highWaterMark: 1 })
    const other = new TopicBus(servers[0])
    const calls = Array.from({ length: 200 }, () => other.publish('in', 'x'.repeat(400)))
    const loop = async () => {
      let left = calls.length
      for await (const _ of subscription) if (await bus.publish('out', 1).then(() => --left === 0)) break
    }
    await world.until(Promise.all([loop(), ...calls]))
  })
})

describe('with logs, a publish is in the log once', () => {
  test('if a power cut has spared some of the identical messages', async () => {
    const { world, client, bus, restart, history } = await site()
    const other = new TopicBus(client)
    await world.until(bus.publish('x', 'tick'))
    // The servers store these messages, but the client does not learn that.
    for (const name of SERVERS) world.cut(name, 'p')
    const calls = [bus.publish('x', 'tick'), bus.publish('x', 'tick', { safe: false }), other.publish('x', 'tick')]
    await world.run(20)
    calls.push(other.publish('x', 'tick'))
    world.partition(['p'])
    calls.push(bus.publish('x', 'tick', { queue: true }), other.publish('x', 'tick'))
    await world.run(1_500)
    world.cutPower(...SERVERS)
    world.heal()
    await restart(...SERVERS)
    await world.until(Promise.all(calls))
    expect(await history()).toEqual(Array(7).fill('tick'))
  })

  test('and keeps its place before a message of which a part was sent', async () => {
    const { world, bus, history } = await site()
    await world.until(bus.publish('x', 0, { retain: true }))
    world.partition(['p'])
    const values = [1, 'x'.repeat(100_000), 3]
    const calls = values.map(value => bus.publish('x', value, { retain: true }))
    await world.run(1_500)
    world.heal()
    await world.until(Promise.all(calls))
    expect(await history()).toEqual([0, ...values])
  })

  test('and `lost` is called only for a message that the log lacks', async () => {
    const { world, bus, history } = await site()
    const lost: number[] = []
    const publish = (n: number) => bus.publish('x', n, () => lost.push(n))
    for (const name of SERVERS) world.cut(name, 'p')
    const calls = [publish(1)]
    await world.run(20)
    world.partition(['p'])
    calls.push(publish(2))
    await world.run(1_500)
    world.heal()
    await world.until(Promise.all(calls))
    expect([lost, await history()]).toEqual([[2], [1]])
  })

  test('but its fate is unknown if the member leaves before it can look', async () => {
    const { world, client, bus } = await site()
    world.stall('sync', ...SERVERS)
    const call = outcomeOf(bus.publish('x', 1))
    await world.run(20)
    world.cutPower(...SERVERS)
    await world.run(1_500)
    await world.until(outcomeOf(client.leave()))
    expect(await world.until(call)).toBe('ERR_TUTTI_FATE_UNKNOWN')
  })

  test('but its fate is unknown if the history has expired', async () => {
    const { world, servers, bus } = await site({
      servers: 3,
      log: { dir: 'log', checkpointBytes: 3_000, keepBytes: 0 },
    })
    const map = await world.until(ReplicatedMap.open(servers[0], 'filler'))
    for (const name of SERVERS) world.cut(name, 'p')
    const call = bus.publish('x', 1).catch(error => error)
    for (let i = 0; i < 60; i++) await world.until(map.set('key', `${i}`.padEnd(1_000)))
    world.heal()
    expect(await world.until(call)).toMatchObject({
      code: 'ERR_TUTTI_FATE_UNKNOWN',
      cause: { code: 'ERR_TUTTI_CURSOR' },
    })
  })

  test('and an unsafe message of which a part was sent does not overtake it', async () => {
    const { world, bus, history } = await site()
    world.partition(['p'])
    const first = bus.publish('x', 'first')
    await world.run(5)
    await world.until(bus.publish('x', 'larger than the window'.padEnd(50_000), { safe: false }))
    await world.run(1_500)
    world.heal()
    await world.until(first)
    expect((await history()).map(data => String(data).trim())).toEqual(['first'])
  })

  test('if a second fault interrupts the lookup', async () => {
    const { world, client, bus, restart, history } = await site()
    for (const name of SERVERS) world.cut(name, 'p')
    const calls = [bus.publish('x', 'tick')]
    await world.run(20)
    world.partition(['p'])
    calls.push(bus.publish('x', 'tick'))
    await world.run(1_500)
    const { view } = client
    world.heal()
    await world.runUntil(() => client.view !== view)
    world.cutPower(...SERVERS)
    await restart(...SERVERS)
    await world.until(Promise.all(calls))
    expect(await history()).toEqual(['tick', 'tick'])
  })

  const seeds = Array.from({ length: byTier(1, 9, 300) }, (_, i) => i + 1)
  test.for(seeds)('and in order, under random faults (seed %i)', { tags: 'slow' }, async seed => {
    const random = new SeededRandom(seed)
    const form = Object.values(FORMS)[seed % 3]
    const { world, servers, client, bus, restart, history } = await site(form, seed)
    // The server a publishes too, so it never crashes.
    const isServerPublishing = form !== WITNESS && random.chance(0.5)
    const mortals = SERVERS.slice(isServerPublishing ? 1 : 0)
    const buses = [bus, new TopicBus(client), ...(isServerPublishing ? [new TopicBus(servers[0])] : [])]
    const sent = buses.map((): unknown[] => [])
    const calls: Promise<string>[] = []
    const optional = new Set<unknown>()
    let ticks = 0
    const publish = (): void => {
      const at = random.below(buses.length)
      const options = random.pick<PublishOptions>([
        {},
        {},
        { queue: true },
        { retain: true },
        { durable: false },
        { safe: false },
      ])
      const isOptional = options.durable === false || options.safe === false
      const isTick = !isOptional && random.chance(0.4)
      const data = isTick ? 'tick' : `${at} ${calls.length}`.padEnd(random.pick([1, 1, 1, 3_000]))
      if (isTick) ticks++
      else sent[at].push(data)
      if (isOptional) optional.add(data)
      calls.push(outcomeOf(buses[at].publish(`x.${at}`, data, options)))
    }
    const work = async (ms: number) => {
      for (let left = ms; left > 0; left -= 20) {
        for (let count = random.below(4); count > 0; count--) publish()
        await world.run(random.pick([0.2, 1, 5, 70]))
      }
    }
    for (let round = 0; round < 4; round++) {
      await work(random.pick([20, 100, 400]))
      const fault = random.below(4)
      const down = fault > 1 ? [] : mortals.filter(() => random.chance(0.75))
      const victim = random.pick(['p', 'p', 'a', 'b'])
      if (fault === 2) world.partition([victim])
      else if (fault === 3) world.pause(victim, 1_000)
      else world.cutPower(...down)
      await work(random.pick([20, 300, 1_200]))
      world.heal()
      let isUp = false
      void restart(...down).then(() => (isUp = true))
      await world.runUntil(() => isUp)
    }
    expect(new Set(await world.until(Promise.all(calls)))).toEqual(new Set(['resolved']))
    // Queued calls have resolved early.
    await world.until(Promise.all(buses.map(each => each.publish('x', 'last'))))
    const log = await history()
    expect(log.filter(data => data === 'tick')).toHaveLength(ticks)
    const label = (data: unknown) => String(data).trim()
    for (const [at, all] of sent.entries()) {
      const expected = all.filter(data => !optional.has(data) || log.includes(data))
      expect(log.filter(data => String(data).startsWith(`${at} `)).map(label)).toEqual(expected.map(label))
    }
  })
})
