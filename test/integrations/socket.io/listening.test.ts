import { EventEmitter } from 'node:events'
import { Server } from 'socket.io'
import { createAdapter } from 'tutti/socket.io'
import { afterEach, expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'
import { MemoryClient } from './memory-client.js'
import { client, closeAll, serve, settle, settled, until } from './world.js'

afterEach(closeAll)

const newEngine = () => Object.assign(new EventEmitter(), { close() {} }) as never

test.each([{ order: 'total' }, { order: 'fifo' }] as const)(
  'a server that listens again after a close returns to its cluster, with all namespaces: %j',
  async options => {
    const sim = newWorld()
    const groups = await membersOf(sim, ['a', 'b'])
    const servers = groups.map(group => new Server({ adapter: createAdapter(group, options) }).bind(newEngine()))
    const [a, b] = servers.map(server => server.of('/news'))
    const other = new MemoryClient('other', '/news').connect(servers[1])
    for (const round of [1, 2]) {
      await settle(sim)
      await settled(sim, servers[0].close())
      servers[0].bind(newEngine())
      a.emit('early', round)
      await settle(sim)
      expect(await b.adapter.serverCount()).toBe(2)
      const own = new MemoryClient('own', '/news').connect(servers[0])
      await settle(sim)
      b.emit('late')
      await settle(sim)
      expect(own.log).toEqual(['connected', ['late']])
    }
    expect(other.log).toEqual(['connected', ['early', 1], ['late'], ['early', 2], ['late']])
  },
)

test('a server that has closed without a quorum serves its clients once the quorum is back', {
  tags: 'slow',
}, async () => {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'], { waiting() {} })
  for (const group of groups) group.on('excluded', () => {})
  const servers = groups.map(group => new Server({ adapter: createAdapter(group) }).bind(newEngine()))
  await settle(sim)
  const heal = sim.partition(['a'])
  await settled(sim, servers[0].close())
  const own = new MemoryClient('own').connect(servers[0].bind(newEngine()))
  heal()
  await until(sim, () => own.log.length > 0)
  servers[1].emit('hello')
  await settle(sim)
  expect(own.log).toEqual(['connected', ['hello']])
})

test('a server recovers its clients when its HTTP server listens again', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const [group, other] = await membersOf(sim, ['a', 'b'])
  const { io, port } = await serve(group, { connectionStateRecovery: {} })
  const second = await serve(other, { connectionStateRecovery: {} })
  const socket = client(port)
  await until(sim, () => socket.connected)
  io.emit('x', 'before')
  await until(sim, () => socket.log.length === 1)
  await settled(sim, io.close())
  second.io.emit('x', 'meanwhile')
  io.httpServer.listen(port, '127.0.0.1')
  await until(sim, () => socket.log.length === 2)
  expect([socket.recovered, socket.log]).toEqual([true, ['before', 'meanwhile']])
})

// The guard fails the test if Node.js warns.
test('eleven clusters on one group are no leak', async () => {
  const sim = newWorld()
  const [group] = await membersOf(sim, ['a'])
  const names = Array.from({ length: 11 }, (_, i) => `cluster ${i}`)
  const servers = names.map(name => new Server({ adapter: createAdapter(group, { name, whenBlocked: 'local' }) }))
  await settle(sim)
  expect(await Promise.all(servers.map(({ sockets }) => sockets.adapter.serverCount()))).toEqual(Array(11).fill(1))
})
