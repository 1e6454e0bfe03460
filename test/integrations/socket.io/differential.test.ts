// @module-tag slow

// Runs each random program twice: on one server with Socket.IO's own adapter, and on three servers with tutti's.
// A step is a burst of calls in one turn at one server. The group settles between steps.
import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { Server } from 'socket.io'
import { Simulation } from 'tutti/sim'
import { type AdapterOptions, createAdapter } from 'tutti/socket.io'
import { expect, test } from 'vitest'
import { membersOf } from '../../setup/world.js'
import { SOAK } from '../../tier.js'
import { MemoryClient } from './memory-client.js'
import { settle } from './world.js'

const STEPS = 25
const ROOMS = ['red', 'green', 'blue']
const VALUES = [
  ...[null, undefined, -1.5, 2 ** 60, Number.NaN, 'größe 🎻', new Date(0), new Date(Number.NaN), new Map([[1, 2]])],
  { bytes: Buffer.from([1, 2]), list: [undefined, () => {}] },
  { atMs: 1_800_000_000_000, list: [-(2 ** 40)] },
  { toJSON: () => 'as JSON' },
  JSON.parse('{"__proto__":{"a":1},"\\u0000__proto__":2,"constructor":3,"toJSON":4}'),
  JSON.parse(`${'['.repeat(120)}${']'.repeat(120)}`),
]

/** Returns what the clients and the application have seen. */
async function run(seed: number, servers: readonly Server[], settled: () => Promise<void>) {
  let draws = 0
  const below = (limit: number) => createHash('sha1').update(`${seed} ${draws++}`).digest().readUInt32BE() % limit
  const pick = <T>(items: readonly T[]) => items[below(items.length)]
  const namespace = pick(['/', '/tenant-1'])
  const clients = Array.from({ length: 5 }, (_, i) => new MemoryClient(`client ${i}`, namespace))
  const homes = new Map<MemoryClient, number>()
  const results: Record<number, unknown> = {}
  let calls = 0

  for (const server of new Set(servers)) {
    server.of(namespace === '/' ? '/' : /^\/tenant-/).on('connection', socket => {
      socket.data.name ??= socket.handshake.auth.name
      socket.emit('welcome', socket.data.name, socket.recovered)
    })
  }

  function connect(client: MemoryClient): void {
    homes.set(client, below(servers.length))
    client.connect(servers[homes.get(client)!], { value: JSON.parse(JSON.stringify([pick(VALUES)])) })
  }

  /** Responses count only in a burst that disconnects nobody, because they would race with that. */
  function call(home: number, mayDisconnect: boolean, ack: (value: unknown) => void): void {
    const own = clients.filter(client => homes.get(client) === home).flatMap(({ socket }) => socket ?? [])
    if (own.length === 0) return
    const n = ++calls
    const socket = pick(own)
    const { nsp } = socket
    const room = pick(ROOMS)
    const some = pick([nsp, nsp.to(room), nsp.except(room), nsp.to(pick(clients).id), socket.to([room, pick(ROOMS)])])
    const record = (result: unknown) => {
      results[n] = result
    }
    const reused = { n }
    const common = [
      () => some.emit('broadcast', pick(VALUES), n),
      () => nsp.emit('all', n),
      () => some.volatile.emit('volatile', n),
      () => nsp.local.to(own.map(({ id }) => id)).emit('local', n),
      () => socket.emit('direct', pick(VALUES), n),
      () => socket.emit('question', reused, mayDisconnect ? () => {} : record),
      () => ack(reused),
      () => socket.join(room),
      () => socket.leave(room),
      () => some.socketsJoin(pick(ROOMS)),
      () => some.socketsLeave(pick(ROOMS)),
      () => record(ROOMS.filter(each => socket.rooms.has(each))),
      () => some.fetchSockets().then(found => record(found.map(({ data }) => data.name).sort()), record),
    ]
    const poll = () =>
      some.timeout(60_000).emit('poll', reused, (error: unknown, names: string[]) => record(error ?? names.sort()))
    const disconnects = [() => socket.disconnect(below(2) === 0), () => some.disconnectSockets(below(2) === 0)]
    pick([...common, ...(mayDisconnect ? disconnects : [poll])])()
    reused.n = -1
  }

  clients.forEach(connect)
  await settled()
  for (let step = 0; step < STEPS; step++) {
    const client = pick(clients)
    if (client.socket === undefined) connect(client)
    else if (below(5) === 0) client.loseConnection()
    else {
      client.socket.once('burst', ack => {
        const mayDisconnect = below(4) === 0
        for (let left = 1 + below(8); left > 0; left--) call(homes.get(client)!, mayDisconnect, ack)
      })
      client.request('burst')
    }
    await settled()
  }
  return { logs: clients.map(({ log }) => log.map(entry => JSON.stringify(entry))), results }
}

test.for(Array.from({ length: SOAK ? 500 : 60 }, (_, i) => i + 1))(
  'clients see the same as with the default adapter: seed %i',
  async seed => {
    const options = () => (seed % 2 === 0 ? { connectionStateRecovery: {} } : {})
    const single = new Server(options())
    const expected = await run(seed, [single, single, single], () => setImmediate())
    expect(expected.logs.flat().length).toBeGreaterThan(STEPS)

    const setups: AdapterOptions['order'][][] = [['total', 'total', 'total']]
    if (seed % 2 === 1) setups.push(['fifo', 'fifo', seed % 4 === 1 ? 'fifo' : 'total'])
    for (const orders of setups) {
      const sim = new Simulation({ seed })
      const groups = await membersOf(sim, ['a', 'b', 'c'])
      const servers = groups.map(
        (group, i) => new Server({ ...options(), adapter: createAdapter(group, { order: orders[i] }) }),
      )
      await settle(sim)
      expect(await run(seed, servers, () => settle(sim)), orders.join()).toEqual(expected)
    }
  },
)
