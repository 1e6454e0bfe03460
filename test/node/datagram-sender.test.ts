import type { Socket } from 'node:dgram'
import { constants } from 'node:os'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { DatagramSender, QUEUED_MAX } from '../../src/node/sockets/datagram-sender.js'
import type { NativeSocket } from '../../src/node/sockets/native-socket.js'

const { EAGAIN, EINVAL, EPERM } = constants.errno
const at = {
  name: 'lo',
  family: 4,
  address: '127.0.0.1',
  scopeId: 0,
  loopback: true,
  isMulticast: false,
  network: '127.0.0.1/8',
} as const
const to = { address: '127.0.0.1', port: 9 }

describe('a datagram sender', () => {
  /** Lengths of the datagrams that the system accepted. */
  let taken: number[]
  let queued: Uint8Array[]
  let segment: number
  let refuse: (length: number) => number
  let failures: Error[]
  let flush: (() => void)[]
  let sender: DatagramSender

  beforeEach(() => {
    taken = []
    queued = []
    segment = 0
    failures = []
    flush = []
    refuse = () => 0
    let errno = 0
    const libc = {
      addressOf: () => 0,
      inet_pton: () => 1,
      errno: () => errno,
      sendto(_fd: number, _bytes: number, length: number) {
        errno = refuse(length)
        if (errno) return -1
        taken.push(length)
        return length
      },
    }
    const native = {
      libc,
      fd: 3,
      beginCutting: (bytes: number): boolean => native.cutSends(bytes),
      cutSends(bytes: number) {
        segment = bytes
        return true
      },
    }
    const socket = {
      getSendQueueCount: () => flush.length,
      send(bytes: Uint8Array, _port: number, _address: string, done: () => void) {
        queued.push(bytes)
        flush.push(done)
      },
    }
    sender = new DatagramSender(socket as unknown as Socket, native as unknown as NativeSocket, at, 1000, true, error =>
      failures.push(error),
    )
  })

  const send = (length: number) => sender.send(new Uint8Array(length), 0, length, 1000, to)

  it('sends a train in one call as long as the system cuts it', () => {
    send(2500)
    expect(taken).toEqual([2500])
    expect(sender.path).toBe('trains')
  })

  it('tells the system the packet size of each train', () => {
    sender.send(new Uint8Array(1500), 0, 1500, 500, to)
    expect(segment).toBe(500)
    // A packet that is longer than the last size must not be cut.
    sender.send(new Uint8Array(800), 0, 800, 800, to)
    expect(segment).toBe(800)
    sender.send(new Uint8Array(100), 0, 100, 100, to)
    expect(segment).toBe(800)
    expect(taken).toEqual([1500, 800, 100])
  })

  it('cuts trains to one destination for a second after the system has refused one there', () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    refuse = length => (segment && length > 1000 ? EINVAL : 0)
    send(2500)
    refuse = () => 0
    sender.send(new Uint8Array(2500), 0, 2500, 1000, { address: '127.0.0.2', port: 2 })
    expect(taken).toEqual([1000, 1000, 500, 2500])
    send(2000)
    vi.advanceTimersByTime(1_001)
    send(2000)
    expect(taken.slice(4)).toEqual([1000, 1000, 2000])
    vi.useRealTimers()
  })

  it('cuts a train that the system refuses, and every later one', () => {
    refuse = length => (segment && length > 1000 ? EINVAL : 0)
    send(2500)
    expect(taken).toEqual([1000, 1000, 500])
    expect(sender.path).toBe('datagrams')
    expect(segment).toBe(0)
    send(2000)
    expect(taken).toEqual([1000, 1000, 500, 1000, 1000])
    expect(failures).toEqual([])
  })

  it("leaves a copy to dgram's queue while the send buffer is full, and the later datagrams too", () => {
    refuse = () => EAGAIN
    const bytes = new Uint8Array(500).fill(1)
    sender.send(bytes, 0, 500, 500, to)
    bytes.fill(2)
    refuse = () => 0
    send(600)
    expect(queued.map(each => [each.length, each[0]])).toEqual([
      [500, 1],
      [600, 0],
    ])
    for (const done of flush.splice(0)) done()
    expect(sender.pending).toBe(0)
    send(700)
    expect(taken).toEqual([700])
  })

  it('does not let the system cut a packet that waits in the queue', () => {
    refuse = () => EAGAIN
    send(2500)
    sender.send(new Uint8Array(1400), 0, 1400, 1400, to)
    expect([queued.map(({ length }) => length), segment]).toEqual([[1000, 1000, 500, 1400], 0])
  })

  it('drops and reports each datagram that does not fit into the queue, until it has room again', () => {
    refuse = () => EAGAIN
    for (let i = 1; i < QUEUED_MAX; i++) send(10)
    send(2500)
    expect([queued.length, sender.sent]).toEqual([QUEUED_MAX, QUEUED_MAX])
    expect(failures).toMatchObject([{ code: 'ENOBUFS' }, { code: 'ENOBUFS' }])
    flush.shift()!()
    send(700)
    expect(queued.at(-1)).toHaveLength(700)
  })

  it('reports another refusal and sends the next datagram', () => {
    refuse = () => EPERM
    send(500)
    expect(failures).toEqual([expect.objectContaining({ code: 'EPERM' })])
    refuse = () => 0
    send(500)
    expect(taken).toEqual([500])
  })
})
