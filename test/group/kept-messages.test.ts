import { expect, test } from 'vitest'
import { Delivery, type Message } from '../../src/base/delivery.js'
import { SizeClassPool, Slab } from '../../src/base/slab.js'
import type { Member } from '../../src/base/types.js'
import { dataOf } from '../../src/recipes/bus/backlog.js'
import { UnreadLedger } from '../../src/runtime/unread/ledger.js'
import { pack } from '../../src/services/msgpack/index.js'
import { SeededRandom } from '../../src/sim/random.js'

const PREFIX_BYTES = 4
const slab = new Slab(new Uint8Array(1 << 19), null)

/** A packet: the offset of its messages in the slab, and their sizes. */
type Packet = readonly [offset: number, sizes: readonly number[]]

/** Writes messages of different content into the slab. Returns their delivery, and a copy of each. */
function deliveryOf(packets: readonly Packet[]): { delivery: Delivery; sent: Buffer[] } {
  const view = { id: 1, tokenBase: 0 }
  const delivery = new Delivery({
    type: 'messages',
    from: {} as Member,
    view,
    order: 'fifo',
    safe: false,
    rank: 0,
    first: 1,
    slab,
  })
  const bytes = Buffer.from(slab.bytes.buffer)
  const sent: Buffer[] = []
  for (const [seq, [offset, sizes]] of packets.entries()) {
    let at = offset
    for (const size of sizes) {
      const data = Buffer.alloc(size, `${sent.length},`)
      at = bytes.writeUInt32BE(size, at)
      at += data.copy(bytes, at)
      sent.push(data)
    }
    delivery.add(seq, offset, at, sizes.length)
  }
  return { delivery, sent }
}

const train = (packets: number, sizes: readonly number[], stride = 1_400): Packet[] =>
  Array.from({ length: packets }, (_, i) => [i * stride, sizes])

/** Packets that touch, have headers or other senders' packets between them, or were repaired out of order. */
function randomPackets(random: SeededRandom): Packet[] {
  const pick = (values: readonly number[]) => values[random.next() % values.length]
  const packets: Packet[] = []
  for (let at = 0, left = pick([1, 3, 40, 100]); left > 0; left--) {
    const sizes = Array.from({ length: pick([1, 2]) }, () => pick([0, 1, 100, 1_000, 1_300]))
    packets.splice(packets.length - pick([0, 0, 0, 0, 0, 0, 0, 1]), 0, [at, sizes])
    at += sizes.reduce((sum, size) => sum + PREFIX_BYTES + size, pick([0, 32, 32, 32, 396, 2_000]))
  }
  return packets
}

const differing = (kept: readonly Message[], sent: readonly Buffer[]): number[] =>
  [...sent.keys()].filter(i => !sent[i].equals(kept[i].data))

const largestBlock = (packets: readonly Packet[]): number =>
  Math.max(
    ...deliveryOf(packets)
      .delivery.messages()
      .map(({ data }) => data.buffer.byteLength),
  )

test('kept messages stay unchanged while their slab is reused, however their packets lie in it', {
  tags: 'slow',
}, () => {
  const random = new SeededRandom(1)
  const kept: Message[] = []
  const sent: Buffer[] = []
  const layouts = [train(150, [1_000]), ...Array.from({ length: 60 }, () => randomPackets(random))]
  for (const packets of layouts) {
    const next = deliveryOf(packets)
    const left = 1 + (random.next() % next.sent.length)
    const reader = next.delivery.reader()
    for (let i = left; i < next.sent.length; i++) kept.push(reader.next()!)
    next.delivery.keepLast(left)
    kept.push(...next.delivery.messages())
    sent.push(...next.sent)
  }
  expect(kept.length).toBe(sent.length)
  expect(differing(kept, sent)).toEqual([])
})

test('overwriting a message changes neither its neighbours nor the packets', () => {
  const { delivery, sent } = deliveryOf(train(45, [1_000]))
  const reader = delivery.reader()
  const kept = sent.map((_, i) => {
    const message = reader.next()!
    if (i === 7) message.data.fill(0xff)
    return message
  })
  expect(differing(kept, sent)).toEqual([7])
  expect(differing(delivery.messages(), sent)).toEqual([])
})

test('a kept message keeps at most 64 KiB alive, 16 KiB among small ones, and a larger one only itself', () => {
  expect(largestBlock(train(300, [1_000], 1_040))).toBeLessThanOrEqual(46_000)
  expect(largestBlock(train(100, [4_000], 4_004))).toBeLessThanOrEqual(65_536)
  expect(largestBlock(train(300, new Array(13).fill(100)))).toBe(16_384)
  expect(largestBlock(train(3, [100_000], 100_004))).toBe(100_000 + PREFIX_BYTES)
})

test('the copies of unread messages reuse memory, but only once they have been read', () => {
  const driver = { engine: { crashTolerant: { park() {}, unpark() {} } }, consume() {}, wake() {} }
  const ledger = new UnreadLedger(driver as never)
  const parked = (packets: number, size: number) => {
    const { delivery, sent } = deliveryOf(train(packets, [size]))
    ledger.park(delivery)
    let memory!: Uint8Array
    delivery.forEach(bytes => {
      memory = bytes
    })
    return { delivery, sent, memory }
  }
  const first = parked(45, 1_300)
  ledger.countAsRead(first.delivery)
  const second = parked(45, 1_301)
  const kept = first.delivery.messages()
  ledger.consume(first.delivery)
  expect(parked(2, 1_000).memory.length).toBe(2_048)
  expect(parked(45, 1_302).memory === first.memory).toBe(true)
  expect(differing(kept, first.sent)).toEqual([])
  expect(differing(second.delivery.messages(), second.sent)).toEqual([])
})

test('their pool wastes at most an eighth, and keeps no more than its bound', () => {
  const pool = new SizeClassPool(10_000)
  for (const bytes of [4, 15, 17, 1_024, 1_025, 65_537]) {
    const { length } = pool.take(bytes).bytes
    expect(length >= bytes && length <= 1.125 * bytes).toBe(true)
  }
  const slabs = Array.from({ length: 50 }, () => pool.take(1_000))
  for (const each of slabs) each.release()
  expect(slabs.filter(() => slabs.includes(pool.take(1_000))).length).toBeLessThan(10)
})

test("a topic's value is read from its range of the block, and never from its neighbours", () => {
  for (const data of ['name', { key: [1.5, 'name', Buffer.from('bytes')] }, new Map([[1, 2n ** 70n]])]) {
    const value = Buffer.from([0, ...pack(data), 0])
    const read = (end: number) => dataOf({ topic: 't', from: {} as Member, value, start: 1, end }, true)
    expect(read(value.length - 1)).toEqual(data)
    expect(() => read(value.length)).toThrow('bytes follow')
    for (let end = 1; end < value.length - 1; end++) expect(() => read(end)).toThrow('incomplete')
  }
})
