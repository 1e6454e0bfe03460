// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Server } from 'socket.io'
import { type Group, join } from 'tutti'
import { createAdapter } from 'tutti/socket.io'
import { expect, onTestFinished, test } from 'vitest'
import { ownGroup } from '../../cli/pipe-process.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { ServedWorld } from '../../setup/served-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { MemoryClient } from './memory-client.js'
import { settle, until } from './world.js'

allowWarnings(...FAULT_WARNINGS)

const serverAt = (group: Group, maxDisconnectionDuration: number): Server =>
  new Server({ adapter: createAdapter(group), connectionStateRecovery: { maxDisconnectionDuration } })

const MAX_MS = 15_000

test.for([
  { was: 'lost', from: 'log', idleMs: MAX_MS, downMs: 0, outcome: 'connected' },
  { was: 'lost', from: 'checkpoint', idleMs: 0, downMs: MAX_MS, outcome: 'connected' },
  { was: 'lost', from: 'log', idleMs: 0, downMs: 0, outcome: 'recovered' },
  { was: 'open', from: 'log', idleMs: 0, downMs: MAX_MS, outcome: 'connected' },
  { was: 'open', from: 'checkpoint', idleMs: 0, downMs: MAX_MS, outcome: 'connected' },
  { was: 'open', from: 'log', idleMs: MAX_MS, downMs: 0, outcome: 'recovered' },
])(
  'a connection was $was for $idleMs ms before a power cut of $downMs ms; restart from the $from: $outcome',
  async ({ was, from, idleMs, downMs, outcome }) => {
    const world = new ServedWorld()
    await world.serve()
    const x = await world.client('x')
    const io = serverAt(x.group, MAX_MS)
    const client = new MemoryClient('ann').connect(io)
    await until(world, () => client.log.length === 1)
    io.emit('x')
    await until(world, () => client.log.length === 2)
    if (was === 'lost') client.loseConnection()
    await settle(world)
    await world.run(idleMs + 500)
    if (from === 'checkpoint') expect(await world.trims(x, 'abc')).toEqual([true, true, true])
    world.crash('x')
    world.cutPower('a', 'b', 'c')
    await world.run(downMs)
    await world.serve()
    client.log.length = 0
    client.connect(serverAt((await world.client('y')).group, MAX_MS))
    await until(world, () => client.log.length > 0)
    expect(client.log).toEqual([outcome])
  },
)

test('when all three `tutti serve` are killed and restarted, clients get what they missed or lose their session', async () => {
  const where = ownGroup()
  const dir = temporaryDirectory()
  const serve = () =>
    [...'abc'].map(name => {
      const args = ['dist/src/cli/main.js', 'serve', ...where, '--name', name, '--log', `${dir}/${name}`]
      const child = spawn(process.execPath, args, { stdio: 'ignore' })
      const closed = once(child, 'close')
      const kill = async () => {
        child.kill('SIGKILL')
        await closed
      }
      onTestFinished(kill)
      return kill
    })
  const kills = serve()
  const network = { interface: '127.0.0.1', port: Number(where.at(-1)) }
  const groups = await Promise.all([...'xy'].map(name => join(where[0], { ...network, name, voter: false })))
  const servers = groups.map(group => serverAt(group, 600_000))
  const clients = [0, 1, 0].map((at, i) => new MemoryClient(`client ${i}`).connect(servers[at]))
  await expect.poll(() => clients.every(({ log }) => log.includes('connected'))).toBe(true)

  let count = 0
  const traffic = setInterval(() => {
    for (const [sender, io] of servers.entries()) io.emit('x', sender, count)
    count++
  }, 10)
  onTestFinished(() => clearInterval(traffic))
  const numbersIn = (log: unknown[], sender: number): number[] =>
    log.flatMap(entry => (Array.isArray(entry) && entry[1] === sender ? [entry[2]] : []))
  const reach = (number: number, { log }: MemoryClient) =>
    expect.poll(() => [0, 1].every(sender => numbersIn(log, sender).at(-1)! >= number)).toBe(true)
  for (const client of clients) await reach(20, client)
  // This client is away during the outage, and returns to the other web server.
  clients[2].loseConnection()
  await reach(count, clients[0])
  await Promise.all(kills.map(kill => kill()))
  await expect.poll(() => groups.some(group => group.hasQuorum)).toBe(false)
  serve()
  await expect.poll(() => groups.every(group => group.hasQuorum)).toBe(true)
  const reconnection = setInterval(() => {
    for (const client of clients) if (client.server === undefined) client.connect(servers[1])
  }, 100)
  onTestFinished(() => clearInterval(reconnection))
  for (const client of clients) await reach(count, client)
  clearInterval(traffic)
  clearInterval(reconnection)

  for (const { log } of clients) {
    const starts = log.flatMap((entry, i) => (entry === 'connected' ? [i] : []))
    for (const [i, start] of starts.entries()) {
      for (const sender of [0, 1]) {
        const numbers = numbersIn(log.slice(start, starts[i + 1]), sender)
        expect(numbers).toEqual(numbers.map((_, n) => numbers[0] + n))
      }
    }
  }
  await Promise.all(servers.map(io => io.close()))
  await Promise.all(groups.map(group => group.leave()))
})
