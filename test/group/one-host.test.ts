import { json } from 'node:stream/consumers'
import type { Group, JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { exportTo } from 'tutti/export'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SimRegister } from '../../src/sim/sim-register.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const SAFE = { order: 'total', safe: true } as const
const COUNTER = { initial: () => 0, apply: (count: number) => count + 1 }
const NO_STATE = { snapshot: () => '', restore() {} }
const REFUSAL = {
  code: 'ERR_TUTTI_OPTION',
  message: expect.stringMatching(/\(a at 10\.0\.0\.1\).*`servers: 3`.*quorumMin: 1/),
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
  transactions: group => transactions(group, 'orders', { prepare() {}, commit() {}, abort() {} }),
  'an export': group => exportTo(group, { name: 'out', last: async () => undefined, append: async () => {} }).ready,
  'a state machine': group => group.replicate('count', COUNTER),
  'a safe message': group => group.send('order', SAFE),
  'a safe offer on a channel': async group => group.channel('orders', { receive: false }).offer('order', SAFE),
}

describe('without `servers`, a process that has met an older voter on another host', () => {
  describe.each(Object.entries(STRICT))('that asks for %s', (_, use) => {
    test('is refused', async () => {
      allowWarnings('TUTTI_EXPORT_FAILED')
      const world = await hosts('ab')
      await expect(world.until(use(world.groups.b))).rejects.toMatchObject(REFUSAL)
    })

    test.each([{ servers: 2 }, { quorumMin: 1 }, { voter: false }])('is not with %j', async remedy => {
      const world = defaults()
      void world.spawn('a', remedy.servers ? remedy : {})
      await world.run(500)
      await world.until(world.spawn('b', remedy))
      await world.until(use(world.groups.b))
      expect(world.warnings).toEqual([])
    })
  })

  test.each<JoinOptions>([{ state: NO_STATE }, { log: { dir: 'log' } }, { safe: true }])(
    'cannot join with %j, and the older one carries on',
    async options => {
      const world = await hosts('a', options)
      await expect(world.until(world.spawn('b', options))).rejects.toMatchObject(REFUSAL)
      await world.until(world.groups.a.send('order', SAFE))
      await world.until(world.spawn('b', { ...options, quorumMin: 1 }))
      expect(world.groups.b.view.members.map(({ name }) => name)).toEqual(['a', 'b'])
    },
  )

  test('is still refused when that host is silent', async () => {
    const world = await hosts('abc')
    world.crash('a', { isSilent: true })
    await world.untilOne('b', 'c')
    await expect(mapAt(world, 'b')).rejects.toMatchObject(REFUSAL)
  })

  test('can use everything that prefers to stay available', async () => {
    const world = await hosts('ab')
    const [a, b] = [world.groups.a, world.groups.b]
    await world.until(b.send('plain', { order: 'total' }))
    await world.until(new TopicBus(b).publish('price', 7, { retain: true }))
    const cache = await world.until(b.replicate('cache', { ...COUNTER, expendable: true }))
    await world.until(cache.send(1))
    const { value } = await world.until(new TopicBus(a).subscribe('price').next())
    expect([world.logs.a, value.data, cache.state]).toEqual([['b: plain'], 7, 1])
  })

  test('is not refused if the group has `servers`, or if an older member has accepted the risk', async () => {
    for (const options of [{ servers: 1 }, { quorumMin: 1 }]) {
      const world = await hosts('a', options)
      await world.add('b')
      expect((await mapAt(world, 'b')).size).toBe(0)
    }
  })

  test('is refused again once the member that accepted the risk has left', async () => {
    const world = await hosts('a')
    await world.add('x', { quorumMin: 1 })
    await world.leave('x')
    await world.add('b')
    await expect(mapAt(world, 'b')).rejects.toMatchObject(REFUSAL)
  })
})

describe('the older process', () => {
  test('runs its daily job, although a stranger has joined before it', async () => {
    const world = await hosts('ab')
    expect(await world.until(runOnce(world.groups.a, 'today'))).toBe(true)
  })

  test('is not refused for a younger stranger in its first view', async () => {
    const world = await hosts('a')
    world.shareAddress('b', 'a')
    void world.spawn('b')
    await world.run(1)
    await world.add('c')
    expect(world.views.b[0].view.members.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
    expect((await mapAt(world, 'b')).size).toBe(0)
  })

  test('carries on even after the stranger has become the older one', async () => {
    const world = await hosts('abc')
    const map = await mapAt(world, 'a')
    world.pause('a', 3_000)
    await world.run(3_000)
    await world.untilOne(...'abc')
    await world.until(map.set('pears', 7))
    expect(await world.until(runOnce(world.groups.a, 'today'))).toBe(true)
  })

  test('has a neighbour on its host that is not refused, even after the address has changed', async () => {
    const world = await hosts('a')
    world.shareAddress('b', 'a')
    await world.add('b')
    for (const name of 'ab') world.move(name)
    await world.run(2_000)
    expect((await mapAt(world, 'b')).size).toBe(0)
  })
})

describe('two hosts that have both committed alone', () => {
  test.each<JoinOptions>([{}, { servers: 2 }])('do not merge, if the older one has %j', async options => {
    allowWarnings('ERR_TUTTI_LINEAGE')
    const world = defaults()
    world.partition(['b'])
    for (const name of options.servers ? 'ax' : 'a') await world.add(name, options)
    await world.add('b')
    const [a, b] = [await mapAt(world, 'a'), await mapAt(world, 'b')]
    await world.until(Promise.all([a.set('pears', 7), b.set('plums', 1)]))
    const failure = new Promise(resolve => world.groups.b.on('error', resolve))
    world.heal()
    expect(await world.until(failure)).toMatchObject({
      code: 'ERR_TUTTI_LINEAGE',
      message: expect.stringMatching(/10\.0\.0\.1.*`servers`.*quorumMin: 1/),
    })
    await world.until(a.set('figs', 2))
    expect([[...a.keys()], [...b.keys()]]).toEqual([['pears', 'figs'], ['plums']])
  })

  test('merge if only one has strict state', async () => {
    const world = await hosts('a')
    world.partition(['b'])
    await world.add('b')
    const map = await mapAt(world, 'b')
    await world.until(map.set('plums', 1))
    world.heal()
    await world.untilOne('a', 'b')
    expect([...map.keys()]).toEqual(['plums'])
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
    const world = await hosts('a', { secret: '5f0c8a1be4d7936250aa17c3e98b4d6f' })
    await mapAt(world, 'a')
    world.pause('a', 9_000)
    world.shareAddress('b', 'a')
    await world.add('b', { secret: '6a0c8a1be4d7936250aa17c3e98b4d6f' })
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
