import { Socket } from 'node:dgram'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Server } from 'node:net'
import os from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { NoLink } from '../../src/node/addresses/interface-choice.js'
import { defaultInterface, interfaceAddresses, namedInterface, scoped } from '../../src/node/addresses/interfaces.js'
import { isTaken } from '../../src/node/addresses/port-range.js'
import { POOL_CALLS } from '../../src/node/files/file-calls.js'
import { openDirectory } from '../../src/node/files/file-disk.js'
import { FileThread } from '../../src/node/files/file-thread.js'
import { FailureReports } from '../../src/node/network/failure-reports.js'
import { openMovingNetwork } from '../../src/node/network/moving-network.js'
import { sockFprog } from '../../src/node/sockets/native-socket.js'
import { explain } from '../../src/node/sockets/socket-errors.js'
import { multicastInterface, openSocket } from '../../src/node/sockets/udp-socket.js'
import { temporaryDirectory } from '../compat/loopback.js'
import { freePort } from '../ports.js'

/** These tests imitate other systems, after the sources of libuv and of the macOS kernel. */

const { platform } = process
const pretend = (value: NodeJS.Platform) => Object.defineProperty(process, 'platform', { value })
const failure = (code: string) => Object.assign(new Error(code), { code })
const loopback = namedInterface('127.0.0.1', 4, interfaceAddresses())

function listInterfaces(interfaces: Record<string, Partial<os.NetworkInterfaceInfo>[]>) {
  const spy = vi.spyOn(os, 'networkInterfaces').mockReturnValue(interfaces as never)
  syncBuiltinESMExports()
  return spy
}

afterEach(() => {
  pretend(platform)
  vi.useRealTimers()
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

test('a socket asks for smaller buffers until the system agrees', async () => {
  const granted: number[] = []
  for (const call of ['setRecvBufferSize', 'setSendBufferSize'] as const)
    vi.spyOn(Socket.prototype, call).mockImplementation(bytes => {
      if (bytes > 4_000_000) throw failure('ERR_SOCKET_BUFFER_SIZE')
      granted.push(bytes)
    })
  const plan = { at: loopback, address: '127.0.0.1', port: 0, shared: false, libc: undefined }
  await (await openSocket({ ...plan, receiveBufferBytes: 8 << 20 })).promised.close()
  expect(granted).toEqual([3_538_944, 3_145_728])
})

test.skipIf(platform === 'win32')('without /proc, a directory with a long path can be locked', async () => {
  const root = mkdtempSync(join(os.tmpdir(), 'tutti-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const dir = join(root, 'x'.repeat(120))
  pretend('darwin')
  const disk = await openDirectory(dir)
  expect(readdirSync(os.tmpdir())).not.toContain(readdirSync(dir)[0])
  await expect(openDirectory(dir)).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
  await disk.release()
  expect(readdirSync(dir)).toEqual([])
})

test('without /proc, the route decides the interface, not the order of the list', async () => {
  pretend('darwin')
  listInterfaces({ vmnet: [{ address: '127.0.0.9' }], en0: [{ address: '127.0.0.1' }] })
  const { connect } = Socket.prototype
  vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, port) {
    Reflect.apply(connect, this, [port, '127.0.0.1'])
  })
  expect((await defaultInterface(4)).name).toBe('en0')
})

test('a port outlives failures to list the interfaces, and reports a lasting one', async () => {
  const list = listInterfaces({ en0: [{ address: '127.0.0.1' }] })
  const port = await openMovingNetwork({ interface: '127.0.0.1', port: freePort(), peers: [] })
  onTestFinished(() => port.close())
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  const failed = vi.fn()
  port.start({ datagram: () => {}, failed, refused: () => {}, overflowed: () => {} })
  list.mockImplementation(() => {
    throw failure('EMFILE')
  })
  await vi.advanceTimersByTimeAsync(2_000)
  expect(failed).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(8_000)
  expect(failed).toHaveBeenCalledExactlyOnceWith(failure('EMFILE'))
})

test('a sandbox without netlink is named', async () => {
  pretend('linux')
  listInterfaces({}).mockImplementation(() => {
    throw Object.assign(failure('ERR_SYSTEM_ERROR'), { errno: os.constants.errno.EAFNOSUPPORT })
  })
  await expect(defaultInterface(4)).rejects.toThrow('add AF_NETLINK')
})

async function openPort(options = {}) {
  const port = await openMovingNetwork({ interface: '127.0.0.1', port: freePort(), peers: [], ...options })
  onTestFinished(() => port.close())
  const listen = vi.spyOn(Socket.prototype, 'on')
  const handler = {
    datagram: vi.fn(),
    failed: vi.fn(),
    moved: vi.fn(),
    resized: vi.fn(),
    refused() {},
    overflowed() {},
  }
  port.start(handler)
  return { port, handler, socket: listen.mock.contexts[0] as Socket }
}

test('a socket that macOS has made defunct is replaced at the same endpoint', { tags: 'slow' }, async () => {
  const { port, handler, socket } = await openPort()
  const { endpoint } = port
  socket.emit('error', failure('EPIPE'))
  await expect.poll(() => handler.resized).toHaveBeenCalled()
  expect(() => socket.address()).toThrow('Not running')
  port.unicast(endpoint, new Uint8Array(40), 0, 40)
  await expect.poll(() => handler.datagram).toHaveBeenCalled()
  expect(handler.moved).not.toHaveBeenCalled()
})

test('a link that is down is reported once, in place of its failed sends', async () => {
  const up = { en0: [{ address: '127.0.0.1' }] }
  const list = listInterfaces(up)
  const onLinkChanged = vi.fn()
  const { port, handler, socket } = await openPort({ interface: 'en0', onLinkChanged })
  list.mockReturnValue({})
  socket.emit('error', failure('ENETDOWN'))
  const problem = port.linkProblem
  expect(problem).toMatch('the link of en0 is down')
  list.mockReturnValue(up as never)
  await expect.poll(() => onLinkChanged.mock.calls).toEqual([[problem], [undefined]])
  expect(handler.failed).not.toHaveBeenCalled()
})

test('on Windows, an IPv6 zone is the number of the interface', async () => {
  pretend('win32')
  listInterfaces({
    'Wi-Fi': [
      { family: 'IPv6', address: 'fd00::1', scopeid: 0 },
      { family: 'IPv6', address: 'fe80::1', scopeid: 12 },
    ],
  })
  const at = namedInterface('fd00::1', 6, interfaceAddresses())
  expect([multicastInterface(at), scoped('ff12::1', at)]).toEqual(['::%12', 'ff12::1%12'])
})

test('a forbidden port is skipped only on Windows, which reserves ranges', () => {
  pretend('linux')
  expect(isTaken(failure('EACCES'))).toBe(false)
  pretend('win32')
  expect(isTaken(failure('EACCES'))).toBe(true)
})

test.each([
  ['linux', 'EHOSTUNREACH', 'ip route add'],
  ['linux', 'ENOBUFS', 'net.core.optmem_max'],
  ['darwin', 'EHOSTUNREACH', 'Local Network'],
  ['darwin', 'EADDRNOTAVAIL', 'alias 127.0.0.2'],
  ['win32', 'EADDRNOTAVAIL', 'ipconfig'],
  ['win32', 'EACCES', 'excludedportrange'],
] as const)('on %s, the remedy for %s names %s', (system, code, remedy) => {
  pretend(system)
  const opening = { at: { ...loopback, address: '127.0.0.2' }, group: '239.1.2.3', port: 7475 }
  expect(explain(failure(code), opening).message).toContain(remedy)
})

test('an IPv6 address that cannot be bound is awaited, and an IPv4 address is not', () => {
  const errorOf = (family: 4 | 6, address: string) =>
    explain(failure('EADDRNOTAVAIL'), { at: { ...loopback, family, address }, group: undefined, port: 7475 })
  const errors = [errorOf(6, 'fd00::1'), errorOf(4, '10.0.0.1')]
  expect(errors.map(error => error instanceof NoLink)).toEqual([true, false])
  expect(errors.join()).not.toContain('undefined')
})

test('on macOS, a failed send names the permission', () => {
  pretend('darwin')
  const report = vi.fn()
  new FailureReports(report, () => '').add(failure('EHOSTUNREACH'))
  expect(report.mock.calls[0][0].message).toContain('Local Network')
})

test('a host that is switched off is reported once, with both possible causes', () => {
  pretend('darwin')
  vi.useFakeTimers({ toFake: ['performance'] })
  const messages: string[] = []
  const reports = new FailureReports(
    ({ message }) => messages.push(message),
    () => '',
  )
  for (const code of ['EHOSTDOWN', 'EHOSTUNREACH', 'EHOSTDOWN', 'EHOSTUNREACH']) {
    reports.add(Object.assign(failure(code), { address: '10.0.0.7' }))
    vi.advanceTimersByTime(2_000)
  }
  expect(messages).toEqual([expect.stringMatching(/switched off.*Local Network/)])
})

test.runIf(platform !== 'win32')('a log on a file system without sockets names the cause', async () => {
  vi.spyOn(Server.prototype, 'listen').mockImplementationOnce(function () {
    process.nextTick(() => this.emit('error', failure('ENOTSUP')))
    return this
  })
  await expect(openDirectory(temporaryDirectory())).rejects.toThrow('Put the log on another file system')
})

test('a log names --allow-worker if the permission model refuses to sync it', async () => {
  vi.spyOn(FileThread, 'start').mockResolvedValue(undefined)
  const { call } = POOL_CALLS
  vi.spyOn(POOL_CALLS, 'call').mockImplementation((name, ...args) =>
    name === 'fsync' ? Promise.reject(failure('ERR_ACCESS_DENIED')) : call(name, ...args),
  )
  Object.assign(process, { permission: {} })
  onTestFinished(() => void delete process.permission)
  await expect(openDirectory(temporaryDirectory(), true)).rejects.toThrow('Start Node.js with --allow-worker')
})

test.runIf(os.endianness() === 'LE')('the description of a filter follows the size of a pointer', () => {
  expect(Buffer.from(sockFprog(6, 0x1234, 4)).toString('hex')).toBe('0600000034120000')
  expect(Buffer.from(sockFprog(6, 0x1234, 8)).toString('hex')).toBe('06000000000000003412000000000000')
})

test('members of one host resubscribe each second once a host joins whose multicast they miss', async () => {
  listInterfaces({ en0: [{ address: '127.0.0.1' }] })
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'], now: 0 })
  const { port } = await openPort({ peers: undefined, address: '239.255.77.1' })
  const drop = vi.spyOn(Socket.prototype, 'dropMembership')
  const local = [port.endpoint, { address: '127.0.0.1', port: 9 }]
  port.reach(local)
  await vi.advanceTimersByTimeAsync(8_500)
  expect(drop).not.toHaveBeenCalled()
  port.reach([...local, { address: '127.0.0.9', port: 9 }])
  await vi.advanceTimersByTimeAsync(2_000)
  expect(drop).toHaveBeenCalledTimes(2)
})

test('a port resubscribes only while it has its address', async () => {
  const linked = { en0: [{ address: '127.0.0.1' }] }
  listInterfaces(linked)
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'], now: 0 })
  await openPort({ peers: undefined, address: '239.255.77.1', interface: 'en0' })
  const drop = vi.spyOn(Socket.prototype, 'dropMembership')
  listInterfaces({})
  await vi.advanceTimersByTimeAsync(4_500)
  expect(drop).not.toHaveBeenCalled()
  listInterfaces(linked)
  await vi.advanceTimersByTimeAsync(1_000)
  expect(drop).toHaveBeenCalledOnce()
})
