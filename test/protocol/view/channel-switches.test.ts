import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Slab, SlabPool } from '../../../src/base/slab.js'
import { Throttle } from '../../../src/protocol/congestion/throttle.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import { APPLICATION } from '../../../src/protocol/multicast/lane.js'
import { CausalStamp } from '../../../src/protocol/view/causal-stamp.js'
import { StreamReader } from '../../../src/protocol/view/reader.js'
import { SendStream, TAKEN } from '../../../src/protocol/view/send-stream.js'
import { classOfChannel } from '../../../src/wire/channel-tags.js'
import { Assembly } from '../../../src/wire/fragments.js'
import { DATA, flagsOf, HEADER_BYTES, lengthOf, orderOf, readU32, SAFE } from '../../../src/wire/header.js'
import { CAUSAL, FIFO, SAFE_CLASS, TOTAL } from '../../../src/wire/order.js'
import { trainSlabs } from '../../../src/wire/packer.js'
import { FIRST_SEQ, plus } from '../../../src/wire/seqno.js'
import { byTier } from '../../tier.js'
import { fromHex, readGolden, toHex } from '../../wire/golden.js'
import { groupTag, KINDS, packet } from '../../wire/reference.js'

/** A `SendStream` writes packets with switches and checks, and a `Reader` reads them. */

const PACKET_BYTES = 512
const CAPACITY = 4_096
const FRAME = { kind: DATA, groupTag: 1, tag: 1, rank: 0, packetBytes: PACKET_BYTES, flags: 0 }

interface Sent {
  /** 0: none. */
  readonly channel: number
  readonly check?: number
  /** Order and safety, as in a message class. */
  readonly way: number
  readonly text: string
}

/** The packets of one turn. */
function write(messages: readonly Sent[], { isScarce = false, frame = FRAME } = {}): Uint8Array[] {
  const outbox = new Outbox()
  const throttle = new Throttle(null)
  throttle.isBandwidthLimited = isScarce
  const shape = { firstSeq: FIRST_SEQ, receivers: 1, windowBytes: 1 << 22, capacity: CAPACITY }
  const out = new SendStream(
    { ...shape, frame, to: null, pool: trainSlabs(), throttle },
    outbox,
    { onClosed: () => {}, lastConsumed: () => FIRST_SEQ },
    new CausalStamp({ delivered: new Float64Array(1), deliveredCount: 0 }, 0),
  )
  for (const { channel, check, way, text } of messages) {
    const message = [
      Buffer.from(text, 'latin1'),
      way + (channel && classOfChannel(channel)),
      APPLICATION,
      check,
    ] as const
    if (!out.append(...message)) expect(out.submit(...message)).toBe(TAKEN)
  }
  out.closePacket()
  out.emit()
  // Cuts each train as the kernel does.
  return outbox.datagrams.flatMap(({ bytes, offset, length }) => {
    const train = bytes.slice(offset, offset + length)
    const count = Math.ceil(train.length / frame.packetBytes)
    return Array.from({ length: count }, (_, n) => train.slice(n * frame.packetBytes, (n + 1) * frame.packetBytes))
  })
}

/** @param slabBytes  of the assembly */
function read(packets: readonly Uint8Array[], { slabBytes = 65_536 } = {}) {
  // Read at the end: a later copy must not overwrite an earlier message.
  const found: { channel: number; check: number; way: number; bytes: Buffer }[] = []
  const assembly = new Assembly(new SlabPool(slabBytes, 4, bytes => new Uint8Array(bytes)))
  let way = 0
  const reader: StreamReader = new StreamReader(
    { rank: 0, firstSeq: FIRST_SEQ, capacity: CAPACITY, messageBytesMax: 100_000, assembly },
    {
      onDelivered: ({ bytes }, offset, end, count, _rank, seq) => {
        reader.onDelivered(seq)
        for (let i = 0; i < count; i++) {
          const length = readU32(bytes, offset)
          found.push({
            channel: reader.channel,
            check: reader.check,
            way,
            bytes: Buffer.from(bytes.buffer, offset + 4, length),
          })
          offset += 4 + length
        }
        expect(offset).toBe(end)
      },
    },
  )
  const verdicts = packets.map((bytes, i) => {
    expect(lengthOf(bytes, 0)).toBe(bytes.length)
    way = orderOf(bytes, 0) + (flagsOf(bytes, 0) & SAFE ? SAFE_CLASS : 0)
    reader.upTo = plus(FIRST_SEQ, i)
    return reader.read(orderOf(bytes, 0), new Slab(bytes, null), 0, reader.upTo)
  })
  const messages: Sent[] = found.map(({ bytes, ...rest }) => ({ ...rest, text: bytes.toString('latin1') }))
  return { messages, malformed: verdicts.filter(isSound => !isSound).length, reader }
}

const inTurn = (count: number, channels: number, bytes: number): Sent[] =>
  Array.from({ length: count }, (_, i) => ({ channel: i % channels, way: FIFO, text: 'x'.repeat(bytes) }))

const WAYS = [FIFO, CAUSAL, TOTAL, FIFO + SAFE_CLASS, TOTAL + SAFE_CLASS]
const runs = fc.record({
  way: fc.constantFrom(...WAYS),
  sizes: fc.array(
    fc.tuple(
      fc.constantFrom(0, 1, 0x80000000, 0xffffffff),
      fc.oneof({ weight: 4, arbitrary: fc.nat(60) }, fc.integer({ min: 455, max: 485 }), fc.nat(3_000)),
      fc.constantFrom(0, 0, 1, 2 ** 48 - 1),
    ),
    { maxLength: 40, size: 'max' },
  ),
})
/** The texts have the bytes of a switch, of a check and of padding. */
const anyMessages: fc.Arbitrary<Sent[]> = fc.array(runs, { minLength: 1, maxLength: 3 }).map(all =>
  all.flatMap(({ way, sizes }) =>
    sizes.map(([channel, length, check], i) => ({
      channel,
      check,
      way,
      text: `\x80${i}\x81\xff`.repeat(length).slice(0, length),
    })),
  ),
)
const RUNS = { seed: 1, numRuns: byTier(150, 1_000) }

describe('messages on any channels', () => {
  test('are read as they were sent, with and without padding', { tags: 'slow' }, async () => {
    const slabs = fc.constantFrom(1_024, 4_096, 65_536)
    const property = fc.property(anyMessages, fc.boolean(), slabs, (messages, isScarce, slabBytes) => {
      expect(read(write(messages, { isScarce }), { slabBytes })).toMatchObject({ messages, malformed: 0 })
    })
    await fc.assert(property, RUNS)
  })

  test.each([2, 1_000])('cost five bytes more each if they alternate between %i', channels => {
    const packets = write(inTurn(1_000, channels, 20), { isScarce: true })
    expect(packets.length).toBeLessThanOrEqual(Math.ceil((1_000 * 29) / (PACKET_BYTES - HEADER_BYTES - 12)))
    expect(packets.slice(0, -1).filter(({ length }) => length < PACKET_BYTES)).toEqual([])
  })

  test('cost seven bytes more in a packet for their check', () => {
    const plain = inTurn(10, 1, 20).map(each => ({ ...each, channel: 7 }))
    const checked = plain.map(each => ({ ...each, check: 9 }))
    expect(write(checked)[0].length).toBe(write(plain)[0].length + 7)
  })
})

test('a packet is consumed with the last of its thousands of deliveries', () => {
  const count = 4_096
  const { reader } = read(write(inTurn(count, 2, 0), { frame: { ...FRAME, packetBytes: 65_507 } }))
  expect(reader.upTo).toBe(FIRST_SEQ)
  let deliveries = 0
  for (; reader.consumed !== FIRST_SEQ; deliveries++) reader.consume(FIRST_SEQ)
  expect(deliveries).toBe(count)
})

describe.each(readGolden().channels)('vector: $name', ({ packets, packetBytes, messages }) => {
  const { kind, group, tag, rank, flags, order = FIFO } = packets[0].header
  const sent = messages.map(({ channel, check = 0, data }) => ({
    channel,
    check,
    way: order,
    text: Buffer.from(fromHex(data)).toString('latin1'),
  }))

  test('the messages are read from the packets', () => {
    expect(read(packets.map(({ hex }) => fromHex(hex)))).toMatchObject({ messages: sent, malformed: 0 })
  })

  test('the packets are written from the messages', () => {
    const frame = { kind: KINDS[kind], groupTag: groupTag(group), tag, rank, packetBytes, flags: flags & 1 }
    expect(write(sent, { frame }).map(toHex)).toEqual(packets.map(({ hex }) => hex))
  })
})

describe('malformed bodies', () => {
  const header = { kind: 'data', group: 'demo', tag: 1, rank: 0, seq: 0, stable: 0, first: 0, flags: 0 } as const
  const A = [0, 0, 0, 1, 97]
  const TO_7 = [0x80, 0, 0, 0, 7]
  const outcome = (body: number[]) => {
    const { messages, malformed } = read([packet(header, Uint8Array.from(body))])
    return [messages.map(({ channel }) => channel), malformed]
  }

  test('a switch that its packet cuts off, or that begins with another byte, is malformed', () => {
    expect(outcome([...A, ...TO_7.slice(0, 4)])).toEqual([[0], 1])
    expect(outcome([...A, 0x82, ...TO_7.slice(1), ...A])).toEqual([[0], 1])
  })

  test('a check that its packet cuts off is malformed', () => {
    expect(outcome([...A, 0x81, 0, 0, 0, 0, 7])).toEqual([[0], 1])
  })

  test('a switch without a message has no effect', () => {
    expect(outcome([...TO_7, 0x80, 0, 0, 0, 9, ...A, ...TO_7])).toEqual([[9], 0])
  })

  test('damaged packets are read alike, however the memory of a member is laid out', { tags: 'slow' }, async () => {
    const damage = fc.array(fc.tuple(fc.nat(), fc.nat(), fc.constantFrom(0, 1, 0x80, 0x81, 0xff)), { maxLength: 30 })
    const property = fc.property(anyMessages, damage, (messages, changes) => {
      const packets = write(messages, { isScarce: true })
      fc.pre(packets.length > 0)
      for (const [which, at, byte] of changes) {
        const bytes = packets[which % packets.length]
        bytes[HEADER_BYTES + (at % (bytes.length - HEADER_BYTES))] = byte
      }
      const [small, large] = [256, 65_536].map(slabBytes => read(packets, { slabBytes }))
      expect([small.messages, small.malformed]).toEqual([large.messages, large.malformed])
    })
    await fc.assert(property, RUNS)
  })
})
