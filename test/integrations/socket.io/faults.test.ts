import { encode } from '@msgpack/msgpack'
import type { Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { warningsOf } from '../../warnings/warnings.js'
import { balance, client, closeAll, serve, settled, until } from './world.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})
afterEach(async () => {
  vi.restoreAllMocks()
  await closeAll()
})

type World = Awaited<ReturnType<typeof open>>

/** Three servers with one client each. */
async function open(options: Parameters<typeof serve>[1] = {}, groups?: Group[]) {
  const members = groups ?? (await membersOf(sim, ['a', 'b', 'c']))
  const servers = await Promise.all(members.map(group => serve(group, options)))
  const clients = servers.map(({ port }) => client(port))
  await until(sim, () => clients.every(({ connected }) => connected))
  return { groups: members, servers, clients, logs: clients.map(({ log }) => log) }
}

/** All clients have received so many events, in one order. */
async function expectEqual({ logs }: World, length: number): Promise<void> {
  await until(sim, () => logs.every(log => log.length >= length))
  for (const log of logs) expect(log).toEqual(logs[0])
  expect(logs[0]).toHaveLength(length)
}

describe('a server that was separated from the others', { tags: 'slow' }, () => {
  test('gives its clients everything that they have missed, and sends its own broadcasts again', async () => {
    const world = await open()
    const { servers, clients, groups } = world
    const { id } = clients[2]
    const heal = sim.partition(['a', 'b'], ['c'])
    servers[2].io.emit('x', 'behind the cut')
    servers[0].io.emit('x', 'before it')
    servers[0].io.socketsJoin('room')
    await until(sim, () => clients[1].log.length === 1 && groups[0].view.members.length === 2)
    heal()
    await expectEqual(world, 2)
    servers[0].io.to('room').emit('x', 'to the room')
    await expectEqual(world, 3)
    expect(clients[2].id).toBe(id)
    expect(await settled(sim, servers[0].io.fetchSockets())).toHaveLength(3)
  })

  test('sends again what only its own clients have received', async () => {
    const world = await open()
    const { servers, clients, groups } = world
    // The senior member gives messages their order, and so delivers its own ones at once.
    const heal = sim.cut('a', 'b')
    const healOther = sim.cut('a', 'c')
    servers[0].io.emit('x', 'seen by one client')
    await until(sim, () => clients[0].log.length === 1)
    await until(sim, () => groups[1].view.members.length === 2)
    servers[1].io.emit('x', 'seen by the others')
    await until(sim, () => clients[1].log.length === 1)
    heal()
    healOther()
    await until(sim, () => clients.every(({ log }) => log.length === 2))
    for (const { log } of clients) expect(log.toSorted()).toEqual(['seen by one client', 'seen by the others'])
  })

  test('closes the connections of its clients if the others no longer have what they have missed', async () => {
    const { servers, clients, groups } = await open()
    const now = performance.now.bind(performance)
    servers[0].io.emit('x', 'early')
    await until(sim, () => clients[2].log.length === 1)
    const { id } = clients[2]
    const heal = sim.partition(['a', 'b'], ['c'])
    await until(sim, () => groups[0].view.members.length === 2)
    for (const minute of [1, 2]) {
      vi.spyOn(performance, 'now').mockImplementation(() => now() + minute * 60_000)
      servers[0].io.emit('x', 'missed')
      await until(sim, () => clients[1].log.length === minute + 1)
    }
    vi.spyOn(performance, 'now').mockImplementation(() => now() + 180_000)
    servers[0].io.emit('x', 'late')
    await until(sim, () => clients[1].log.length === 4)
    heal()
    await until(sim, () => clients[2].connected && clients[2].id !== id)
    expect(clients[2].log).toEqual(['early'])
  })
})

test('two groups that were founded apart merge, and all clients have the events of both', {
  tags: 'slow',
}, async () => {
  const heal = sim.partition(['a', 'b'], ['c'])
  const groups: Group[] = []
  for (const name of ['a', 'b', 'c']) groups.push(await sim.join('orders', { name, packetBytes: 512 }))
  const { servers, clients } = await open({}, groups)
  servers[0].io.emit('x', 'left')
  servers[2].io.emit('x', 'right')
  await until(sim, () => clients.every(({ log }) => log.length === 1))
  heal()
  await until(sim, () => clients.every(({ log }) => log.length === 2))
  for (const { log } of clients) expect(log.toSorted()).toEqual(['left', 'right'])
  expect(await settled(sim, servers[2].io.fetchSockets())).toHaveLength(3)
})

test("with partition: 'continue', both sides of a cut go on, and all clients have everything afterwards", {
  tags: 'slow',
}, async () => {
  const groups = await membersOf(sim, ['a', 'b'], { partition: 'continue' })
  const { servers, clients } = await open({ connectionStateRecovery: {} }, groups)
  const ids = clients.map(({ id }) => id)
  const heal = sim.partition(['a'], ['b'])
  await until(sim, () => groups.every(({ view }) => view.members.length === 1))
  for (const [i, { io }] of servers.entries()) io.emit('x', i)
  await until(sim, () => clients.every(({ log }) => log.length === 1))
  heal()
  await until(sim, () => clients.every(({ log }) => log.length === 2))
  expect(clients.map(({ log }) => log)).toEqual([
    [0, 1],
    [1, 0],
  ])
  expect(clients.map(({ id }) => id)).toEqual(ids)
})

describe('without a majority', { tags: 'slow' }, () => {
  test('broadcasts wait', async () => {
    const world = await open()
    const { servers, clients, groups } = world
    const heal = sim.partition(['a'], ['b'], ['c'])
    await until(sim, () => !groups[0].hasQuorum)
    servers[0].io.emit('x', 'waits')
    await sim.run(1_000)
    expect(clients[0].log).toEqual([])
    heal()
    await expectEqual(world, 1)
  })

  test("with whenBlocked: 'local', the clients of a server receive its broadcasts", async () => {
    const { servers, clients, groups } = await open({ whenBlocked: 'local' })
    sim.partition(['a'], ['b'], ['c'])
    await until(sim, () => !groups[0].hasQuorum)
    servers[0].io.emit('x', 'here')
    expect(await servers[0].io.fetchSockets()).toHaveLength(1)
    await until(sim, () => clients[0].log.length === 1)
    const late = client(servers[0].port)
    await until(sim, () => late.connected)
    expect(clients[1].log).toEqual([])
  })
})

describe('a client that returns', { tags: 'slow' }, () => {
  const recovery = { connectionStateRecovery: { maxDisconnectionDuration: 60_000 } }

  /** A client behind a load balancer, in a room of the first server, that has received one event. */
  async function openRecoverable() {
    const world = await open(recovery)
    const [first] = world.servers
    const balancer = await balance(first.port)
    first.io.on('connection', socket => {
      socket.join('room')
      socket.data.name = 'ann'
    })
    const moving = client(balancer.port)
    await until(sim, () => moving.connected)
    first.io.emit('x', 'first')
    await until(sim, () => moving.log.length === 1)
    return { ...world, balancer, moving, id: moving.id }
  }

  test('to another server gets the missed events, also if the first server has crashed', async () => {
    const { servers, balancer, moving, id } = await openRecoverable()
    sim.crash('a')
    servers[1].io.emit('x', 'to all')
    servers[1].io.to('room').emit('x', 'to the room')
    servers[1].io.to('other').emit('x', 'to another room')
    servers[1].io.except('room').emit('x', 'to all but the room')
    balancer.move(servers[2].port)
    await until(sim, () => moving.connected && moving.log.length >= 3)
    servers[1].io.to('room').emit('x', 'last')
    await until(sim, () => moving.log.length >= 4)
    expect(moving.log).toEqual(['first', 'to all', 'to the room', 'last'])
    expect([moving.recovered, moving.id]).toEqual([true, id])
    expect(servers[2].io.sockets.sockets.get(id!)?.data).toEqual({ name: 'ann' })
  })

  test('to a server that has started meanwhile gets them too', async () => {
    const { servers, balancer, moving } = await openRecoverable()
    balancer.move(0)
    servers[1].io.emit('x', 'missed')
    const late = await serve(sim.join('orders', { name: 'd', packetBytes: 512 }), recovery)
    balancer.move(late.port)
    await until(sim, () => moving.connected && moving.log.length >= 2)
    expect(moving.recovered).toBe(true)
    expect(moving.log).toEqual(['first', 'missed'])
  })

  test('begins a new session if it had left', async () => {
    const { moving, id } = await openRecoverable()
    moving.disconnect()
    await sim.run(50)
    moving.connect()
    await until(sim, () => moving.connected)
    expect([moving.recovered, moving.id === id]).toEqual([false, false])
  })
})

test('malformed messages are dropped and counted', { tags: 'slow' }, async () => {
  const world = await open()
  const { groups, servers } = world
  const intruder = await sim.join('orders', { name: 'd', packetBytes: 512 })
  const replica = await sim.until(
    intruder.replicate<null, unknown>('socket.io main', {
      initial: () => null,
      apply: () => null,
      restore: () => null,
    }),
  )
  const command = { type: 'broadcast', nsp: '/', to: { rooms: 5, except: [], flags: {} }, data: ['x'] }
  const malformed = [
    'text',
    null,
    [null, false, new Uint8Array([0xc1])],
    [null, false, encode(command)],
    [5, false, encode({})],
  ]
  for (const change of malformed) await settled(sim, replica.send(change))
  await settled(sim, intruder.channel('socket.io main').tell(groups[0].self, 'text'))
  servers[0].io.emit('x', 'fine')
  await expectEqual(world, 1)
  const counts = servers.map(({ io }) => io.of('/').adapter).map(adapter => Reflect.get(adapter, 'malformed'))
  expect(counts).toEqual([6, 5, 5])
})

test('clients and callers receive the error of a server that cannot join', async () => {
  const { io, port } = await serve(Promise.reject(new Error('no network')))
  const socket = client(port)
  const refused = new Promise<Error>(resolve => socket.on('connect_error', resolve))
  await expect(io.fetchSockets()).rejects.toThrow('no network')
  expect((await refused).message).toBe('no network')
  expect(await warningsOf('ERR_TUTTI_OPTION')).toContain('the Socket.IO adapter: no network')
})
