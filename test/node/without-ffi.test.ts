import { afterAll, expect, it, vi } from 'vitest'
import { networkPortSuite } from './network-suite.js'

// Simulates a machine without koffi. Modules that other tests have loaded must be loaded again for that.
vi.resetModules()
vi.doMock('koffi', () => {
  throw new Error('not installed')
})
const { pairOf, sockets } = await import('./loopback.js')
const { openUdpNetwork } = await import('../../src/node/udp-network.js')
afterAll(() => {
  vi.doUnmock('koffi')
  vi.resetModules()
})

networkPortSuite('UDP, without FFI', () => pairOf({}))

it.runIf(process.platform === 'linux')('a network port that cannot bind its socket closes it', async () => {
  const before = sockets()
  const taken = await openUdpNetwork({ interface: '::1', port: 65_535, peers: [] })
  await expect(openUdpNetwork({ interface: '::1', port: taken.endpoint.port, peers: [] })).rejects.toThrow()
  await taken.close()
  expect(sockets()).toEqual(before)
})

it('a network port without FFI sends each packet as its own datagram', async () => {
  const { a, b } = await pairOf({})
  expect(a.path).toBe('datagrams')
  await Promise.all([a.close(), b.close()])
})
