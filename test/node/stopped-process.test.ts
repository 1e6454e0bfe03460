import { spawn } from 'node:child_process'
import { on } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { NodeHost } from '../../src/node/process/node-host.js'
import { freeRange } from '../ports.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

test('the register lists a member under each of its keys, until it takes others', () => {
  const [host, port] = [new NodeHost(), freeRange()]
  const [a, b] = ['a', 'b'].map(digit => `${digit}${process.pid}`)
  const register = (...keys: string[]) => host.register(keys, port, error => expect.unreachable(error.message))
  const listed = () => [a, b].map(key => new NodeHost().residents([key]))
  register(a, b)
  expect(listed()).toEqual(Array(2).fill([{ port, pid: process.pid }]))
  register(b)
  expect(listed()).toEqual([[], [{ port, pid: process.pid }]])
  register()
  expect(listed()).toEqual([[], []])
})

/** Starts a process that writes its name into a map. `next` gives its reports of waits, and then the keys. */
function start(name: string, port: number) {
  const program = `
    import { join } from 'tutti'
    import { ReplicatedMap } from 'tutti/map'
    const group = await join('stopped', { name: '${name}', interface: '127.0.0.1', port: ${port} })
    const map = await ReplicatedMap.open(group.on('waiting', ({ remedy }) => process.send(remedy)), 'names')
    await map.set('${name}', 1)
    process.send([...map.keys()].join())`
  const stdio = ['ignore', 'ignore', 'ignore', 'ipc'] as const
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { cwd: root, stdio: [...stdio] })
  const messages = on(child, 'message')
  onTestFinished(() => void child.kill('SIGKILL'))
  return { child, next: async (): Promise<string> => (await messages.next()).value[0] }
}

test.skipIf(process.platform === 'win32').each([
  ['SIGCONT', 'a,b'],
  ['SIGKILL', 'b'],
] as const)('a new process names a stopped one, and writes only after %s', { tags: 'slow' }, async (signal, keys) => {
  const port = freeRange()
  const a = start('a', port)
  expect(await a.next()).toBe('a')
  a.child.kill('SIGSTOP')
  const b = start('b', port)
  expect(await b.next()).toContain(`the process ${a.child.pid} (UDP port`)
  a.child.kill(signal)
  expect(await b.next()).toBe(keys)
})
