import { json } from 'node:stream/consumers'
import type { Group, JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { exportTo } from 'tutti/export'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runCoordinator, runOnce } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { checkOptions } from '../../src/runtime/options.js'
import { SimRegister } from '../../src/sim/sim-register.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const SAFE = { order: 'total', safe: true } as const
const COUNTER = { initial: () => 0, apply: (count: number) => count + 1 }
const NO_STATE = { snapshot: () => '', restore() {} }
const REFUSAL = {
  code: 'ERR_TUTTI_OPTION',
  message: expect.stringMatching(/span hosts.*interface: '127\.0\.0\.1'.*`servers: 3`.*quorumMin: 1/),
}

/** Members with the default options. */
const defaults = () => new World({ reusesPorts: true }, { quorumMin: undefined })

async function hosts(names: string, options: JoinOptions = {}): Promise<World> {
  const world = defaults()
  for (const name of names) await world.add(name, options)
  return world
}

const mapAt = (world: World, name: string) => world.until(ReplicatedMap.open(world.groups[name], 'stock'))
const isPending = (world: World, call: Promise<unknown>) =>
  world.until(Promise.race([call.then(() => false), world.sleep(4_000).then(() => true)]))

/** Resolves when the callback of a recipe is called, and rejects if the recipe fails. */
const once = (start: (called: () => void) => Promise<unknown>) =>
  new Promise<void>((resolve, reject) => start(resolve).catch(reject))

const STRICT: Record<string, (group: Group) => Promise<unknown>> = {
  'a map': group => ReplicatedMap.open(group, 'stock'),
  'a lock': group => lock(group, 'door', () => {}),
  'a leader': group => once(called => leader(group, 'boss', called)),
  shards: group => once(called => shards(group, 'jobs', 2, called)),
  runOnce: group => runOnce(group, 'today'),
  'a run coordinator': async group => runCoordinator(group),
  transactions: group => transactions(group, 'orders', { prepare() {}, commit() {}, abort() {} }),
  'an export': group => exportTo(group, { name: 'out', last: async () => undefined, append: async () => {} }).ready,
  'a state machine': group => group.replicate('count', COUNTER),
  'a safe message': group => group.send('order', SAFE),
  'a safe offer on a channel': async group => group.channel('orders', { receive: false }).offer('order', SAFE),
}

const SPANNING = [{ secret: Buffer.alloc(32, 'secret') }, { secret: false }] as const

describe('a group that may span hosts, without `servers`', () => {
  describe.each(Object.entries(STRICT))('and a process that asks for %s', (_, use) => {
    test.each(SPANNING)('is refused, even while it is alone (%#)', async options => {
      allowWarnings('TUTTI_EXPORT_FAILED')
      const world = await hosts('a', options)
      await expect(world.until(use(world.groups.a))).rejects.toMatchObject(REFUSAL)
    })

    test.each([{ servers: 1 }, { servers: ['a'] }, { quorumMin: 1 }, { interface: '127.0.0.1' }])(
      'is not with %j',
      async remedy => {
        const world = await hosts('a', { secret: false, ...remedy })
        await world.until(use(world.groups.a))
        expect(world.warnings).toEqual([])
      },
    )
  })

  test.each<JoinOptions>([{ state: NO_STATE }, { log: { dir: 'log' } }, { safe: true }])(
    'cannot be created with %j, and starts once it has the option',
    async options => {
      const world = defaults()
      for (const name of 'abc') {
        world.partition([name])
        await expect(world.until(world.spawn(name, { secret: false, ...options }))).rejects.toMatchObject(REFUSAL)
        world.heal()
      }
      await world.until(
        Promise.all([...'abc'].map(name => world.spawn(name, { secret: false, servers: 3, ...options }))),
      )
      await world.untilOne(...'abc')
      await world.until(world.groups.a.send('order', SAFE))
      expect(world.warnings).toEqual([])
    },
  )

  test('refuses a client too, because its voters could split', async () => {
    const world = await hosts('ab', { secret: false })
    await world.add('c', { secret: false, voter: false })
    await expect(mapAt(world, 'c')).rejects.toMatchObject(REFUSAL)
  })

  test('can use everything that prefers to stay available', async () => {
    const world = await hosts('ab', { secret: false })
    const [a, b] = [world.groups.a, world.groups.b]
    await world.until(b.send('plain', { order: 'total' }))
    await world.until(new TopicBus(b).publish('price', 7, { retain: true }))
    const cache = await world.until(b.replicate('cache', { ...COUNTER, expendable: true }))
    await world.until(cache.send(1))
    const { value } = await world.until(new TopicBus(a).subscribe('price').next())
    expect([world.logs.a, value.data, cache.state]).toEqual([['b: plain'], 7, 1])
  })

  test('allows strict features while a member that has accepted the risk is present', async () => {
    const world = await hosts('ab', { secret: false })
    await world.add('x', { secret: false, quorumMin: 1 })
    expect((await mapAt(world, 'a')).size).toBe(0)
    await world.leave('x')
    await expect(mapAt(world, 'b')).rejects.toMatchObject(REFUSAL)
    expect(await world.until(runOnce(world.groups.a, 'today'))).toBe(true)
  })

  test.each([
    [{ interface: 'lo' }, false],
    [{ interface: '::1' }, false],
    [{ interface: 'eth0', peers: ['127.0.0.1'] }, true],
    [{ peers: 'localhost:7001, 127.0.0.1:7002' }, false],
    [{ peers: ['127.0.0.1', '10.0.0.2'] }, true],
    [{ peers: ['127.0.0.1.example.com'] }, true],
    [{ peers: [] }, true],
    [{ peers: () => ['127.0.0.1'] }, true],
  ])('is one with %j: %s', (options, expected) => {
    expect(checkOptions('orders', { secret: false, ...options }).maySpanHosts).toBe(expected)
  })
})

describe('a simulated group without a secret and without `servers`', () => {
  const SECOND = { code: 'ERR_TUTTI_OPTION', message: expect.stringMatching(/simulator.* b has used.*`servers: 3`/) }

  test('lets only the first name use strict features, also after its restart', async () => {
    const world = await hosts('abc')
    await world.until((await mapAt(world, 'b')).set('pears', 7))
    await expect(mapAt(world, 'a')).rejects.toMatchObject(SECOND)
    await world.leave('b')
    await expect(mapAt(world, 'c')).rejects.toMatchObject(SECOND)
    await world.add('b')
    expect(await world.until(runOnce(world.groups.b, 'today'))).toBe(true)
  })

  test('refuses the second name behind a partition too', async () => {
    const world = defaults()
    world.partition(['b'])
    for (const name of 'ab') await world.add(name)
    await mapAt(world, 'b')
    await expect(mapAt(world, 'a')).rejects.toMatchObject(SECOND)
  })

  test('lets its neighbour use them, even after the address has changed', async () => {
    const world = await hosts('a')
    await mapAt(world, 'a')
    world.shareAddress('b', 'a')
    await world.add('b')
    for (const name of 'ab') world.move(name)
    await world.run(2_000)
    expect((await mapAt(world, 'b')).size).toBe(0)
  })
})

describe('on one host', () => {
  /** a and b share a host. b is paused and excluded, and a is killed. */
  async function stopped(use: (world: World) => Promise<unknown>, optionsOf = (): JoinOptions => ({})) {
    const world = defaults()
    for (const name of 'bc') world.shareAddress(name, 'a')
    for (const name of 'ab') await world.add(name, optionsOf())
    await use(world)
    world.pause('b', 15_000)
    await world.untilOne('a')
    return world
  }

  const stock = async (world: World) => world.until((await mapAt(world, 'b')).set('pears', 7))
  const NAMES_B = { reason: 'state', remedy: expect.stringContaining('the process 2 (UDP port') }

  test('a member that cannot use the register opens no map, and names the remedies', async () => {
    const host = {
      enter: () => {},
      search: (_, __, onError) => queueMicrotask(() => onError(new Error('EPERM'))),
      leave() {},
    }
    const portFor = vi.spyOn(SimRegister.prototype, 'portFor').mockReturnValue(host)
    onTestFinished(() => portFor.mockRestore())
    const world = defaults()
    await world.add('a')
    allowWarnings('ERR_TUTTI_NETWORK')
    const cause = { code: 'ERR_TUTTI_NETWORK', message: expect.stringMatching(/EPERM.*`servers`.*quorumMin/) }
    await expect(world.until(ReplicatedMap.open(world.groups.a, 'stock'))).rejects.toMatchObject({ cause })
  })

  test('a new group opens no map beside a stopped process, but its messages flow', async () => {
    const world = await stopped(stock)
    world.crash('a')
    await world.add('a')
    const opening = ReplicatedMap.open(world.groups.a, 'stock')
    await world.until(world.groups.a.send('plain'))
    expect([await isPending(world, opening), world.logs.a]).toEqual([true, ['a: plain']])
    expect(world.waits.a).toMatchObject(NAMES_B)
    expect((await world.until(opening)).get('pears')).toBe(7)
  })

  test('it goes on when that process is ended', async () => {
    const world = await stopped(stock)
    world.crash('a')
    await world.add('a')
    const opening = ReplicatedMap.open(world.groups.a, 'stock')
    await world.run(1_000)
    world.crash('b')
    expect((await world.until(opening, 300)).size).toBe(0)
  })

  test('a cache that is already open does not let a map pass', async () => {
    const world = await stopped(stock)
    world.crash('a')
    await world.add('a')
    await world.until(world.groups.a.replicate('cache', { ...COUNTER, expendable: true }))
    const opening = ReplicatedMap.open(world.groups.a, 'stock')
    expect(await isPending(world, opening)).toBe(true)
    expect((await world.until(opening)).get('pears')).toBe(7)
  })

  test('a running group and its newcomers do not wait', async () => {
    const world = await stopped(async world => Promise.all([await mapAt(world, 'a'), await stock(world)]))
    await world.add('c')
    expect((await world.until(ReplicatedMap.open(world.groups.c, 'stock'), 100)).get('pears')).toBe(7)
  })

  test('a stale process does not continue beside a stopped one that is newer', async () => {
    const maps: Record<string, ReplicatedMap<unknown>> = {}
    const world = await stopped(async world => {
      for (const name of 'ab') maps[name] = await mapAt(world, name)
      await world.until(maps.a.set('pears', 7))
    })
    await world.until(maps.a.set('plums', 1))
    await world.runUntil(() => world.logs.b.includes('excluded'))
    world.pause('a', 8_000)
    await world.add('c')
    const writing = maps.b.set('figs', 2)
    expect(await isPending(world, writing)).toBe(true)
    await world.until(writing)
    expect([...maps.b.keys()]).toEqual(['pears', 'plums', 'figs'])
  })

  test('a re-formed group does not wait for the stopped processes that it has given up', async () => {
    const world = defaults()
    for (const name of 'bc') world.shareAddress(name, 'a')
    for (const name of 'abc') await world.add(name)
    const map = await mapAt(world, 'a')
    await world.until(map.set('pears', 7))
    for (const name of 'bc') world.pause(name, 15_000)
    await world.run(3_000)
    world.groups.a.reform()
    expect(await isPending(world, map.set('plums', 1))).toBe(false)
  })

  test('groups with different secrets do not wait for each other', async () => {
    allowWarnings('TUTTI_SECRET_MISMATCH')
    const world = await hosts('a', { secret: '5f0c8a1be4d7936250aa17c3e98b4d6f', interface: 'lo' })
    await mapAt(world, 'a')
    world.pause('a', 9_000)
    world.shareAddress('b', 'a')
    await world.add('b', { secret: '6a0c8a1be4d7936250aa17c3e98b4d6f', interface: 'lo' })
    expect(await isPending(world, ReplicatedMap.open(world.groups.b, 'stock'))).toBe(false)
  })

  describe('with the option `state`', () => {
    const restored: unknown[] = []
    const stateOf = (text: string): JoinOptions => ({
      state: { snapshot: () => JSON.stringify(text), restore: async chunks => void restored.push(await json(chunks)) },
    })
    const order = (world: World) => world.until(world.groups.b.send('order', SAFE))

    test('`join` waits for a stopped process, and even two newcomers take its state', async () => {
      const world = await stopped(order, () => stateOf('old'))
      world.crash('a')
      const joining = Promise.all([...'ac'].map(name => world.spawn(name, stateOf('empty'))))
      expect(await isPending(world, joining)).toBe(true)
      expect(world.waits.a).toMatchObject(NAMES_B)
      await world.until(joining)
      await world.untilOne(...'abc')
      expect(restored.slice(-2)).toEqual(['old', 'old'])
    })

    test('a newcomer to a running group does not wait', async () => {
      const world = await stopped(order, () => stateOf('old'))
      expect(await isPending(world, world.spawn('c', stateOf('empty')))).toBe(false)
    })
  })

  test('an empty log begins no second history beside a stopped process', async () => {
    const world = await hosts('a', { log: { dir: 'log' } })
    await world.until(world.groups.a.send('order', { durable: true }))
    world.pause('a', 8_000)
    world.shareAddress('b', 'a')
    const joining = world.spawn('b', { log: { dir: 'log' } })
    expect(await isPending(world, joining)).toBe(true)
    await world.until(joining)
    await world.run(100)
    expect(world.logs.b).toEqual(['a: order'])
  })
})
