import { afterEach, beforeEach, expect, test } from 'vitest'
import { pairOf } from './loopback.js'
import type { PortPair } from './network-suite.js'

const STALL_MS = 30

let pair: PortPair
beforeEach(async () => {
  pair = await pairOf({})
})
afterEach(() => Promise.all([pair.a.close(), pair.b.close()]))

test.runIf(process.platform === 'linux').each(['multicast', 'unicast'])(
  'a port knows how long a %s has waited in its socket',
  async kind => {
    const { a, b } = pair
    const waitsMs: number[] = []
    const others = { failed: () => {}, refused: () => {}, overflowed: () => {} }
    a.start({ datagram: () => {}, ...others })
    b.start({ datagram: () => void waitsMs.push(b.waitedMs!()), ...others })

    async function sendAndStall(): Promise<boolean[]> {
      const startMs = performance.now()
      // dgram reads the first datagram, and the port itself the second.
      for (const length of [10, 20]) {
        if (kind === 'multicast') a.multicast(new Uint8Array(length), 0, length)
        else a.unicast(b.endpoint, new Uint8Array(length), 0, length)
      }
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS)
      await expect.poll(() => waitsMs.length).toBe(2)
      return waitsMs.splice(0).map(ms => ms > STALL_MS / 2 && ms <= performance.now() - startMs)
    }

    // The system begins to stamp datagrams a moment after the first call.
    await expect.poll(sendAndStall).toEqual([true, true])
  },
)
