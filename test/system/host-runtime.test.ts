// @module-tag slow

import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../ports.js'

test("receiving leaves the application's V8 flags and its collector alone", async () => {
  const program = `
    import { setFlagsFromString } from 'node:v8'
    import { runInNewContext } from 'node:vm'
    import { join } from ${JSON.stringify(new URL('../../dist/src/index.js', import.meta.url).href)}
    setFlagsFromString('--expose-gc')
    let calls = 0
    globalThis.gc = () => calls++
    const group = await join('runtime', { interface: '127.0.0.1', port: ${freePort()} })
    let bytes = 0
    group.on('message', ({ data }) => (bytes += data.length))
    while (bytes < 32 << 20) await group.send(new Uint8Array(60_000))
    await group.leave()
    console.log(calls, runInNewContext('typeof gc'))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  expect(stdout).toBe('0 function\n')
})

const isLinux = process.platform === 'linux'

/** Runs a program that has `join`, its `options` and an empty `dir`. Returns what it has printed. */
async function run(program: string, ...flags: string[]): Promise<string> {
  const dir = mkdtempSync(`${tmpdir()}/tutti-host-`)
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const prelude = `
    import { join } from 'tutti'
    const options = { interface: '127.0.0.1', port: ${freePort()}, failureTimeoutMs: 30_000 }
    const dir = ${JSON.stringify(dir)}`
  const args = [...flags, '--input-type=module', '-e', prelude + program]
  const limits = { timeout: 60_000, killSignal: 'SIGKILL' } as const
  const env = { ...process.env, UV_THREADPOOL_SIZE: '1' }
  return (await promisify(execFile)(process.execPath, args, { env, ...limits })).stdout.trim()
}

test('a listener may close an HTTP/2 stream in an asynchronous context', async () => {
  const program = `
    import { AsyncLocalStorage } from 'node:async_hooks'
    import { once } from 'node:events'
    import http2 from 'node:http2'
    const [a, b] = [await join('runtime', options), await join('runtime', { ...options, receive: false })]
    const streams = []
    const web = http2.createServer().on('stream', stream => streams.push(stream) && stream.respond())
    await once(web.listen(0, '127.0.0.1'), 'listening')
    const session = http2.connect('http://127.0.0.1:' + web.address().port)
    await Promise.all(Array.from({ length: 20 }, () => once(session.request().resume(), 'response')))
    new AsyncLocalStorage().run(1, () => a.on('message', AsyncLocalStorage.bind(() => streams.pop().close())))
    while (streams.length > 0) await Promise.all([once(a, 'message'), b.send('close')])
    console.log('closed')
    process.exit()`
  expect(await run(program)).toBe('closed')
})

test.runIf(isLinux)('a member in a worker thread loads no koffi, and may keep a log', async () => {
  const program = `
    import { once } from 'node:events'
    import { readFileSync } from 'node:fs'
    import { Worker } from 'node:worker_threads'
    async function member() {
      const { parentPort, workerData } = require('node:worker_threads')
      const group = await (await import('tutti')).join('runtime', workerData)
      await group.send('hello', { durable: true })
      await group.leave()
      parentPort.once('message', () => {}).postMessage('done')
    }
    const workerData = { ...options, secret: 'a secret for this test alone', log: { dir } }
    const worker = new Worker('(' + member + ')()', { eval: true, execArgv: [], workerData })
    console.log(...(await once(worker, 'message')), readFileSync('/proc/self/maps', 'utf8').includes('koffi'))
    await worker.terminate()`
  expect(await run(program)).toBe('done false')
})

test('members and the simulator run under fake timers', async () => {
  const program = `
    import timers from 'node:timers'
    import { ReplicatedMap } from 'tutti/map'
    import { Simulation } from 'tutti/sim'
    const never = () => ({ unref: never })
    const fakes = { setTimeout: never, setInterval: never, setImmediate: never, queueMicrotask: never }
    Object.assign(timers, fakes)
    Object.assign(globalThis, fakes, { performance: { now: () => 0 }, process: Object.create(process, { nextTick: { value: never } }) })
    Date.now = () => 1e12
    const count = async group => (await ReplicatedMap.open(group, 'map')).increment('key')
    const group = await join('runtime', { ...options, log: { dir } })
    const sim = new Simulation()
    const simulated = await Promise.all(['a', 'b'].map(name => sim.join('runtime', { name, servers: 2 })))
    await sim.run(10_000)
    console.log(await count(group), await sim.until(count(simulated[0])))
    await group.leave()`
  expect(await run(program)).toBe('1 1')
})

test.runIf(isLinux)('a log writes, changes segments and takes checkpoints while the pool is blocked', async () => {
  const program = `
    import { execFileSync } from 'node:child_process'
    import { open, openSync, readdirSync } from 'node:fs'
    const state = { snapshot: () => 'state', restore() {} }
    const group = (await join('runtime', { ...options, state, log: { dir } })).on('message', () => {})
    execFileSync('mkfifo', [dir + '/fifo'])
    open(dir + '/fifo', 'r', () => {})
    const segments = new Set()
    for (let i = 0; i < 3; i++) {
      await group.send(new Uint8Array(300_000), { durable: true })
      for (const name of readdirSync(dir)) if (name.endsWith('.seg')) segments.add(name)
      await group.checkpoint()
    }
    console.log(segments.size)
    openSync(dir + '/fifo', 'w')
    await group.leave()`
  expect(await run(program)).toBe('3')
})

test("a log works under Node's permission model, or names the flag that it needs", async () => {
  const known = (...flags: string[]) => flags.filter(flag => process.allowedNodeEnvironmentFlags.has(flag))
  const [model] = known('--permission', '--experimental-permission')
  const program = `
    const group = await join('runtime', { ...options, log: { dir } })
    await group.send('hello', { durable: true })
    await group.leave()
    console.log(process.permission.has('worker'))`
  const flags = [model, '--allow-fs-read=*', '--allow-fs-write=*', ...known('--allow-net')]
  // Recent versions refuse a sync outside of a thread.
  const sync = 'fs.promises.open(process.execPath).then(file => file.sync()).catch(({ code }) => console.log(code))'
  const isRefused = execFileSync(process.execPath, [...flags, '--no-warnings', '-e', sync]).includes('ACCESS_DENIED')
  if (isRefused) await expect(run(program, ...flags)).rejects.toThrow('Start Node.js with --allow-worker')
  else expect(await run(program, ...flags)).toBe('false')
  expect(await run(program, ...flags, '--allow-worker')).toBe('true')
  if (flags.at(-1) !== '--allow-net') return
  const offline = [...flags.slice(0, -1), '--allow-worker']
  await expect(run(program, ...offline)).rejects.toThrow('Use --allow-net')
  await expect(run("\nawait join('runtime', options)", ...offline)).rejects.toThrow('Node.js with --allow-net')
})

test('only a log asks for a thread, and works if that fails to start', async () => {
  const program = `
    import { syncBuiltinESMExports } from 'node:module'
    import threads from 'node:worker_threads'
    threads.Worker = class extends threads.Worker {
      constructor() {
        console.log('thread')
        super('throw 1', { eval: true })
      }
    }
    syncBuiltinESMExports()
    for (const log of [undefined, { dir }]) {
      const group = await join('runtime', { ...options, log })
      await group.send('hello', { durable: group.hasLog })
      console.log('sent')
      await group.leave()
    }`
  expect(await run(program)).toBe('sent\nthread\nsent')
})
