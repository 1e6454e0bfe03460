// @module-tag slow

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { join } from 'tutti'
import { afterAll, expect, test } from 'vitest'
import { ownGroup } from '../../cli/pipe-process.js'
import { client, closeAll, serve } from './world.js'

const PROGRAM = fileURLToPath(new URL('server-process.mjs', import.meta.url))
const [group, , , , port] = ownGroup()
const children: ChildProcess[] = []

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  await closeAll()
})

/** Starts a server in a process of its own. */
async function start(name: string): Promise<{ readonly child: ChildProcess; readonly port: number }> {
  const child = spawn(process.execPath, [PROGRAM, group, name, port], { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  const [line] = await once(child.stdout!, 'data')
  return { child, port: Number(line) }
}

test('three servers work as one, while one of them freezes and another one is killed', async () => {
  const joining = join(group, { name: 'a', port: Number(port), interface: '127.0.0.1', expect: 2 })
  const [a, b, c] = await Promise.all([serve(joining), start('b'), start('c')])
  a.io.on('connection', socket => socket.on('say', value => a.io.emit('x', value)))
  const clients = [a, b, c].map(({ port }) => client(port))
  const idsOf = async () => (await a.io.fetchSockets()).map(({ id }) => id).toSorted()
  const expectEqual = (length: number) =>
    expect
      .poll(() => clients.map(({ log }) => log), { timeout: 10_000 })
      .toSatisfy((logs: unknown[][]) =>
        logs.every(log => log.length === length && JSON.stringify(log) === JSON.stringify(logs[0])),
      )
  await expect.poll(() => clients.every(({ connected }) => connected), { timeout: 10_000 }).toBe(true)
  await expect.poll(() => a.io.of('/').adapter.serverCount()).toBe(3)

  // All clients speak at once, and each hears all of them in one order.
  for (let i = 0; i < 100; i++) for (const socket of clients) socket.emit('say', `${socket.id} ${i}`)
  await expectEqual(300)

  const [first, second, third] = clients.map(({ id }) => id!)
  c.child.kill('SIGSTOP')
  expect(await idsOf()).toEqual([first, second].toSorted())
  clients[0].emit('say', 'missed')
  await expect.poll(() => clients[1].log.length).toBe(301)
  c.child.kill('SIGCONT')
  await expectEqual(301)
  await expect.poll(idsOf).toEqual([first, second, third].toSorted())

  b.child.kill('SIGKILL')
  expect(await idsOf()).toEqual([first, third].toSorted())
  await a.io.close()
  await (await joining).leave()
})
