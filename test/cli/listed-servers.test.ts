// @module-tag slow

import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join as pathOf } from 'node:path'
import { join } from 'tutti'
import { openFileLog } from 'tutti/log'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { freePort } from '../ports.js'
import { killExamples } from '../system/examples/example.js'
import { killAll, PipeProcess, runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'
import { Servers } from './servers.js'

afterEach(() => {
  killExamples()
  killAll()
  vi.unstubAllEnvs()
})

const LIST = ['--servers', 'a,b,c']

async function serversInLog(dir: string) {
  const persisted = new PersistentState()
  await (await openFileLog({ dir, group: 'orders', visit: all => persisted.takeAll(all) })).close()
  const { servers, roster } = persisted.last!.view
  return { servers, roster }
}

test('the commands take a list of servers, show it, and keep it in a backup', async () => {
  const servers = new Servers(...LIST)
  const tutti = (command: string, ...args: string[]) => runTutti([command, 'orders', ...args, ...servers.network])
  const [file, log, kept, other] = ['backup', 'log', 'kept', 'other'].map(name => pathOf(servers.dir, name))
  await servers.start()

  const pipe = new PipeProcess('p', ['orders', ...LIST, '--log', log, '--confirm', 'majority', ...servers.network])
  pipe.command({ op: 'publish', topic: 'n', data: 1, durable: true })
  await pipe.first('published')
  expect(existsSync(log)).toBe(false)
  expect((await tutti('top')).stdout).toMatch(/^servers: a, b, c$/m)

  expect(await tutti('backup', file)).toMatchObject({ code: 0 })
  await runHere('restore', file, kept)
  await runHere('restore', file, other, '--servers', 'y,x')
  expect([await serversInLog(kept), await serversInLog(other)]).toEqual([
    { servers: 3, roster: ['a', 'b', 'c'] },
    { servers: 2, roster: ['x', 'y'] },
  ])
})

test('tutti top names the listed server that is missing', async () => {
  const servers = new Servers()
  const started = ['a', 'b'].map(name => servers.run('pipe', '--name', name, ...LIST))
  await Promise.all(started.map(pipe => pipe.shows(/no member is named c/)))
  expect((await runTutti(['top', 'orders', ...servers.network])).stdout).toMatch(/c is\smissing/)
})

test("a process without a name takes its host's name if that is listed", async () => {
  const options = { interface: '127.0.0.1', port: freePort(), servers: [hostname()] }
  const server = await join('hosts', options)
  onTestFinished(() => server.leave())
  const client = await join('hosts', { ...options, voter: false })
  onTestFinished(() => client.leave())
  expect(client.view.members.filter(({ voter }) => voter).map(({ name }) => name)).toEqual([hostname()])
})

test('in Kubernetes, a number of servers without logs is refused, unless the group stays in its pod', async () => {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '10.96.0.1')
  const options = { secret: false, port: freePort(), servers: 1 } as const
  await expect(join('pods', { ...options, peers: 'orders-peers.invalid' })).rejects.toMatchObject({
    code: 'ERR_TUTTI_OPTION',
    message: expect.stringMatching(/StatefulSet.*orders-0/),
  })
  await (await join('pods', { ...options, interface: '127.0.0.1' })).leave()
})
