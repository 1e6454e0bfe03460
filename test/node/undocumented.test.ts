// Each test states an assumption from docs/internals/undocumented.md. Most fail in silence in the product: it only
// becomes slower, or misjudges its memory.
import { execFileSync } from 'node:child_process'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { getHeapSpaceStatistics } from 'node:v8'
import { describe, expect, onTestFinished, test } from 'vitest'
import { FastBuffer, type TextBuffer } from '../../src/base/copies.js'
import { loadNative } from '../../src/node/sockets/native-socket.js'
import { handleOf } from '../../src/node/sockets/socket-watcher.js'

const libc = await loadNative()
const isLinux = process.platform === 'linux'

async function open(): Promise<Socket> {
  const socket = createSocket({ type: 'udp4', lookup: (address, _, done) => done(null, address, 4) })
  const listening = once(socket, 'listening')
  socket.bind(0, '127.0.0.1')
  await listening
  onTestFinished(() => void socket.close())
  return socket
}

/** The datagrams arrive while no JavaScript runs. */
function sendAndStall(from: Socket, to: Socket, count: number): void {
  for (let i = 0; i < count; i++) from.send('x', to.address().port, '127.0.0.1')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
}

const run = (flags: string[], program: string, stdout: 'pipe' | number = 'pipe') =>
  execFileSync(process.execPath, [...flags, '-e', program], { encoding: 'utf8', stdio: ['ignore', stdout, 'inherit'] })

describe.runIf(isLinux)('dgram', () => {
  test('sends at once if `lookup` answers at once, and reads 32 datagrams in a turn', async () => {
    const [sender, receiver] = [await open(), await open()]
    let count = 0
    receiver.on('message', () => count++)
    await nextTurn()
    sendAndStall(sender, receiver, 40)
    await nextTurn()
    expect(count).toBe(32)
  })

  test('has a handle that stops and resumes its reading', async () => {
    const [sender, receiver] = [await open(), await open()]
    let count = 0
    receiver.on('message', () => count++)
    handleOf(receiver)!.recvStop()
    sendAndStall(sender, receiver, 1)
    for (let i = 0; i < 2; i++) await nextTurn()
    expect(count).toBe(0)
    handleOf(receiver)!.recvStart()
    await once(receiver, 'message')
  })
})

describe.runIf(libc)('koffi', () => {
  test('reports a readable socket with the status 0, in each turn until it is read', async () => {
    const [sender, receiver] = [await open(), await open()]
    const handle = handleOf(receiver)!
    handle.recvStop()
    const fd = libc!.fcntl(Reflect.get(handle, 'fd'), 0, 0)
    const statuses: number[] = []
    await nextTurn()
    const watcher = libc!.watch(fd, { readable: true }, status => statuses.push(status))
    sendAndStall(sender, receiver, 1)
    for (let i = 0; i < 3; i++) await nextTurn()
    watcher.close()
    libc!.close(fd)
    expect(statuses).toEqual([0, 0, 0])
  })

  test('gives the address of a small array, which no collection changes', () => {
    const bytes = new Uint8Array(16)
    const address = libc!.addressOf(bytes)
    for (let i = 0; i < 200; i++) Array.from({ length: 10_000 }, () => ({ i }))
    expect([libc!.addressOf(bytes), libc!.addressOf(bytes.subarray(4))]).toEqual([address, address + 4])
  })
})

describe('Buffer', () => {
  test('has a species that makes a view of existing memory', () => {
    const memory = Uint8Array.of(1, 2, 3).buffer
    const view = new FastBuffer(memory, 1, 2)
    expect([Buffer.isBuffer(view), view.buffer === memory, [...view]]).toEqual([true, true, [2, 3]])
    expect([Buffer.alloc(1), new Uint8Array(1)].map(each => each instanceof FastBuffer)).toEqual([true, false])
  })

  test('has methods that read and write text like `toString` and `write`', () => {
    const bytes = Buffer.alloc(12) as TextBuffer
    expect(bytes.utf8Write('\ufeffé\ud800€', 1, 10)).toBe(8)
    expect([bytes.utf8Slice(1, 9), bytes.latin1Slice(4, 6)]).toEqual(['\ufeffé\ufffd', 'Ã©'])
  })
})

test("V8's young generation is called new_space, and its limit of three semi-spaces counts towards the heap's", () => {
  expect(getHeapSpaceStatistics().map(space => space.space_name)).toContain('new_space')
  const flags = ['--max-old-space-size=100', '--max-semi-space-size=8']
  expect(run(flags, 'console.log(String(v8.getHeapStatistics().heap_size_limit / 2 ** 20))')).toBe('124\n')
})

test('standard output writes to a file through `_write`', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tutti-'))
  const fd = openSync(join(folder, 'out'), 'w')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  run([], `process.stdout._write = chunk => fs.writeSync(1, 'own ' + chunk); console.log('line')`, fd)
  closeSync(fd)
  expect(readFileSync(join(folder, 'out'), 'utf8')).toBe('own line\n')
})
