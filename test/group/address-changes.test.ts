import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { fromHex } from '../../src/wire/bytes.js'
import { hash32 } from '../../src/wire/checksum.js'
import { encodeControl } from '../../src/wire/control-codec.js'
import { Simulation } from '../setup/any-hosts.js'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

async function started(names: string, options = {}) {
  const world = new World({ seed: 1 }, options)
  for (const name of names) await world.add(name)
  await world.untilOne(...names)
  return world
}

const untilViewsHaveEndpoints = (world: World) =>
  world.runUntil(
    () =>
      Object.values(world.groups).every(({ view }) =>
        view.members.every(({ name, endpoint }) => endpoint.port === world.groups[name].self.endpoint.port),
      ),
    1_000,
  )

describe.each([
  ['without logs', { servers: 3 }],
  ['with logs', { log: { dir: 'log' }, servers: 3, confirm: 'majority', secret: 'a secret of enough bytes' }],
])('%s', { tags: 'slow' }, (_, options) => {
  test.each(['a', 'bc', 'abc'])(
    'the members %s keep their places, state and streams at new addresses',
    async moving => {
      const world = await started('abc', options)
      const { a, c } = world.groups
      const maps = await world.until(Promise.all([a, c].map(group => ReplicatedMap.open(group, 'stock'))))
      await world.until(Promise.all([maps[0].set('before', 1), a.tell('c', 'before')]))
      for (const name of moving) world.move(name)
      const during = Promise.all([maps[1].set('during', 2), a.tell('c', 'during'), c.tell('a', 'during')])
      await untilViewsHaveEndpoints(world)
      await world.until(during)
      await world.run(1_000)
      expect(maps.map(({ size }) => size)).toEqual([2, 2])
      expect(world.logs).toEqual({ a: ['c to me: during'], b: [], c: ['a to me: before', 'a to me: during'] })
      expect([world.warnings, world.check()]).toEqual([[], []])
    },
  )

  test('a member that was excluded before it moved learns that, and rejoins', async () => {
    const world = await started('abc', options)
    const heal = world.partition(['c'])
    await world.run(3_000)
    world.move('c')
    heal()
    await world.runUntil(() => world.logs.c.includes('excluded'), 500)
    await world.untilOne(...'abc')
    expect(world.check()).toEqual([])
  })
})

test('members that moved while they were apart continue when they meet', { tags: 'slow' }, async () => {
  const world = await started('abc')
  const heal = world.partition(['a'], ['b'], ['c'])
  for (const name of 'abc') world.move(name)
  await world.run(5_000)
  heal()
  await untilViewsHaveEndpoints(world)
  expect([world.logs, world.check()]).toEqual([{ a: [], b: [], c: [] }, []])
})

test('followers move too', { tags: 'slow' }, async () => {
  const world = await started('abc', { votersMax: 3 })
  for (const name of 'de') await world.add(name)
  for (const name of 'abcde') world.move(name)
  await untilViewsHaveEndpoints(world)
  expect([world.groups.a.view.members.length, Object.values(world.logs).flat()]).toEqual([5, []])
})

test('a member that is alone admits others at its new address', async () => {
  const world = await started('a')
  world.move('a')
  await untilViewsHaveEndpoints(world)
  await world.add('b')
  await world.untilOne('a', 'b')
  expect(world.logs.a).toEqual([])
})

test('an outsider cannot divert a member that answers at its endpoint', async () => {
  const world = await started('abc')
  const { agreed } = world.lastView('a')
  const { dropped } = world.groups.a.stats()
  const frame = { groupTag: hash32(Buffer.from('orders')), viewTag: agreed.tag, rank: 2, packetBytes: 1_400 }
  const { network } = await world.start('orders', { name: 'outsider' }, async (_group, _options, ports) => ports)
  const [forged] = encodeControl(
    { moved: { incarnation: fromHex(agreed.members[2].incarnation), port: network.endpoint.port } },
    frame,
  )
  for (let i = 0; i < 50; i++) {
    network.multicast(forged, 0, forged.length)
    await world.run(37)
  }
  expect(world.lastView('a').agreed).toBe(agreed)
  expect(world.groups.a.stats().dropped).toEqual(dropped)
})

test('with peers, a member that has moved learns of its exclusion without reaching the coordinator', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const sim = new Simulation({ seed: 1, multicast: false })
  const groups = []
  for (const name of 'abc') groups.push(await sim.join('moves', { name, peers: '10.0.0.1' }))
  await sim.run(2_000)
  const mend = sim.partition(['c'])
  await sim.runUntil(() => groups[0].view.members.length === 2)
  await sim.run(1_000)
  sim.cut('c', 'a')
  sim.cut('a', 'c')
  sim.move('c')
  mend()
  await sim.run(1_000)
  expect(groups[2].stats().exclusions).toBe(1)
})

test('an outsider that repeats the announcement of a move does not take the place of the member', {
  tags: 'slow',
}, async () => {
  const world = await started('abc', { failureTimeoutMs: 3_000 })
  const { tag, members } = world.lastView('a').agreed
  const { network } = await world.start('orders', { name: 'outsider' }, async (_group, _options, ports) => ports)
  const frame = { groupTag: hash32(Buffer.from('orders')), viewTag: tag, rank: 2, packetBytes: 1_400 }
  const [replay] = encodeControl({ moved: { incarnation: fromHex(members[2].incarnation), port: 7 } }, frame)
  world.move('c')
  world.pause('c', 450)
  for (let i = 0; i < 500; i++) {
    network.multicast(replay, 0, replay.length)
    await world.run(1)
  }
  expect(world.groups.a.stats().droppedFrom[`${network.endpoint.address} ${network.endpoint.port}`]).toBe(500)
  await untilViewsHaveEndpoints(world)
})

test.each([
  ['to an address that it lists', true],
  ['to an address that its `peers` lack', false],
])(
  'a member that was excluded for a broken link returns after the other end has moved %s',
  { tags: 'slow' },
  async (_, isListed) => {
    const world = await started('abcd')
    world.impair({ loss: 1 }, { from: 'b', to: 'd' })
    world.impair({ loss: 1 }, { from: 'd', to: 'b' })
    await world.runUntil(() => world.groups.a.view.members.length === 3)
    world.move('b')
    await world.run(2_000)
    world.heal()
    if (!isListed) world.cut('d', 'b', { multicastOnly: true })
    await world.runUntil(() => world.groups.a.view.members.length === 4, 2_000)
    world.heal()
    await world.untilOne(...'abcd')
    expect(world.groups.d.stats().exclusions).toBe(1)
  },
)
