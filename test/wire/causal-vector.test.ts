import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { CausalStamp } from '../../src/protocol/view/causal-stamp.js'
import { addVector, behindVector, entriesFor, entriesIn, vectorBytes } from '../../src/wire/causal-vector.js'
import { DATA, finishPacket, HEADER_BYTES, writeHeader, writeU16 } from '../../src/wire/header.js'

/** A causal packet whose body is `body`. */
function packetOf(body: Uint8Array): Uint8Array {
  const packet = new Uint8Array(HEADER_BYTES + body.length)
  writeHeader(packet, 0, DATA, 1, 1, 0, 1, 0, 0xffff, 1, 0)
  packet.set(body, HEADER_BYTES)
  finishPacket(packet, 0, packet.length)
  return packet
}

/** The stamp of member `self`, and the number of causal packets that it has delivered from each member. */
function stampOf(size: number, self: number) {
  const delivered = new Float64Array(size)
  const order = { delivered, deliveredCount: 0 }
  const stamp = new CausalStamp(order, self)
  const deliver = (rank: number, count: number) => {
    delivered[rank] += count
    order.deliveredCount += count
  }
  return { stamp, delivered, deliver }
}

function written(stamp: CausalStamp, entries: number): Uint8Array {
  const body = new Uint8Array(vectorBytes(entries))
  stamp.write(body, 0, entries)
  return packetOf(body)
}

describe('the causal stamp', () => {
  test('contains all packets delivered from other members since the last stamp, in as many packets as necessary', {
    tags: 'slow',
  }, async () => {
    const rise = fc.record({
      rank: fc.nat(599),
      count: fc.oneof(fc.integer({ min: 1, max: 9 }), fc.constant(70_000)),
    })
    const turn = fc.record({
      rises: fc.array(rise, { maxLength: 40, size: 'max' }),
      room: fc.integer({ min: 1, max: 30 }),
    })
    await fc.assert(
      fc.property(fc.array(turn, { maxLength: 8, size: 'max' }), fc.nat(599), (turns, self) => {
        const { stamp, delivered, deliver } = stampOf(600, self)
        const sums = new Float64Array(600)
        for (const { rises, room } of turns) {
          for (const { rank, count } of rises) deliver(rank, count)
          expect(stamp.isStale).toBe(stamp.entries > 0)
          while (stamp.entries > 0) {
            const packet = written(stamp, Math.min(room, stamp.entries))
            expect(behindVector(packet, 0)).toBe(packet.length)
            expect(addVector(packet, 0, sums)).toBe(true)
          }
          expect(stamp.isStale).toBe(false)
          // The vector does not contain the member's own packets.
          expect([...sums]).toEqual([...delivered].map((count, rank) => (rank === self ? 0 : count)))
        }
      }),
      { numRuns: 30 },
    )
  })

  test('does not become stale when the member delivers its own packets', () => {
    const { stamp, deliver } = stampOf(3, 1)
    deliver(1, 5)
    expect([stamp.isStale, stamp.entries]).toEqual([false, 0])
    deliver(2, 1)
    expect([stamp.isStale, stamp.entries]).toEqual([true, 1])
  })

  test('uses several entries for a count that rose by more than one entry can hold', () => {
    expect([0, 1, 0xffff, 0x10000, 0x1fffe].map(entriesFor)).toEqual([0, 1, 1, 2, 2])
  })

  test('has room for as many entries as fit, and for at least one', () => {
    for (const bytes of [1, 2, 5, 6, 9, 10, 240]) {
      const entries = entriesIn(bytes)
      expect(entries).toBeGreaterThanOrEqual(1)
      if (entries > 1) expect(vectorBytes(entries)).toBeLessThanOrEqual(bytes)
      expect(vectorBytes(entries + 1)).toBeGreaterThan(bytes)
    }
  })
})

describe('a malformed vector', () => {
  test('that is missing or larger than its packet has no messages after it', () => {
    expect(behindVector(packetOf(new Uint8Array(0)), 0)).toBe(-1)
    expect(behindVector(packetOf(new Uint8Array(1)), 0)).toBe(-1)
    const body = new Uint8Array(2 + 2 * 4)
    writeU16(body, 0, 3)
    expect(behindVector(packetOf(body), 0)).toBe(-1)
    writeU16(body, 0, 0xffff)
    expect(behindVector(packetOf(body), 0)).toBe(-1)
    writeU16(body, 0, 2)
    expect(behindVector(packetOf(body), 0)).toBe(HEADER_BYTES + body.length)
  })

  test('with ranks that the view does not have still counts for the other ranks', () => {
    const body = new Uint8Array(vectorBytes(2))
    writeU16(body, 0, 2)
    writeU16(body, 2, 9)
    writeU16(body, 4, 7)
    writeU16(body, 6, 1)
    writeU16(body, 8, 5)
    const sums = new Float64Array(3)
    expect(addVector(packetOf(body), 0, sums)).toBe(false)
    expect([...sums]).toEqual([0, 5, 0])
  })
})
