// @module-tag slow

import { expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const SERVER = { servers: 3, log: { dir: 'log' } }
const CLIENT = { voter: false }

/** A group that multicasts, so that nothing is relayed. */
async function worldWith(server: object, members: Record<string, object>): Promise<World> {
  const world = new World({ seed: 1 })
  for (const name of 'abc') await world.add(name, server)
  for (const [name, options] of Object.entries(members)) await world.add(name, options)
  return world
}

function separate(world: World, one: string, ...others: string[]): () => void {
  const ends = others.flatMap(other => [world.cut(one, other), world.cut(other, one)])
  return () => ends.forEach(end => void end())
}

const beyondServers = (world: World) => world.groups.a.view.members.slice(3).map(({ name }) => name)

test.each([
  ['clients', SERVER, CLIENT],
  ['voters without seats', {}, {}],
])('two %s with a broken link take turns, ever more slowly', async (_, server, options) => {
  const world = await worldWith(server, { dashboard: options })
  separate(world, 'dashboard', 'producer')
  await world.add('producer', options)
  const seen: string[] = []
  for (let second = 0; second < 300; second++) {
    await world.run(1_000)
    seen.push(beyondServers(world).join())
  }
  expect([seen[20], seen[45], seen[85], seen[150]]).toEqual(['dashboard', 'producer', 'dashboard', 'producer'])
  expect(seen.filter(names => names.includes(',')).length).toBeLessThan(20)
  expect(world.check()).toEqual([])
})

test('a member that reaches neither of two newcomers makes way for good', async () => {
  const world = await worldWith(SERVER, { dashboard: CLIENT })
  separate(world, 'dashboard', 'p', 'q')
  await world.add('p', CLIENT)
  await world.add('q', CLIENT)
  await world.run(50_000)
  const { id } = world.groups.a.view
  await world.run(200_000)
  expect([beyondServers(world).toSorted(), world.groups.a.view.id]).toEqual([['p', 'q'], id])
})

test('a client never displaces a server', async () => {
  const world = await worldWith({ servers: 3 }, {})
  separate(world, 'c', 'p')
  await world.add('p', CLIENT)
  await world.run(100_000)
  expect([world.logs.c, world.waits.p.members]).toEqual([[], ['c']])
})

test('a server that is cut off from everybody for long displaces nobody when it returns', async () => {
  const world = await worldWith({}, { d: {}, e: {} })
  const heal = separate(world, 'd', 'e')
  await world.run(5_000)
  const connect = world.partition(['e'])
  await world.run(60_000)
  heal()
  connect()
  await world.untilOne(...'abcde')
  expect(world.logs.d).toEqual([])
})

test('a new server ranks before the clients, and so stays if it does not reach one of them', async () => {
  const world = await worldWith({ ...SERVER, votersMax: 3 }, { dashboard: CLIENT })
  separate(world, 'dashboard', 'd')
  await world.add('d', SERVER)
  await world.run(10_000)
  expect([beyondServers(world), world.logs.d]).toEqual([['d'], []])
})

test.each([
  ['with `peers` by a group that multicasts', {}, { peers: ['10.0.0.1'] }, /the group uses multicast/],
  ['without `peers` by a group that has them', { peers: ['10.0.0.1'] }, {}, /have the option `peers`/],
])('a client is refused at once %s', async (_, server, client, reason) => {
  const world = await worldWith(server, {})
  const fromMs = world.nowMs
  const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringMatching(reason) }
  await expect(world.member('p', { ...CLIENT, ...client })).rejects.toMatchObject(refusal)
  expect(world.nowMs - fromMs).toBeLessThan(100)
})
