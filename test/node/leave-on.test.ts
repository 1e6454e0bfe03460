import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { freePort } from '../ports.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** A member that has other work, so it does not end by itself. It receives SIGTERM from itself. */
const program = `
  import { join } from 'tutti'
  const group = await join('leave-on', { interface: '127.0.0.1', port: PORT, leaveOn: ['SIGTERM'] })
  group.on('left', () => console.log('left as process', process.pid))
  setInterval(() => {}, 1_000)
  process.kill(process.pid, 'SIGTERM')
`

const children: ChildProcess[] = []
afterAll(() => {
  for (const child of children) child.kill('SIGKILL')
})

/** Runs a program to its end, with a port of its own in place of PORT. */
async function run(program: string, command: string, ...args: string[]) {
  const script = program.replace('PORT', String(freePort()))
  const child = spawn(command, [...args, '--input-type=module', '-e', script], { cwd: root })
  children.push(child)
  let output = ''
  child.stdout.setEncoding('utf8').on('data', text => {
    output += text
  })
  const [code, signal] = await once(child, 'close')
  return { output, code, signal }
}

const posix = test.concurrent.skipIf(process.platform === 'win32')

posix('a member leaves on a signal, which then ends the process', async () => {
  expect(await run(program, process.execPath)).toMatchObject({
    output: expect.stringMatching(/^left/),
    signal: 'SIGTERM',
  })
})

posix('the signal ends the process beside a listener like that of signal-exit', { tags: 'slow' }, async () => {
  const hook = `
    globalThis[Symbol.for('signal-exit emitter')] = { count: 1 }
    process.on('SIGTERM', function listener() {
      if (process.listenerCount('SIGTERM') > 1) return
      process.off('SIGTERM', listener)
      console.log('hook')
      process.kill(process.pid, 'SIGTERM')
    })`
  expect(await run(hook + program, process.execPath)).toMatchObject({
    output: expect.stringMatching(/^left.*\nhook\n$/),
    signal: 'SIGTERM',
  })
})

posix('a listener that the application added with `once` finishes its shutdown', { tags: 'slow' }, async () => {
  const handler = `process.once('SIGTERM', () => group.on('left', () => setTimeout(() => process.exit(7), 50)))`
  expect(await run(handler + program, process.execPath)).toMatchObject({ code: 7 })
})

test.concurrent('on Windows, the process exits with the number of the signal', { tags: 'slow' }, async () => {
  const emit = `Object.defineProperty(process, 'platform', { value: 'win32' }).emit('SIGTERM', 'SIGTERM')`
  expect(await run(program.replace(/process\.kill.*/, emit), process.execPath)).toMatchObject({ code: 143 })
})

posix('a member that is still joining leaves too', { tags: 'slow' }, async () => {
  const joining = `
    import { join } from 'tutti'
    const stop = () => process.kill(process.pid, 'SIGTERM')
    // With this listener, the signal does not end the process.
    process.on('SIGTERM', () => {})
    join('leave-on', { interface: '127.0.0.1', port: PORT, expect: 2, leaveOn: ['SIGTERM'], waiting: stop })
      .catch(({ code }) => console.log(code))
  `
  expect(await run(joining, process.execPath)).toEqual({ output: 'ERR_TUTTI_LEFT\n', code: 0, signal: null })
})

test.concurrent('join warns in a worker thread, which receives no signals', { tags: 'slow' }, async () => {
  const inWorker = `
    const { parentPort } = require('node:worker_threads')
    process.on('warning', ({ message }) => parentPort.postMessage(message))
    require('tutti').join('leave-on', { interface: '127.0.0.1', port: PORT, leaveOn: ['SIGTERM'] }).then(group => group.leave())
  `
  const main = `
    import { Worker } from 'node:worker_threads'
    new Worker(${JSON.stringify(inWorker)}, { eval: true, execArgv: [] }).on('message', console.log)
  `
  expect((await run(main, process.execPath)).output).toMatch(/: join ignores the option leaveOn: a worker thread/m)
})

test.concurrent.skipIf(process.getuid?.() !== 0)(
  'the same for the first process of a container (root)',
  { tags: 'slow' },
  async () => {
    const ended = await run(program, 'unshare', '--pid', '--fork', '--kill-child', process.execPath)
    expect(ended).toEqual({ output: 'left as process 1\n', code: 143, signal: null })
  },
)
