// @module-tag slow

import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { killExamples } from '../system/examples/example.js'
import { casesInCi } from '../tier.js'
import { allowWarnings } from '../warnings/warnings.js'
import { killAll, type Line, ownGroup, PipeProcess, runTutti } from './pipe-process.js'
import { Servers } from './servers.js'

afterEach(killAll)
afterEach(killExamples)
allowWarnings('TUTTI_MESSAGES_REMOVED')

let commands = 0

/** Resolves with the result of the command, or with its error. */
async function resultOf(pipe: PipeProcess, command: object): Promise<Line> {
  const id = `command ${commands++}`
  pipe.command({ ...command, id })
  await pipe.until(() => pipe.events.some(event => event.id === id))
  return pipe.events.find(event => event.id === id)
}

/** A group of one member, in this process. */
async function founder() {
  const where = ownGroup()
  const network = { interface: '127.0.0.1', port: Number(where.at(-1)) }
  const group = await join(where[0], { ...network, name: 'founder', failureTimeoutMs: 60_000 })
  onTestFinished(() => group.leave())
  return { where, group: group.on('message', () => {}) }
}

describe('a command that starts before the servers lets them in', () => {
  test.each([
    ['pipe --client --servers 3 --confirm majority', '"event":"view"'],
    ['chat --client', 'here: '],
    ['receive incoming --client', 'waits for files'],
  ])('tutti %s', async (line, joined) => {
    const servers = new Servers()
    const [command, ...args] = line.split(' ')
    const client = servers.run(command, ...args)
    await client.shows('waiting')
    await servers.start()
    await client.shows(joined)
    expect(client.output).not.toContain('has no effect')
  })

  test('tutti draw --client, which then says that these servers cannot keep a drawing', async () => {
    const servers = new Servers()
    const client = servers.run('draw', '--client', '--http-port', '0')
    await client.shows('waiting')
    await servers.start()
    expect([await client.ended, client.output]).toEqual([2, expect.stringContaining('ERR_TUTTI_UNSUPPORTED')])
  })
})

describe('a command without --partition takes the value of its group', () => {
  test('tutti receive beside tutti serve', async () => {
    const servers = new Servers()
    await servers.start()
    const receiver = servers.run('receive', 'incoming', '--failure-timeout-ms', '3000')
    await receiver.shows('waits for files')
    expect(receiver.output).not.toContain('partition')
  })

  test('tutti chat and tutti pipe beside tutti receive, which refuses the other value', async () => {
    const servers = new Servers()
    await servers.run('receive', 'incoming').shows('waits for files')
    const refused = servers.run('pipe', '--partition', 'majority', '--servers', '3')
    expect([await refused.ended, refused.output]).toEqual([2, expect.stringContaining('--partition continue')])
    await servers.run('chat').shows('here: ')
    await servers.run('pipe').shows('"event":"view"')
  })
})

test('tutti draw --client opens the whiteboard of a running group', async () => {
  const servers = new Servers()
  const boards = [['--client'], []].map(flags => servers.run('draw', '--http-port', '0', ...flags))
  for (const board of boards) await board.shows('The whiteboard is open')
})

test('tutti chat --client does not advise /reform, which only a voter can do', async () => {
  const servers = new Servers()
  const [voter, client] = [servers.run('chat'), servers.run('chat', '--client')]
  await client.shows('here: ')
  await voter.kill()
  await client.shows('excluded, because')
  expect(client.output).toContain('waiting for')
  expect(client.output).not.toContain('/reform')
})

test.each(casesInCi(['SIGTERM', 'SIGKILL'] as const, [1]))(
  'a client pipe confirms nothing after %s of the servers',
  async signal => {
    const servers = new Servers()
    const flags = ['orders', ...servers.network, '--client', '--map', 'orders']
    const early = new PipeProcess('early', flags)
    await servers.start()
    const add = { op: 'add', key: 'k', value: 1 }
    expect(await resultOf(early, add)).toMatchObject({ added: true })

    await servers.stop(signal)
    const late = new PipeProcess('late', flags)
    const held = resultOf(late, add)
    // Longer than the failure timeout, after which a voter would continue alone.
    const timeoutMs = 6_000
    const writes = [add, { op: 'set', key: 'other', value: 1 }, { op: 'sync' }, { op: 'publish', topic: 't', data: 1 }]
    const results = await Promise.all(writes.map(write => resultOf(early, { ...write, timeoutMs })))
    expect(results.map(({ event }) => event)).toEqual(writes.map(() => 'error'))
    await late.first('waiting')
    expect(late.events.filter(({ event }) => event !== 'waiting')).toEqual([])

    await servers.start()
    expect(await held).toMatchObject({ added: false })
    expect(await resultOf(early, add)).toMatchObject({ added: false })
  },
)

test('a pipe queues its publications only with --queue', async () => {
  const servers = new Servers()
  const flags = ['orders', ...servers.network, '--client']
  const pipes = ['--queue', '--no-queue'].map(flag => new PipeProcess(flag.slice(2), [...flags, flag]))
  await servers.start()
  const publish = () => Promise.all(pipes.map(pipe => resultOf(pipe, { op: 'publish', topic: 't', data: 1 })))
  expect(await publish()).toMatchObject([{ event: 'published' }, { event: 'published' }])
  await servers.stop('SIGKILL')
  const late = { op: 'publish', topic: 't', data: 2 }
  expect(await resultOf(pipes[0], late)).toMatchObject({ event: 'published' })
  expect(await resultOf(pipes[1], { ...late, timeoutMs: 500 })).toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  expect(await pipes[0].leave()).toBe(1)
  expect(pipes[0].of('error')).toContainEqual(expect.objectContaining({ code: 'ERR_TUTTI_LEFT' }))
})

test('a pipe with --no-receive gets no messages to the group, but everything that it asks for', async () => {
  const { where, group } = await founder()
  const pipe = new PipeProcess('p', [...where, '--client', '--no-receive', '--map', 'm'])
  await resultOf(pipe, { op: 'subscribe', pattern: 't' })
  pipe.pause()
  for (let i = 0; i < 100; i++) await group.send(Buffer.alloc(200_000, 'x'))
  pipe.resume()
  await new TopicBus(group).publish('t', 1)
  await group.tell('p', 'hello')
  expect(await resultOf(pipe, { op: 'add', key: 'k', value: 1 })).toMatchObject({ added: true })
  await Promise.all([pipe.first('publication'), pipe.first('told')])
  expect(pipe.of('message')).toEqual([])
  expect(await pipe.leave()).toBe(0)
})

test('a pipe keeps at most --open-requests-max requests open at a responder', async () => {
  const { where, group } = await founder()
  const handled: unknown[] = []
  const finish = Promise.withResolvers<void>()
  onTestFinished(() => finish.resolve())
  new TopicBus(group).respond('t', data => {
    handled.push(data)
    return finish.promise
  })
  const pipe = new PipeProcess('p', [...where, '--client', '--open-requests-max', '2'])
  for (const data of [1, 2]) pipe.command({ op: 'request', topic: 't', data, timeoutMs: 60_000 })
  await expect.poll(() => handled).toEqual([1, 2])
  const { message } = await resultOf(pipe, { op: 'request', topic: 't', data: 3, timeoutMs: 300 })
  expect([message, handled]).toEqual([expect.stringContaining('has not been sent'), [1, 2]])
})

test.concurrent.each([
  ['pipe --client --log data', /--client.*--log/],
  ['pipe --client --key a.key --members keys', /--client.*--key/],
  ['pipe --no-receive --log data', /--no-receive.*--log/],
  ['pipe --no-receive --state', /--no-receive.*--state/],
  ['pipe --confirm majority --servers 3', /--confirm majority.*--log.*--client/],
  ['chat --confirm majority --servers 3', /--confirm majority.*--client/],
  ['pipe --open-requests-max 0', /--open-requests-max.*at least 1/],
])('tutti %s is wrong usage, and the error names the flags', async (line, message) => {
  const [command, ...flags] = line.split(' ')
  const { code, stderr } = await runTutti([command, ...ownGroup(), ...flags])
  expect([code, stderr]).toEqual([2, expect.stringMatching(message)])
  expect(stderr).not.toMatch(/voter|receive: /)
})
