// @module-tag slow

import { Server } from 'socket.io'
import { join } from 'tutti'
import { createAdapter } from 'tutti/socket.io'
import { expect, onTestFinished, test } from 'vitest'
import { loopback, until } from '../../compat/loopback.js'
import { hasRelease, importRelease } from '../../compat/release.js'
import { MemoryClient } from './memory-client.js'

test.runIf(hasRelease()).for([
  ['old', 'total'],
  ['new', 'total'],
  ['old', 'fifo'],
  ['new', 'fifo'],
] as const)(
  'a server of the previous release shares a cluster with a current one; the %s one starts first; order: %s',
  async ([first, order]) => {
    const old = {
      ...(await importRelease<typeof import('tutti')>('tutti')),
      ...(await importRelease<typeof import('tutti/socket.io')>('tutti/socket.io')),
    }
    const releases = [old, { join, createAdapter }]
    const network = loopback()
    const servers: Server[] = []
    const clients: MemoryClient[] = []
    for (const release of first === 'old' ? releases : releases.toReversed()) {
      const name = `m${servers.length}`
      const group = await release.join('chat', { ...network, name, expect: servers.length + 1 })
      onTestFinished(() => group.leave())
      const recovery = order === 'total' ? { connectionStateRecovery: {} } : {}
      const server = new Server({ adapter: release.createAdapter(group, { order }), ...recovery })
      server.on('connection', socket => socket.recovered || socket.emit('welcome'))
      server.on('ask', answer => answer('here'))
      const client = new MemoryClient(name).connect(server)
      await until(() => client.log.length === 2)
      servers.push(server)
      clients.push(client)
    }
    // With order: 'fifo', a server greets its first client before the others have applied its announcement.
    for (const server of servers) await expect.poll(() => server.sockets.adapter.serverCount()).toBe(2)
    for (const server of servers) {
      server.socketsJoin('room')
      expect(await server.in('room').fetchSockets()).toHaveLength(2)
      expect((await server.timeout(10_000).emitWithAck('poll')).sort()).toEqual(['m0', 'm1'])
      expect(await server.serverSideEmitWithAck('ask')).toEqual(['here'])
    }
    for (let i = 0; i < 100; i++) servers[i % 2].to('room').emit('x', i)
    await until(() => clients.every(({ log }) => log.length === 104))
    expect(clients[1].log.toSorted()).toEqual(clients[0].log.toSorted())
    if (order === 'fifo') return
    for (const client of clients) client.loseConnection()
    for (const server of servers) server.to('room').emit('missed')
    for (const server of servers) await server.fetchSockets()
    for (const [i, client] of clients.entries()) client.connect(servers[1 - i])
    await until(() => clients.every(({ socket }) => socket?.connected))
    expect(clients[0].log.slice(104)).toEqual(['closed', ['missed'], ['missed'], 'recovered'])
    expect(clients[1].log).toEqual(clients[0].log)
  },
)
