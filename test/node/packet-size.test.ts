import { readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { interfaceAddresses, namedInterface } from '../../src/node/addresses/interfaces.js'
import { readMtu } from '../../src/node/addresses/mtu.js'
import { PacketSize } from '../../src/node/addresses/packet-size.js'
import { openUdpNetwork } from '../../src/node/network/udp-network.js'
import type { UdpNetworkOptions } from '../../src/node/network/udp-options.js'
import { loadNative, NativeSocket } from '../../src/node/sockets/native-socket.js'
import { freePort } from '../ports.js'

const loopback = namedInterface('127.0.0.1', 4, interfaceAddresses())
const libc = await loadNative()

describe('the size of packets', () => {
  const sizeOf = (options: Partial<UdpNetworkOptions>, read: () => number | undefined, family: 4 | 6 = 4) =>
    new PacketSize({ port: 1, ...options }, { ...loopback, name: 'eth0:1', family }, read)

  it.each([
    [{}, 4, 1500, 1400],
    [{}, 4, 1420, 1392],
    [{}, 6, 1280, 1232],
    [{}, 4, undefined, 1400],
    [{}, 4, 576, 548],
    [{}, 4, 68, 512],
    [{ isSealed: true }, 4, 576, 560],
    [{ isObserver: true }, 4, 576, 1400],
    [{ packetBytes: 600 }, 4, 1500, 600],
    [{ packetBytes: 8972 }, 4, 9000, 8972],
    [{ packetBytes: 8972 }, 4, 1500, 1472],
  ] as const)('with %j, IPv%i and an MTU of %s is %i', (options, family, mtu, bytes) => {
    expect(sizeOf(options, () => mtu, family).bytes).toBe(bytes)
  })

  it('follows the MTU, outlasts a failure to read it, and warns once when it falls', () => {
    const mtus = [1500, 1280, undefined, 1280, 9000]
    const warn = vi.fn()
    const size = sizeOf({ warn }, () => mtus.shift())
    const sizes = [...mtus].map(() => {
      size.follow(undefined)
      return size.bytes
    })
    expect(sizes).toEqual([1252, 1252, 1252, 1400])
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('on eth0 has fallen to 1280'))
  })

  it('has a remedy also where the MTU is unknown', () => {
    expect(sizeOf({}, () => undefined, 6).remedy).toContain('set `packetBytes` to the MTU minus 48')
  })
})

describe.runIf(libc)('on Linux', () => {
  it('an address with a label has the MTU of its device, with and without FFI', () => {
    const native = new NativeSocket(libc!, 4)
    onTestFinished(() => native.abandon())
    const mtu = Number(readFileSync('/sys/class/net/lo/mtu', 'utf8'))
    const at = { ...loopback, name: 'lo:1' }
    expect([readMtu(at, native, ['127.0.0.2']), readMtu(at, undefined, undefined)]).toEqual([mtu, mtu])
    expect(readMtu({ ...at, name: 'absent' }, native, undefined)).toBeUndefined()
  })

  it('a port follows the MTU, and names it if the system refuses a packet as too large', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
    const port = await openUdpNetwork({ interface: '127.0.0.1', port: freePort(), peers: [] })
    onTestFinished(async () => {
      await port.close()
      vi.restoreAllMocks()
      vi.useRealTimers()
    })
    const failed = vi.fn()
    const resized = vi.fn()
    port.start({ datagram: () => {}, resized, failed, refused: () => {}, overflowed: () => {} })
    vi.spyOn(NativeSocket.prototype, 'mtuOf').mockReturnValue(1280)
    vi.advanceTimersByTime(3_000)
    expect(port.packetBytes).toBe(1252)
    expect(resized).toHaveBeenCalledOnce()
    vi.spyOn(libc!, 'sendto').mockReturnValue(-1)
    vi.spyOn(libc!, 'errno').mockReturnValue(constants.errno.EMSGSIZE)
    port.unicast(port.endpoint, new Uint8Array(1400), 0, 1400, 1400)
    expect(failed.mock.calls[0][0].message).toMatch(/EMSGSIZE.* MTU is 1280: set `packetBytes` to 1252 or less/)
  })

  it('a port sends no trains if the system accepts UDP_SEGMENT and ignores it', async () => {
    onTestFinished(() => void vi.restoreAllMocks())
    vi.spyOn(libc!, 'setsockopt').mockReturnValue(0)
    const port = await openUdpNetwork({ interface: '127.0.0.1', port: freePort(), peers: [] })
    await port.close()
    expect(port.path).toBe('datagrams')
  })
})
