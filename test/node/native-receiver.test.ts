import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { InterfaceAddress } from '../../src/node/interfaces.js'
import { NativeReceiver } from '../../src/node/native-receiver.js'
import type { NativeSocket } from '../../src/node/native-socket.js'

/** libuv calls back for this many datagrams of a socket in one turn of the event loop. */
const READS_OF_LIBUV = 32

/** A receiver whose socket is never empty. Returns a function that plays a turn, and returns the datagrams it has read. */
function flooded(msPerDatagram: number): () => number {
  let delivered = 0
  const socket = { fd: 3, libc: { addressOf: () => 0, recvfrom: () => 100 } } as unknown as NativeSocket
  const receiver = new NativeReceiver(socket, { family: 4 } as InterfaceAddress, () => {
    delivered++
    vi.advanceTimersByTime(msPerDatagram)
  })
  return () => {
    delivered = 0
    for (let i = 0; i < READS_OF_LIBUV; i++) receiver.drain()
    return delivered
  }
}

describe('a receiver of a flood', () => {
  beforeEach(() => vi.useFakeTimers({ toFake: ['performance'] }))
  afterEach(() => vi.useRealTimers())

  it('reads all bursts of a turn while they take little time', () => {
    expect(flooded(0)()).toBe(1024)
  })

  it('lets timers run when its bursts take long, and reads on in the next turn', async () => {
    const turn = flooded(5)
    expect(turn()).toBe(64)
    await nextTurn()
    expect(turn()).toBe(64)
  })
})
