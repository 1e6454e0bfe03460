// What the differential test cannot see: calls that race, faults, and data that cannot travel.
import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { Server } from 'socket.io'
import type { JoinOptions } from 'tutti'
import { Simulation } from 'tutti/sim'
import { type AdapterOptions, createAdapter } from 'tutti/socket.io'
import { afterEach, expect, test, vi } from 'vitest'
import { membersOf } from '../../setup/world.js'
import { SOAK } from '../../tier.js'
import { MemoryClient } from './memory-client.js'
import { settle, settled, until } from './world.js'

afterEach(() => void vi.restoreAllMocks())

const nested = (depth: number): unknown => JSON.parse(`${'['.repeat(depth)}${']'.repeat(depth)}`)
const eventsOf = ({ log }: MemoryClient) => log.filter(Array.isArray).map(([name]) => name)

/** Three servers with one client each, which can recover. */
async function open({
  seed = 1,
  partition,
  quorumMin,
  bytesPerSecondMax,
  ...options
}: AdapterOptions & Pick<JoinOptions, 'partition' | 'quorumMin' | 'bytesPerSecondMax'> & { seed?: number } = {}) {
  const sim = new Simulation({ seed })
  const groups = await membersOf(sim, ['a', 'b', 'c'], {
    partition,
    quorumMin,
    bytesPerSecondMax,
    waiting() {},
    limits: { waitingSendsMax: 1_500 },
  })
  const errors: string[] = []
  for (const group of groups) group.on('error', ({ message }) => errors.push(message))
  const servers = groups.map(
    group => new Server({ adapter: createAdapter(group, options), connectionStateRecovery: {} }),
  )
  const clients = servers.map((server, i) => new MemoryClient(`client ${i}`).connect(server))
  await settle(sim)
  servers[0].emit('first')
  await settle(sim)
  for (const { log } of clients) log.length = 0
  return { sim, groups, servers, clients, errors }
}

test.for(Array.from({ length: 10 }, (_, i) => i + 1))(
  'clients that move, or whose server closes, receive concurrent broadcasts in one order: seed %i',
  { tags: 'slow' },
  async seed => {
    const { sim, servers, clients } = await open({ seed })
    let sent = 0
    for (let step = 0; step < 120; step++) {
      for (const server of servers) server.emit(`event ${sent++}`)
      if (step === 5) void servers.pop()!.close()
      if (step % 30 === seed) clients[0].loseConnection()
      await sim.run(0.1)
      if (clients[0].server === undefined) clients[0].connect(servers[1])
    }
    await settle(sim)
    expect(eventsOf(clients[2])).toContain('event 17')
    clients[2].connect(servers[0])
    await settle(sim)
    expect(new Set(eventsOf(clients[1])).size).toBe(sent)
    for (const client of clients) expect(eventsOf(client)).toEqual(eventsOf(clients[1]))
  },
)

test('a client that reaches a closing server keeps its session', { tags: 'slow' }, async () => {
  const { sim, servers, clients } = await open()
  void servers[0].close()
  servers[1].emit('missed')
  await settle(sim)
  for (const server of servers.slice(0, 2)) {
    clients[0].connect(server)
    await settle(sim)
  }
  expect(clients[0].log).toEqual(['closed', ['missed'], 'recovered'])
})

test('a server that is cut off holds a bounded number of bytes, and says so', { tags: 'slow' }, async () => {
  const { sim, servers, clients, errors } = await open()
  sim.partition(['a', 'b'], ['c'])
  servers[2].emit('held')
  const data = Buffer.alloc(15 * 1_048_576)
  for (let i = 0; i < 17; i++) servers[2].to('nobody').emit('large', data)
  expect([clients[2].log, errors]).toEqual([[], []])
  for (let i = 0; i < 4; i++) servers[2].to('nobody').emit('large', data)
  expect(clients[2].log).toEqual([['held']])
  expect(errors).toEqual([expect.stringContaining('waiting for their order'), expect.stringContaining('a backlog')])
})

test('a server closes only when its backlog has arrived, however slowly', { tags: 'slow' }, async () => {
  const { sim, servers, clients } = await open({ bytesPerSecondMax: 100_000 })
  for (let i = 0; i < 300; i++) servers[2].emit('x', 'x'.repeat(1_000))
  let arrived: number | undefined
  void servers[2].close().then(() => {
    arrived = clients[0].log.length
  })
  // The limit of `close` is in real time, so the simulation must not be faster.
  while (arrived === undefined) await Promise.all([sim.run(100), setTimeout(100)])
  expect(arrived).toBe(300)
})

test('a client recovers after ten quiet minutes', { tags: 'slow' }, async () => {
  const { sim, servers, clients } = await open()
  const now = performance.now.bind(performance)
  clients[0].socket!.emit('direct')
  servers[0].local.emit('local', 'no offset')
  for (const minutes of [0, 5, 10]) {
    vi.spyOn(performance, 'now').mockImplementation(() => now() + minutes * 60_000)
    servers[1].to('others').emit('noise')
    await settle(sim)
  }
  clients[0].loseConnection()
  servers[1].emit('missed')
  await settle(sim)
  clients[0].connect(servers[2])
  await settle(sim)
  expect(clients[0].log).toEqual([['direct'], ['local', 'no offset'], 'closed', ['missed'], 'recovered'])
})

test.for([false, true])(
  'a burst beyond the limits of the group arrives in order; excluded: %s',
  { tags: 'slow' },
  async isExcluded => {
    const { sim, servers, clients, errors } = await open()
    const names = Array.from({ length: 3_000 }, (_, i) => `event ${i}`)
    if (isExcluded) sim.partition(['a', 'b'], ['c'])
    servers[2].to('nobody').volatile.emit('not repeated')
    for (const [i, name] of names.entries()) {
      servers[2].emit(name)
      if (isExcluded && i === 10) await sim.run(4_000)
    }
    sim.heal()
    await sim.run(4_000)
    for (const client of clients) expect(eventsOf(client)).toEqual(names)
    expect(errors).toEqual([])
  },
)

test("whenBlocked: 'local' releases the events that were on their way, once", { tags: 'slow' }, async () => {
  const { sim, servers, clients } = await open({ whenBlocked: 'local' })
  sim.partition(['a', 'b'], ['c'])
  servers[2].emit('on its way')
  await sim.run(4_000)
  expect(eventsOf(clients[2])).toEqual(['on its way'])
  sim.heal()
  await sim.run(4_000)
  for (const client of clients) expect(eventsOf(client)).toEqual(['on its way'])
})

test("whenBlocked: 'local' does not take the wait for the first lease for an outage", { tags: 'slow' }, async () => {
  const { sim, groups, servers, clients } = await open({ whenBlocked: 'local', quorumMin: 2 })
  servers[0].emit('early')
  await sim.run(100)
  expect([groups[0].hasQuorum, ...clients.map(eventsOf)]).toEqual([false, ['early'], ['early'], ['early']])
})

test('data that cannot travel is reported, and harms nothing else', { tags: 'slow' }, async () => {
  const { sim, servers, clients, errors } = await open()
  const socket = clients[0].socket!
  const data = { name: 'ann', tree: nested(200), odd: JSON.parse('{"__proto__":1}') }
  socket.data = { ...data, count: 1n, socket, deep: nested(50_000) }
  socket.handshake.auth = { deep: nested(50_000) }
  socket.join(['room', nested(50_000) as string])
  servers[0].emit('relayed', nested(50_000))
  const [found] = await settled(sim, servers[1].in('room').fetchSockets())
  expect([found.data, found.handshake.auth]).toEqual([data, {}])
  for (const text of ['socket.data', 'socket.handshake', 'levels']) expect(errors.join()).toContain(text)

  clients[0].loseConnection()
  await settle(sim)
  const late = new Server({
    adapter: createAdapter(await sim.join('orders', { name: 'd', packetBytes: 512 })),
    connectionStateRecovery: {},
  })
  clients[0].connect(late)
  await until(sim, () => clients[0].log.length === 2)
  expect(clients[0].log).toEqual(['closed', 'recovered'])
  expect(clients[0].socket!.data).toEqual(data)
})

test('around the limit of depth, an event reaches all clients or is reported', { tags: 'slow' }, async () => {
  const { sim, servers, clients, errors } = await open()
  for (let depth = 995; depth <= 1_001; depth++)
    servers[1].emit(String(depth), JSON.parse(`${'['.repeat(depth)}1${']'.repeat(depth)}`))
  await settle(sim)
  for (const client of clients) expect(eventsOf(client)).toEqual(['995', '996', '997'])
  expect(errors).toEqual([expect.stringContaining('levels')])
  for (const server of servers) expect(server.of('/').adapter).toHaveProperty('malformed', 0)
})

test('a local broadcast needs only the acknowledgements of local clients', async () => {
  const { sim, servers } = await open()
  expect(await settled(sim, servers[1].local.timeout(5_000).emitWithAck('poll'))).toEqual(['client 1'])
})

test('a server that has closed does not wait for answers', { tags: 'slow' }, async () => {
  const { sim, servers } = await open()
  await settled(sim, servers[0].close())
  expect(await servers[0].fetchSockets()).toEqual([])
})

test.for(Array.from({ length: SOAK ? 60 : 26 }, (_, i) => i + 1))(
  'through repeated partitions, each client receives each broadcast once: seed %i',
  { tags: 'slow' },
  async seed => {
    const { sim, servers, clients } = await open({ seed, partition: seed % 2 === 0 ? 'continue' : 'majority' })
    const splits = [
      [['a'], ['b', 'c']],
      [['b'], ['a', 'c']],
      [['c'], ['a', 'b']],
      [['a'], ['b'], ['c']],
    ]
    const sent: string[] = []
    for (const draw of createHash('sha1').update(String(seed)).digest().subarray(0, 10)) {
      sim.heal()
      if (draw % 7 < splits.length) sim.partition(...splits[draw % 7])
      for (const server of servers) {
        sent.push(`event ${sent.length}`)
        server.to('nobody').volatile.emit('not repeated')
        server.emit(sent.at(-1)!)
        await sim.run(8 * draw)
      }
    }
    sim.heal()
    await sim.run(40_000)
    for (const client of clients) expect(eventsOf(client).sort()).toEqual(sent.sort())
  },
)
