import { afterAll, expect, it, vi } from 'vitest'
import { networkPortSuite } from './network-suite.js'

// Simulates a machine without koffi. Modules that other tests have loaded must be loaded again for that.
vi.resetModules()
vi.doMock('koffi', () => {
  throw new Error('not installed')
})
const { pairOf, sockets } = await import('./loopback.js')
const { openUdpNetwork } = await import('../../src/node/network/udp-network.js')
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

it.runIf(process.platform === 'linux')('a member on the same host gets a train of data as one unicast', async () => {
  const { a, b } = await pairOf({})
  const datagram = vi.fn()
  b.start({ datagram, failed: vi.fn(), refused: vi.fn(), overflowed: vi.fn() })
  a.reach([a.endpoint, b.endpoint], a.packetBytes, true)
  const train = new Uint8Array(40 * a.packetBytes)
  for (const mark of [1, 2]) a.multicast(train.fill(mark), 0, train.length, a.packetBytes, true)
  await expect
    .poll(() => datagram.mock.calls.map(([bytes, , isMulticast]) => [bytes.length, bytes.at(-1), isMulticast]))
    .toEqual([1, 2].map(mark => [train.length, mark, false]))
  await Promise.all([a.close(), b.close()])
})
