import { expect, test } from 'vitest'
import { VERSION } from '../../src/wire/header.js'
import { Harness } from '../protocol/engine/harness.js'
import { packet, refinished } from './reference.js'

const OLD_MEMBER = { address: '10.0.0.9', port: 4_000 }

/** A packet of group 'test', of the version before this one. */
function oldPacket(): Uint8Array {
  const header = { kind: 'control', group: 'test', tag: 9, rank: 0, seq: 0, stable: 1, first: 0, flags: 1 } as const
  const bytes = packet(header, Uint8Array.of(1, 2, 3))
  bytes[2] = VERSION - 1
  return refinished(bytes)
}

test('a joiner that finds only members of another protocol version gives up with the remedy', () => {
  const net = new Harness()
  const [a] = net.start('a')
  a.arrive(oldPacket(), OLD_MEMBER)
  net.until(() => a.isClosed)
  expect(a.log).toEqual(['closed ERR_TUTTI_VERSION'])
  expect(a.error).toMatchObject({ message: expect.stringMatching(/^10\.0\.0\.9:4000 uses version 2 .* same release/) })
  expect(a.engine.counters.dropped).toEqual({ version: 1 })
})

test('a joiner that also finds its own group joins it', () => {
  const net = new Harness()
  const [a] = net.group('a')
  const [b] = net.start('b')
  b.arrive(oldPacket(), OLD_MEMBER)
  net.until(() => b.view === 'a b')
  expect(a.view).toBe('a b')
})

test('a flipped bit in the version of a packet does not stop a joiner', () => {
  const net = new Harness()
  const [a] = net.start('a')
  const bytes = oldPacket()
  bytes[2] ^= 4
  a.arrive(bytes, OLD_MEMBER)
  net.until(() => a.view === 'a')
  expect(a.engine.counters.dropped).toEqual({ corrupt: 1 })
})

test('a lone member sends enough beacons for a joiner of another version, but not one for each packet', () => {
  const net = new Harness()
  const [a] = net.group('a')
  // A process of another group, which receives the packets of a.
  net.startWith({ group: 'other' }, 'b')
  for (let ms = 0; ms < 3_000; ms += 10) {
    a.arrive(oldPacket(), OLD_MEMBER)
    net.run(10)
  }
  const beacons = net.sent.filter(({ from, is }) => from === 'a' && is === 'hail')
  expect(beacons.length).toBeGreaterThanOrEqual(3_000 / 300)
  expect(beacons.length).toBeLessThanOrEqual(3_000 / 150)
})
