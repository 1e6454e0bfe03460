import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'tutti'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { TuttiError } from '../../src/base/errors.js'
import type { NetworkPort } from '../../src/base/ports.js'
import { PeerResolver } from '../../src/node/addresses/peer-resolver.js'
import { type MovingNetworkOptions, openMovingNetwork } from '../../src/node/network/moving-network.js'
import { openUdpNetwork } from '../../src/node/network/udp-network.js'
import { freePort, freeRange } from '../ports.js'
import { LOOPBACK, pairOf, sockets } from './loopback.js'
import { networkPortSuite } from './network-suite.js'

networkPortSuite('UDP with trains', () => pairOf({}))
networkPortSuite('UDP without trains', () => pairOf({ trains: false }))
networkPortSuite('UDP with small packets', () => pairOf({ packetBytes: 200 }))

async function pairOfPeers(address: string) {
  const peers = { interface: address, port: 0, peers: [] }
  const [a, b] = await Promise.all([openUdpNetwork(peers), openUdpNetwork(peers)])
  for (const port of [a, b]) port.reach([a.endpoint, b.endpoint])
  return { a, b }
}

networkPortSuite('UDP with peers', () => pairOfPeers('127.0.0.1'))
networkPortSuite('UDP with peers on IPv6', () => pairOfPeers('::1'))

// Linux has no IPv6 multicast on loopback, so this suite needs the name of another interface.
const interface6 = process.env.TUTTI_TEST_IPV6_INTERFACE
if (interface6) networkPortSuite('UDP on IPv6', () => pairOf({ interface: interface6, address: 'ff15::7474' }))

describe('opening a port', () => {
  const opened: NetworkPort[] = []
  const open = async (options: Partial<MovingNetworkOptions>) => {
    const port = await openMovingNetwork({ interface: '127.0.0.1', address: '239.1.2.3', port: freePort(), ...options })
    opened.push(port)
    return port
  }
  afterEach(async () => {
    await Promise.all(opened.splice(0).map(port => port.close()))
  })

  const refusal = async (options: Partial<MovingNetworkOptions>): Promise<{ code: string; message: string }> => {
    const error = await open(options).then(
      () => undefined,
      error => error,
    )
    expect(error).toBeInstanceOf(TuttiError)
    return error
  }

  it('accepts the name or the address of an interface', async () => {
    expect((await open({ interface: LOOPBACK })).endpoint.address).toBe('127.0.0.1')
    expect((await open({ interface: '127.0.0.1' })).endpoint.address).toBe('127.0.0.1')
    if (process.platform === 'darwin') return
    expect((await open({ interface: '127.0.0.9' })).endpoint.address).toBe('127.0.0.9')
  })

  it.runIf(existsSync('/proc/sys/net/core/rmem_max'))(
    'requests a large receive buffer, and warns about a small one',
    async () => {
      const warnings: string[] = []
      const warn = (message: string) => warnings.push(message)
      // Without privileges, the system's limit decides.
      const { receiveBufferBytes } = await open({ warn })
      const limit = Number(readFileSync('/proc/sys/net/core/rmem_max', 'utf8'))
      expect(receiveBufferBytes).toBeGreaterThanOrEqual(Math.min(limit, 8 << 20))
      expect(warnings.splice(0)).toHaveLength(receiveBufferBytes < 1 << 20 ? 1 : 0)
      expect((await open({ warn, receiveBufferBytes: 65536 })).receiveBufferBytes).toBeLessThan(1 << 20)
      expect(warnings).toEqual([expect.stringContaining('sysctl -w net.core.rmem_max=')])
    },
  )

  it('lists the available interfaces in the error about an unknown one', async () => {
    expect(await refusal({ interface: 'nix0' })).toMatchObject({
      code: 'ERR_TUTTI_INTERFACE',
      message: expect.stringMatching(/"nix0".* \(127\.0\.0\.1\)/),
    })
    expect(await refusal({ interface: '198.51.100.1' })).toMatchObject({ code: 'ERR_TUTTI_INTERFACE' })
  })

  it('refuses an interface without an address of the right IP version', async () => {
    expect(await refusal({ interface: '127.0.0.1', address: 'ff15::1' })).toMatchObject({ code: 'ERR_TUTTI_INTERFACE' })
  })

  it.each(['10.0.0.1', 'localhost', '', '239.1.2', 'fe80::1'])('refuses the group address "%s"', async address => {
    expect(await refusal({ address })).toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringContaining('multicast address such as 239.1.2.3'),
    })
  })

  it.each([{ port: 0 }, { port: 65536 }, { port: 1.5 }, { ttl: 256 }, { packetBytes: 10 }])(
    'refuses %j',
    async options => {
      expect(await refusal(options)).toMatchObject({ code: 'ERR_TUTTI_OPTION' })
    },
  )

  it('with peers, reports a range without a free port', async () => {
    const port = freeRange()
    for (let i = 0; i < 16; i++) expect((await open({ peers: [], port })).endpoint.port).toBe(port + i)
    expect(await refusal({ peers: [], port })).toMatchObject({
      code: 'ERR_TUTTI_ADDRESS_IN_USE',
      message: expect.stringContaining('choose another `port`'),
    })
  })

  it.runIf(process.platform === 'linux')('names the remedy for a missing multicast route', async () => {
    expect(await refusal({ interface: '::1', address: 'ff15::1' })).toMatchObject({
      code: 'ERR_TUTTI_NO_ROUTE',
      message: expect.stringMatching(/interface lo: .*choose another `interface`/),
    })
  })

  it('looks up the host names of peers, and finds this member among them', async () => {
    const peers = [freePort(), freePort()].map(port => ({ address: 'localhost', port }))
    const a = await open({ interface: undefined, peers, port: peers[0].port })
    expect(a.endpoint).toEqual({ address: '127.0.0.1', port: peers[0].port })
    const b = await open({ interface: undefined, peers, port: peers[1].port })
    const sender = new Promise<unknown>(resolve => {
      b.start({ datagram: (_, from) => resolve(from), failed: resolve, refused: () => {}, overflowed: () => {} })
    })
    a.start({ datagram: () => {}, failed: () => {}, refused: () => {}, overflowed: () => {} })
    a.multicast(Uint8Array.of(1), 0, 1)
    expect(await sender).toMatchObject(a.endpoint)
  })

  it("replaces a loopback address of this host's name if there are peers on other hosts", async () => {
    const peers = ['localhost', '10.9.9.9', '127.0.0.3'].map(address => ({ address, port: 7475 }))
    const resolver = new PeerResolver({ peers, interface: '127.0.0.9' })
    await resolver.first()
    expect(resolver.endpoints).toEqual(peers.slice(1))
    const addresses: string[] = []
    const setPeers = (found: typeof peers) => addresses.push(...found.map(({ address }) => address))
    resolver.follow({ endpoint: { address: '127.0.0.9', port: 7475 }, setPeers })
    resolver.close()
    expect(addresses).toEqual(['127.0.0.9', '10.9.9.9', '127.0.0.3'])
  })

  it('of an observer names the peer whose address cannot be found', async () => {
    expect(await refusal({ peers: [{ address: 'nowhere.invalid', port: 7475 }], isObserver: true })).toMatchObject({
      code: 'ERR_TUTTI_NETWORK',
      message: expect.stringMatching(/the peer "nowhere\.invalid" cannot be found \(E\w+\): check the name/),
    })
  })

  it.each([
    ['127.0.0.1', '::1'],
    ['::1', '127.0.0.1'],
  ])('refuses peers with different IP versions, %s and %s', async (...hosts) => {
    const peers = hosts.map(address => ({ address, port: 7475 }))
    expect(await refusal({ interface: undefined, peers })).toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringContaining('use only one IP version'),
    })
  })

  it.skipIf(process.platform === 'darwin')(
    'binds the address of this member in the list of peers, and never sends to it',
    async () => {
      const peers = [
        { address: '127.0.0.2', port: freePort() },
        { address: '127.0.0.3', port: freePort() },
      ]
      const a = await openUdpNetwork({ peers, port: peers[0].port })
      const b = await openUdpNetwork({ peers, port: peers[1].port })
      opened.push(a, b)
      expect(a.endpoint).toEqual(peers[0])
      const atA: number[] = []
      const hasArrived = new Promise(resolve => {
        a.start({
          datagram: bytes => atA.push(bytes[0]) && resolve(undefined),
          failed: resolve,
          refused: () => {},
          overflowed: () => {},
        })
      })
      b.start({
        datagram: () => b.multicast(Uint8Array.of(2), 0, 1),
        failed: () => {},
        refused: () => {},
        overflowed: () => {},
      })
      a.multicast(Uint8Array.of(1), 0, 1)
      await hasArrived
      expect(atA).toEqual([2])
    },
  )

  it.runIf(process.platform === 'linux')(
    'counts the datagrams that a full receive buffer dropped, but not the filtered own ones',
    { tags: 'slow' },
    async () => {
      const port = freePort()
      const [small, sender] = await Promise.all([open({ port, receiveBufferBytes: 65536 }), open({ port })])
      let received = 0
      const counted = new Promise<number>(resolve => {
        small.start({ datagram: () => received++, failed: () => {}, refused: () => {}, overflowed: resolve })
      })
      const ownOverflows: number[] = []
      sender.start({
        datagram: () => {},
        failed: () => {},
        refused: () => {},
        overflowed: lost => ownOverflows.push(lost),
      })
      const train = new Uint8Array(10 * sender.packetBytes)
      for (let i = 0; i < 200; i++) sender.multicast(train, 0, train.length)
      expect((await counted) + received).toBe(200)
      expect(ownOverflows).toEqual([])
    },
  )

  it('refuses a train that is too long', async () => {
    const port = await open({ packetBytes: 100 })
    expect(() => port.multicast(new Uint8Array(6401), 0, 6401)).toThrow(/a train is within its bounds/)
  })
})

describe.runIf(process.platform === 'linux')('closing a port', () => {
  const IN_USE = { code: 'ERR_TUTTI_ADDRESS_IN_USE' }
  let before: string[]
  beforeEach(() => {
    before = sockets()
  })

  it.each([{}, { trains: false }])('closes all sockets, %j', async options => {
    const { a, b } = await pairOf(options)
    a.start({ datagram: () => {}, failed: () => {}, refused: () => {}, overflowed: () => {} })
    a.multicast(new Uint8Array(20_000), 0, 20_000)
    expect(new Set(sockets()).size).toBe(new Set(before).size + 4)
    await Promise.all([a.close(), b.close()])
    expect(sockets()).toEqual(before)
  })

  it('leaves no socket open after a failed start', async () => {
    const taken = await openUdpNetwork({ interface: '127.0.0.1', port: 65_535, peers: [] })
    await expect(
      openUdpNetwork({ interface: '127.0.0.1', port: taken.endpoint.port, peers: [] }),
    ).rejects.toMatchObject(IN_USE)
    await taken.close()
    // This start fails only when its sending socket is open.
    const [address, port] = ['239.1.1.1', freePort()]
    const exclusive = createSocket('udp4').bind(port, address)
    await once(exclusive, 'listening')
    await expect(openUdpNetwork({ interface: '127.0.0.1', address, port })).rejects.toMatchObject(IN_USE)
    await once(exclusive.close(), 'close')
    await expect(openUdpNetwork({ interface: '::1', address: 'ff1f::1', port: 0 })).rejects.toThrow()
    await expect(join('orders', { interface: '127.0.0.1', port: freePort(), faults: 'los=0.1' })).rejects.toThrow('los')
    expect(sockets()).toEqual(before)
  })
})
