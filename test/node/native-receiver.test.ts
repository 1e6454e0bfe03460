import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { constants } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import * as fc from 'fast-check'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { NetworkHandler } from '../../src/base/ports.js'
import { interfaceAddresses } from '../../src/node/addresses/interfaces.js'
import { openUdpNetwork, type UdpNetwork, type UdpNetworkOptions } from '../../src/node/network/udp-network.js'
import { NodeClock } from '../../src/node/process/node-clock.js'
import { loadNative } from '../../src/node/sockets/native-socket.js'
import { PollPolicy } from '../../src/node/sockets/poll-policy.js'
import { HEADER_BYTES, lengthOf, writeU16 } from '../../src/wire/header.js'
import { freePort } from '../ports.js'
import { SOAK } from '../tier.js'
import { sockets } from './loopback.js'

const libc = await loadNative()
const ENOSYS = 38
const HAS_IPV6 = interfaceAddresses().some(({ address }) => address === '::1')
const QUIET = { failed: () => {}, refused: () => {}, overflowed: () => {} }

afterEach(() => {
  vi.restoreAllMocks()
})

async function open(options: Partial<UdpNetworkOptions>, datagram: NetworkHandler['datagram'] = () => {}) {
  const port = await openUdpNetwork({ interface: '127.0.0.1', port: 0, peers: [], ...options })
  port.start({ datagram, ...QUIET })
  onTestFinished(() => port.close())
  return port
}

async function openDgram(address: string): Promise<Socket> {
  const socket = createSocket({ type: address.includes(':') ? 'udp6' : 'udp4', recvBufferSize: 1 << 20 })
  await once(socket.bind(0, address), 'listening')
  onTestFinished(() => void socket.close())
  return socket
}

/** Bytes that differ from datagram to datagram. A packet states its own length; other bytes state none. */
function bytesOf(length: number, isPacket: boolean, mark: number): Uint8Array {
  const bytes = new Uint8Array(length).fill(mark)
  if (length >= HEADER_BYTES) writeU16(bytes, 14, isPacket ? length : 0)
  if (length > 0) bytes[length - 1] = ~mark
  return bytes
}

/** Cuts a train at the lengths that its packets state, as the engine does. */
function cut(datagram: Uint8Array): Uint8Array[] {
  const length = datagram.length >= HEADER_BYTES ? lengthOf(datagram, 0) : 0
  if (length === 0 || length >= datagram.length) return [datagram]
  return [datagram.subarray(0, length), ...cut(datagram.subarray(length))]
}

const textOf = (port: number, bytes: Uint8Array) => `${port} ${Buffer.from(bytes).toString('base64')}`

describe.runIf(libc)('batched reading', () => {
  const shapes = [
    ['127.0.0.1', 1_400, true],
    ['127.0.0.1', 1_400, false],
    ['127.0.0.1', 512, true],
    ['127.0.0.1', 8_972, false],
    ...(HAS_IPV6 ? [['::1', 1_400, true] as const, ['::1', 1_232, false] as const] : []),
  ] as const

  test.each(shapes)(
    'gets what dgram gets: %s, packets of %i bytes, GRO %s',
    { tags: 'slow' },
    async (address, packetBytes, trains) => {
      const got: { port: number; bytes: Uint8Array }[] = []
      const expected: string[] = []
      let joined = 0
      const receiver = await open({ interface: address, packetBytes, trains }, (bytes, from, _, slab) => {
        // The bytes are compared later, so the port must not have written to them again.
        slab!.hold()
        expect(from.address).toBe(address)
        got.push(...cut(bytes).map(bytes => ({ port: from.port, bytes })))
        if (cut(bytes).length > 1) joined++
      })
      const plain = await openDgram(address)
      plain.on('message', (bytes, from) => expected.push(textOf(from.port, bytes)))
      const senders = await Promise.all([0, 1, 2].map(() => open({ interface: address, packetBytes })))
      const targets = [receiver.endpoint, { address, port: plain.address().port }]

      const length = fc.oneof(
        { arbitrary: fc.constant(packetBytes), weight: 6 },
        { arbitrary: fc.integer({ min: 1, max: packetBytes + 1 }), weight: 3 },
        { arbitrary: fc.constantFrom(HEADER_BYTES, 16_384, 16_385, 65_507), weight: 1 },
        { arbitrary: fc.integer({ min: 1, max: 65_507 }), weight: 1 },
      )
      const isPacket = fc.nat(9).map(Boolean)
      const burst = fc.record({
        sender: fc.nat(2),
        length,
        isPacket,
        count: fc.integer({ min: 1, max: 12 }),
        isTrain: fc.boolean(),
      })
      let mark = 0
      const property = fc.property(fc.array(burst, { minLength: 1, maxLength: 12, size: 'max' }), async bursts => {
        let sent = 0
        // No more than an unprivileged socket holds.
        let room = 300_000
        for (const { sender, length, isPacket, count, isTrain } of bursts) {
          const cost = 2 * length + 1_024
          const all = Array.from({ length: Math.min(count, room / cost) }, () => bytesOf(length, isPacket, mark++))
          room -= all.length * cost
          const isOneCall =
            isTrain && isPacket && length === packetBytes && all.length > 0 && all.length * length < 65_000
          for (const bytes of isOneCall ? [Buffer.concat(all)] : all)
            for (const to of targets) senders[sender].unicast(to, bytes, 0, bytes.length, length)
          sent += all.length
        }
        await expect.poll(() => Math.min(got.length, expected.length), { interval: 1 }).toBeGreaterThanOrEqual(sent)
        expect(got.splice(0).map(({ port, bytes }) => textOf(port, bytes))).toEqual(expected.splice(0))
      })
      await fc.assert(property, { seed: 48, numRuns: SOAK ? 3_000 : 150 })
      expect(joined).toBeGreaterThan(0)
      expect(receiver.readPath).not.toBe('datagrams')
    },
  )

  test('delivers an empty datagram, and tells which datagram is the last one that waits', async () => {
    const got: [number, boolean | undefined][] = []
    const { endpoint } = await open({}, (bytes, _from, _multicast, _slab, isLast) => got.push([bytes.length, isLast]))
    const sender = await open({})
    for (const length of [40, 0, 50]) sender.unicast(endpoint, new Uint8Array(new ArrayBuffer(100)), 0, length)
    await expect.poll(() => got.map(String)).toEqual(['40,false', '0,false', '50,true'])
  })

  test('knows how long each packet of a train has waited', { tags: 'slow' }, async () => {
    let waits: number[] = []
    const receiver: UdpNetwork = await open({}, bytes => {
      waits = cut(bytes).map((_, packet) => receiver.waitedMs(packet))
    })
    const sender = await open({})
    const sendApart = async () => {
      waits = []
      for (let i = 0; i < 2; i++) {
        sender.unicast(receiver.endpoint, bytesOf(1_400, true, i), 0, 1_400)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      }
      await expect.poll(() => waits.length).toBe(2)
      return waits[0] - waits[1]
    }
    // The system begins to stamp datagrams a moment after the first call.
    await expect.poll(sendApart).toBeGreaterThan(15)
  })

  test('runs the promises of a listener before the immediates of the same turn', async () => {
    const order: string[] = []
    const { endpoint } = await open({}, () => {
      setImmediate(() => order.push('immediate'))
      void Promise.resolve().then(() => order.push('promise'))
    })
    ;(await open({})).unicast(endpoint, new Uint8Array(40), 0, 40)
    await expect.poll(() => order).toEqual(['promise', 'immediate'])
  })

  test('an error that is pending at the socket does not end batched reading', async () => {
    const watch = vi.spyOn(libc!, 'watch')
    let packets = 0
    const receiver = await open({}, () => packets++)
    const sender = await open({})
    // As libuv and the kernel do after POLLERR.
    vi.spyOn(libc!, 'recvmmsg' as 'sendto').mockReturnValueOnce(-1)
    vi.spyOn(libc!, 'errno').mockReturnValueOnce(constants.errno.ECONNABORTED)
    watch.mock.results[0].value.stop()
    watch.mock.calls[0][2](-constants.errno.EBADF)
    sender.unicast(receiver.endpoint, bytesOf(60, true, 0), 0, 60)
    await expect.poll(() => packets).toBe(1)
    expect(receiver.readPath).toBe('batches')
  })

  test('a port that polls loses nothing, watches again when it is hurried, and leaves no timer', async () => {
    const timers = () => process.getActiveResourcesInfo().filter(kind => kind === 'Timeout').length
    const startPolling = () =>
      vi.spyOn(PollPolicy.prototype, 'read').mockImplementation(function (this: PollPolicy) {
        this.isPolling = true
      })
    let packets = 0
    const receiver = await open({}, bytes => {
      packets += cut(bytes).length
    })
    const sender = await open({})
    const send = async () => {
      const total = packets + 1
      sender.unicast(receiver.endpoint, bytesOf(1_400, true, 0), 0, 1_400)
      while (packets < total) await nextTurn()
      return receiver.readPath
    }
    const policy = startPolling()
    expect([await send(), await send()]).toEqual(['polling', 'polling'])
    policy.mockRestore()
    receiver.hurry()
    expect([receiver.readPath, await send()]).toEqual(['batches', 'batches'])
    startPolling()
    await send()
    const before = timers()
    const closing = receiver.close()
    expect(timers()).toBe(before - 1)
    await closing
  })
})

describe.runIf(libc)('tutti falls back to dgram and loses nothing', () => {
  const refuse = (name: 'recvmmsg' | 'sendmmsg') => {
    vi.spyOn(libc!, name as 'sendto').mockReturnValue(-1)
    vi.spyOn(libc!, 'errno').mockReturnValue(ENOSYS)
  }
  const lack = (name: 'recvmmsg' | 'sendmmsg') => vi.spyOn(libc!, name, 'get').mockReturnValue(undefined)
  const causes = {
    'the C library lacks recvmmsg': () => lack('recvmmsg'),
    'the system refuses recvmmsg': () => refuse('recvmmsg'),
    'no descriptor is left': () => vi.spyOn(libc!, 'fcntl').mockReturnValue(-1),
    'libuv refuses to watch': () =>
      vi.spyOn(libc!, 'watch').mockImplementation(() => {
        throw new Error('Failed to init UV poll')
      }),
  }

  test.each(Object.keys(causes))('if %s', async cause => {
    causes[cause]()
    const got: number[] = []
    const receiver = await open({}, bytes => got.push(...cut(bytes).map(({ length }) => length)))
    const sender = await open({})
    for (const length of [1_400, 1_400, 60]) sender.unicast(receiver.endpoint, bytesOf(length, true, 1), 0, length)
    await expect.poll(() => got).toEqual([1_400, 1_400, 60])
    expect([receiver.path, receiver.readPath]).toEqual(['datagrams', 'datagrams'])
  })

  test.each([
    ['works', () => vi.spyOn(libc!, 'sendto').mockImplementation(() => expect.unreachable())],
    ['is missing', () => lack('sendmmsg')],
    ['is refused', () => refuse('sendmmsg')],
    [
      'serves only the first peer',
      () => {
        const sendmmsg = libc!.sendmmsg!
        vi.spyOn(libc!, 'sendmmsg' as never).mockImplementation(((fd, headers, _, flags) =>
          sendmmsg(fd, headers, 1, flags)) as never)
      },
    ],
  ])('each peer gets a train once if sendmmsg %s', async (_, arrange) => {
    const got: number[][] = [[], [], []]
    const peers = await Promise.all(got.map(lengths => open({}, bytes => lengths.push(bytes.length))))
    const sender = await open({})
    sender.reach([sender, ...peers].map(({ endpoint }) => endpoint))
    arrange()
    sender.multicast(new Uint8Array(4_000), 0, 4_000, 1_400, true)
    await expect.poll(() => got).toEqual([[4_000], [4_000], [4_000]])
  })
})

describe.runIf(libc)('no descriptor outlives a member in a worker thread', { tags: 'slow' }, () => {
  const program = (port: number, isBusy: boolean) => `
    const { parentPort } = require('node:worker_threads')
    import(${JSON.stringify(new URL('../../dist/src/index.js', import.meta.url).href)}).then(async ({ join }) => {
      const options = { interface: '127.0.0.1', port: ${port}, expect: 2 }
      const [a, b] = await Promise.all([join('worker', options), join('worker', options)])
      // Node.js can abort if a worker is terminated while dgram reads, so that one is held outside of a read.
      b.once('message', () => setImmediate(() => {
        parentPort.postMessage(b.stats().readPath)
        while (${isBusy});
      }))
      parentPort.once('message', () => Promise.all([a.leave(), b.leave()]))
      await a.send('hello')
    })`

  test.each(['leaves', 'is terminated'])('that %s', async end => {
    const before = sockets()
    const worker = new Worker(program(freePort(), end !== 'leaves'), { eval: true, execArgv: [] })
    expect(await once(worker, 'message')).toEqual(['datagrams'])
    const exited = once(worker, 'exit')
    if (end === 'leaves') worker.postMessage('leave')
    else void worker.terminate()
    await exited
    expect(sockets().filter(socket => !before.includes(socket))).toEqual([])
  })
})

test.runIf(libc)('a call that a timer defers comes after the datagrams that wait', async () => {
  const steps: string[] = []
  const [sender, receiver] = [await open({}), await open({}, () => void steps.push('read'))]
  const clock = new NodeClock()
  const onTimer = (done: () => void) => {
    sender.unicast(receiver.endpoint, new Uint8Array(8), 0, 8)
    // The event loop stalls while the datagram arrives.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    clock.defer(() => {
      steps.push('deferred')
      done()
    })
  }
  await new Promise<void>(resolve => clock.arm(clock.now() + 5, () => onTimer(resolve)))
  expect(steps).toEqual(['read', 'deferred'])
})
