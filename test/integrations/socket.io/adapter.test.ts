import type { Server } from 'socket.io'
import type { Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { client, closeAll, serve, settled, until } from './world.js'

let sim: Simulation
let groups: Group[]
let servers: Server[]
let ports: number[]
let clients: ReturnType<typeof client>[]

beforeAll(async () => {
  sim = newWorld()
  groups = await membersOf(sim, ['a', 'b', 'c'])
  const opened = await Promise.all(groups.map(group => serve(group, { cleanupEmptyChildNamespaces: true })))
  servers = opened.map(({ io }) => io)
  ports = opened.map(({ port }) => port)
  clients = ports.map(port => client(port))
  await until(sim, () => clients.every(({ connected }) => connected))
})
afterAll(closeAll)

/** The clients that receive an event that this server sends. */
async function receiversOf(server: Server, send: () => void): Promise<number[]> {
  for (const { log } of clients) log.length = 0
  send()
  server.emit('x', 'end')
  await until(sim, () => clients.every(({ log }) => log.includes('end')))
  return clients.flatMap(({ log }, i) => (log.length > 1 ? i : []))
}

test('rooms contain sockets of all servers', async () => {
  const [a, b, c] = servers
  const [, second, third] = clients
  a.in([second.id!, third.id!]).socketsJoin(['red', 'blue'])
  // Commands of one server keep their order.
  expect(await receiversOf(a, () => a.to('red').emit('x', 1))).toEqual([1, 2])
  expect(await receiversOf(b, () => b.to('red').emit('x', 1))).toEqual([1, 2])
  expect(await receiversOf(c, () => c.except('red').emit('x', 1))).toEqual([0])
  a.in(third.id!).socketsLeave('red')
  expect(await receiversOf(a, () => a.to('red').emit('x', 1))).toEqual([1])
  expect(await receiversOf(a, () => a.local.emit('x', 1))).toEqual([0])
  const [found] = await settled(sim, a.in('red').fetchSockets())
  expect([found.id, [...found.rooms].toSorted()]).toEqual([second.id, [second.id, 'blue', 'red'].toSorted()])
})

test('every client receives the same values, whichever server it uses', async () => {
  const value = {
    bytes: Buffer.from([1, 2]),
    date: new Date(0),
    text: { toJSON: () => 'as JSON' },
    call: () => {},
    list: [undefined, 1],
  }
  await receiversOf(servers[1], () => servers[1].emit('x', value))
  const received = { bytes: Buffer.from([1, 2]), date: '1970-01-01T00:00:00.000Z', text: 'as JSON', list: [null, 1] }
  for (const { log } of clients) expect(log[0]).toEqual(received)
  expect(() => servers[1].emit('x', 1n)).toThrow()
})

test('events arrive on both sides of the sizes at which the header of a WebSocket frame grows', {
  tags: 'slow',
}, async () => {
  const overhead = Buffer.byteLength('42["x","🎻"]')
  const texts = [125, 126, 65_535, 65_536].map(size => `🎻${'x'.repeat(size - overhead)}`)
  await receiversOf(servers[0], () => {
    for (const text of texts) servers[0].emit('x', text)
  })
  for (const { log } of clients) expect(log).toEqual([...texts, 'end'])
})

test('a burst reaches a client in a few writes', async () => {
  const stream = servers[0].sockets.sockets.get(clients[0].id!)!.request.socket
  const writes = vi.spyOn(stream as Required<typeof stream>, '_writev')
  const numbers = Array.from({ length: 50 }, (_, i) => i)
  await receiversOf(servers[0], () => {
    for (const number of numbers) servers[0].local.emit('x', number)
  })
  expect(clients[0].log).toEqual([...numbers, 'end'])
  expect(Math.max(...writes.mock.calls.map(([chunks]) => chunks.length))).toBeGreaterThanOrEqual(49)
})

test('a burst arrives although the connection is closed right after it', async () => {
  servers[0].once('connection', socket => {
    for (let i = 0; i < 50; i++) socket.emit('x', i)
    socket.disconnect(true)
  })
  const kicked = client(ports[0])
  await settled(sim, new Promise(resolve => kicked.on('disconnect', resolve)))
  expect(kicked.log).toHaveLength(50)
})

test('all clients acknowledge a broadcast, and all other servers an event', async () => {
  for (const [i, socket] of clients.entries()) socket.on('ask', answer => answer(i))
  for (const [i, server] of servers.entries()) server.on('ask', answer => answer(i))
  const responses = await settled(sim, servers[0].timeout(5_000).emitWithAck('ask'))
  expect(responses.toSorted()).toEqual([0, 1, 2])
  expect((await settled(sim, servers[0].serverSideEmitWithAck('ask'))).toSorted()).toEqual([1, 2])
})

test('a namespace can exist at some of the servers', { tags: 'slow' }, async () => {
  for (const server of servers) server.of(/^\/room-/)
  const first = client(ports[0], '/room-1')
  const second = client(ports[1], '/room-1')
  await until(sim, () => first.connected && second.connected)
  const namespace = servers[0].of('/room-1')
  namespace.emit('x', 'hello')
  await until(sim, () => first.log.length === 1 && second.log.length === 1)
  expect(await settled(sim, namespace.fetchSockets())).toHaveLength(2)
  second.close()
  await until(sim, () => !servers[1]._nsps.has('/room-1'))
  expect(await settled(sim, namespace.fetchSockets())).toHaveLength(1)
  const again = client(ports[1], '/room-1')
  await until(sim, () => again.connected)
  namespace.emit('x', 'again')
  await until(sim, () => again.log.length === 1)
})

test('a server that closes or crashes is not awaited', { tags: 'slow' }, async () => {
  const [a, b, c] = servers
  const countOf = () => settled(sim, a.of('/').adapter.serverCount())
  b.removeAllListeners('ask')
  b.on('ask', () => void b.close())
  expect(await settled(sim, a.serverSideEmitWithAck('ask'))).toEqual([2])
  expect(await countOf()).toBe(2)
  c.removeAllListeners('ask')
  c.on('ask', () => sim.crash('c'))
  expect(await settled(sim, a.serverSideEmitWithAck('ask'))).toEqual([])
  expect(await countOf()).toBe(1)
  expect(await settled(sim, a.timeout(5_000).emitWithAck('ask'))).toEqual([0])
})
