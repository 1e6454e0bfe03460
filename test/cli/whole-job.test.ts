// @module-tag slow

// Exit code 0 means that a command has done its whole job. A failure is prompt, and takes one line.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type JoinOptions, join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, onTestFinished, test } from 'vitest'
import { loopback, temporaryDirectory } from '../compat/loopback.js'
import { runTutti } from './pipe-process.js'

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))
const ONE_LINE = expect.stringMatching(/^tutti: [^\n]+\n$/)
const canMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0

/** Runs a shell script in a directory. In the script, `$TUTTI` is the command. */
async function shell(cwd: string, script: string, launcher: string[] = []) {
  const [program, ...args] = [...launcher, 'sh', '-c', script]
  const child = spawn(program, args, { cwd, env: { ...process.env, TUTTI: `${process.execPath} ${MAIN}` } })
  const ended = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'])
    child[name].on('data', text => {
      ended[name] += text
    })
  return { code: (await once(child, 'close'))[0], ...ended }
}

function place() {
  const [options, dir] = [loopback(), temporaryDirectory()]
  const where = ['--interface', '127.0.0.1', '--port', `${options.port}`]
  const start = async (name: string, more: JoinOptions = {}) => {
    const group = await join('shop', { ...options, name, ...more })
    group.on('message', () => {})
    onTestFinished(() => group.leave().catch(() => {}))
    return group
  }
  const server = (name: string, servers: number, more: JoinOptions = {}) =>
    start(name, { servers, log: { dir: `${dir}/${name}` }, ...more })
  return { dir, where, start, server, shop: `shop ${where.join(' ')}` }
}

/** Returns a directory in which `a` is a log of 24 MB. */
async function stoppedLog(): Promise<string> {
  const { dir, server } = place()
  const group = await server('a', 1)
  for (let i = 0; i < 240; i++) await group.send(new Uint8Array(100_000))
  await group.leave()
  return dir
}

describe('a pipe that reads a file', () => {
  const run = async (line: (i: number) => object, count: number, flags = '') => {
    const { dir, shop } = place()
    writeFileSync(`${dir}/in`, Array.from({ length: count }, (_, i) => `${JSON.stringify(line(i))}\n`).join(''))
    return shell(dir, `$TUTTI pipe ${shop} --servers 1 ${flags} < in`)
  }

  test.each([
    ['message', (i: number) => ({ op: 'send', data: `${i}` })],
    ['result', (i: number) => ({ op: 'set', key: `${i}`, value: i })],
  ])('takes more lines than it can hold: %s', async (event, line) => {
    const { code, stdout } = await run(line, 25_000, '--map m')
    expect([code, stdout.split(`"event":"${event}"`).length - 1]).toEqual([0, 25_000])
  })

  test('fails if it has refused a line, unless that line has an id', async () => {
    const lines = (id?: string) => (i: number) => (i === 1 ? { op: 'sned', id } : { op: 'send', data: '' })
    expect(await run(lines(), 3)).toMatchObject({ code: 1, stderr: expect.stringContaining('without an `id`') })
    expect(await run(lines('7'), 3)).toMatchObject({ code: 0, stderr: '' })
  })

  test('keeps reading, and so refuses lines, if it can wait for a response', async () => {
    const ended = await run(i => ({ op: 'send', data: `${i}` }), 25_000, '--reply --expect 2')
    expect(ended).toMatchObject({ code: 1, stdout: expect.stringContaining('ERR_TUTTI_OVERFLOW') })
  })
})

describe.runIf(existsSync('/dev/full'))('a command whose output is full fails', () => {
  test('beside a running group', async () => {
    const { dir, shop, server } = place()
    const bus = new TopicBus(await server('a', 1))
    await bus.publish('x', 1, { retain: true })
    bus.respond('x', () => 1)
    for (const args of ['state #', 'backup # file', 'top #', 'request # x', 'log a', 'key --secret', '--help']) {
      const ended = await shell(dir, `$TUTTI ${args.replace('#', shop)} > /dev/full`)
      expect(ended, args).toMatchObject({ code: 1, stderr: ONE_LINE })
    }
    expect(await shell(dir, `$TUTTI sub ${shop} x > /dev/full`)).toMatchObject({ code: 1 })
    expect(await shell(dir, `$TUTTI sub ${shop} x --count 1 > /dev/full`)).toMatchObject({ code: 1 })
  })

  test('if a part of its last line has been written', async () => {
    const { dir, shop, start } = place()
    await (await ReplicatedMap.open(await start('a', { servers: 1 }), 'm')).set('k', 'x'.repeat(100_000))
    const ended = await shell(dir, `ulimit -f 20; $TUTTI state ${shop} m --json > out`)
    expect(ended).toMatchObject({ code: 1, stderr: ONE_LINE })
  })
})

test('a command whose reader closes its output prints no stack trace', async () => {
  const { dir, where, server } = place()
  await server('a', 1)
  for (const args of [['state'], ['backup', `${dir}/file`], ['reform', '--yes']]) {
    const { stderr } = await runTutti([args[0], 'shop', ...args.slice(1), ...where], { reads: 'nothing' })
    expect(stderr).not.toMatch(/^ +at /m)
  }
})

test.runIf(canMount)('a command that copies a log onto a full disk fails, and leaves nothing', async () => {
  const dir = await stoppedLog()
  await shell(dir, '$TUTTI backup --log a file; mkdir small')
  for (const args of ['log a --salvage small/x', 'restore file small/x', 'backup --log a small/x']) {
    const script = `mount -t tmpfs -o size=4m none small; $TUTTI ${args}; code=$?; find small -type f; exit $code`
    expect(await shell(dir, script, ['unshare', '-rm']), args).toEqual({ code: 1, stdout: '', stderr: ONE_LINE })
  }
})

test.skipIf(process.platform === 'win32')('an interrupted copy of a log leaves nothing', async () => {
  const dir = await stoppedLog()
  await shell(dir, '$TUTTI backup --log a file; mkdir out')
  const filesInOut = () =>
    readdirSync(`${dir}/out`, { recursive: true })
      .map(name => statSync(`${dir}/out/${name}`, { throwIfNoEntry: false }))
      .filter(file => file?.isFile())
  for (const args of ['log a --salvage out/x', 'restore file out/x', 'backup --log a out/y']) {
    const child = spawn(process.execPath, [MAIN, ...args.split(' ')], { cwd: dir, stdio: 'ignore' })
    const ended = once(child, 'exit')
    // The command runs in short steps, so that the signal comes in the middle on any machine.
    for (let isUnderWay = false; !isUnderWay && child.exitCode === null; await setImmediate()) {
      child.kill('SIGSTOP')
      isUnderWay = filesInOut().some(({ size }) => size > 500_000)
      if (isUnderWay) child.kill('SIGTERM')
      child.kill('SIGCONT')
    }
    expect([(await ended)[0], filesInOut()], args).toEqual([1, []])
  }
})

test('tutti backup names a server that sends nothing, and tries the next one', async () => {
  const { dir, shop, server } = place()
  let stuck: string
  const late = Promise.withResolvers<string>()
  const state = (name: string) => ({ snapshot: () => (name === stuck ? late.promise : 's'), restore() {} })
  const servers = await Promise.all(
    [...'abc'].map(name => server(name, 3, { confirm: 'majority', state: state(name) })),
  )
  await servers[0].send('kept', { durable: true })
  stuck = servers[0].view.members.at(-1)!.name
  servers['abc'.indexOf(stuck)].checkpoint().catch(() => {})
  const ended = await shell(dir, `$TUTTI backup ${shop} file --timeout 5`)
  late.resolve('s')
  expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining(`${stuck} sent nothing`) })
})

test('tutti state --verify names what it has not compared, and fails if that is a server', async () => {
  const { dir, shop, server } = place()
  const servers = await Promise.all([...'abc'].map(name => server(name, 3)))
  await Promise.all(servers.map(group => ReplicatedMap.open(group, 'm')))
  await Promise.all(servers.map(group => lock(group, 'l', () => {})))
  const verify = async () => {
    const { code, stdout } = await shell(dir, `$TUTTI state ${shop} --verify`)
    return [code, stdout.replace(/\s+/g, ' ')]
  }
  expect(await verify()).toEqual([0, expect.stringMatching(/are equal at index \d+\. Not compared, .*tutti\/lock/)])
  await servers[2].leave()
  expect(await verify()).toEqual([1, expect.stringContaining('Not compared: c is absent')])
})
