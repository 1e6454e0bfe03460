import { Server } from 'socket.io'
import type { JoinOptions } from 'tutti'
import { Simulation } from 'tutti/sim'
import { type AdapterOptions, createAdapter } from 'tutti/socket.io'
import { expect, test } from 'vitest'
import { membersOf } from '../../setup/world.js'
import { MemoryClient } from './memory-client.js'
import { settle, settled } from './world.js'

const eventsOf = ({ log }: MemoryClient) => log.filter(Array.isArray).map(([name]) => name)
const numbered = (length: number) => Array.from({ length }, (_, i) => `event ${i}`)

/** Three servers with one client each. The first one is the sequencer. */
async function open(orders: AdapterOptions['order'][] = ['fifo', 'fifo', 'fifo'], options: JoinOptions = {}) {
  const sim = new Simulation({ seed: 1 })
  const groups = await membersOf(sim, ['a', 'b', 'c'], { waiting() {}, ...options })
  const errors: string[] = []
  for (const group of groups) group.on('error', ({ message }) => errors.push(`${group.self.name}: ${message}`))
  const servers = groups.map((group, i) => new Server({ adapter: createAdapter(group, { order: orders[i] }) }))
  const clients = servers.map((server, i) => new MemoryClient(`client ${i}`).connect(server))
  await settle(sim)
  return { sim, groups, servers, clients, errors }
}

test('a broadcast does not wait for the sequencer', { tags: 'slow' }, async () => {
  const { sim, servers, clients } = await open()
  sim.partition(['a'], ['b', 'c'])
  servers[1].emit('x')
  await settle(sim)
  expect(clients.map(eventsOf)).toEqual([[], ['x'], ['x']])
  sim.heal()
  await sim.run(500)
  expect(clients.map(eventsOf)).toEqual([['x'], ['x'], ['x']])
})

test.for([
  ['fifo', 0],
  ['total', 1],
] as const)(
  "beside a server with order: '%s', a broadcast has %i copies in total order",
  { tags: 'slow' },
  async ([order, copies]) => {
    const { sim, servers, clients } = await open([order, 'fifo', 'fifo'])
    const observer = await sim.join('orders', { name: 'd', packetBytes: 512, quorumMin: 1 })
    const changes = await sim.until(
      observer.replicate('socket.io main', { initial: () => 0, restore: () => 0, apply: count => count + 1 }),
    )
    servers[1].emit('x')
    await settle(sim)
    expect(changes.state).toBe(copies)
    expect(clients.map(eventsOf)).toEqual([['x'], ['x'], ['x']])
  },
)

test('a burst beyond the limits of the group arrives in order, although its server closes', {
  tags: 'slow',
}, async () => {
  const { sim, servers, clients, errors } = await open(undefined, { limits: { waitingSendsMax: 1_500 } })
  for (const name of numbered(2_000)) servers[2].emit(name)
  await settled(sim, servers[2].close())
  await settle(sim)
  for (const client of clients) expect(eventsOf(client)).toEqual(numbered(2_000))
  expect(errors).toEqual([])
})

test('calls made before the server has joined arrive once and in order', { tags: 'slow' }, async () => {
  const { sim, clients } = await open(['total', 'fifo', 'fifo'])
  const group = await sim.join('orders', { name: 'd', packetBytes: 512 })
  const late = new Server({ adapter: createAdapter(group, { order: 'fifo' }) })
  const found = late.fetchSockets()
  const responses = late.timeout(5_000).emitWithAck('poll')
  for (const name of numbered(30)) {
    late.emit(name)
    await sim.run(0.2)
  }
  expect(await settled(sim, found)).toHaveLength(3)
  expect(await settled(sim, responses)).toHaveLength(3)
  await settle(sim)
  for (const client of clients) expect(eventsOf(client)).toEqual(['poll', ...numbered(30)])
})

test.for(['majority', 'continue'] as const)(
  'a server that was separated reports it and disconnects its clients; partition: %s',
  { tags: 'slow' },
  async partition => {
    const { sim, servers, clients, errors } = await open(undefined, { partition })
    sim.partition(['a', 'b'], ['c'])
    await sim.run(4_000)
    servers[0].emit('missed')
    await settle(sim)
    sim.heal()
    await sim.run(6_000)
    expect(clients[2].log).toEqual(['connected', 'closed'])
    expect(errors).toEqual([expect.stringMatching(/^c: .*separated/)])
    clients[2].connect(servers[2])
    await settle(sim)
    servers[2].emit('back')
    await settle(sim)
    expect(clients.map(eventsOf)).toEqual([['missed', 'back'], ['missed', 'back'], ['back']])
  },
)

test('a malformed message is counted', { tags: 'slow' }, async () => {
  const { sim, groups, servers } = await open()
  await groups[0].channel('socket.io/main').send('text')
  await settle(sim)
  expect(servers[1].of('/').adapter).toHaveProperty('malformed', 1)
})

test('an unknown order, and recovery without the total order, are refused', () => {
  const group = new Promise<never>(() => {})
  expect(() => createAdapter(group, { order: 'causal' as never })).toThrow("order is 'total' or 'fifo', not causal")
  const adapter = createAdapter(group, { order: 'fifo' })
  expect(() => new Server({ adapter, connectionStateRecovery: {} })).toThrow(
    'connectionStateRecovery needs all broadcasts in one order',
  )
})
