import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Control, type ControlBody, ControlReader, encodeControl } from '../../src/wire/control-codec.js'
import { finishPacket, HEADER_BYTES, OK, validateHeader, writeU32 } from '../../src/wire/header.js'
import { CONTROL_BYTES_MAX, CONTROL_FRAGMENTS_MAX, MEMBERS_MAX, NAME_BYTES_MAX } from '../../src/wire/limits.js'
import { encodeView } from '../../src/wire/view-codec.js'

const GROUP_TAG = 99
const A = { address: '192.0.2.1', port: 1 }
const B = { address: '192.0.2.1', port: 2 }
const utf8 = new TextEncoder()

const encode = (body: ControlBody, packetBytes = 512) =>
  encodeControl(body, { groupTag: GROUP_TAG, viewTag: 5, rank: 1, packetBytes })

const refuse = (reason: string): ControlBody => ({ refuse: { incarnation: new Uint8Array(8), code: 'X', reason } })
const reasonIn = (control: Control | undefined | null) => control?.refuse?.reason

/** A fragment that `encodeControl` never makes. */
function fragment(index: number, count: number, body: Uint8Array, number = 1): Uint8Array {
  const [packet] = encode({})
  const bytes = new Uint8Array(HEADER_BYTES + body.length)
  bytes.set(packet.subarray(0, HEADER_BYTES))
  bytes.set(body, HEADER_BYTES)
  writeU32(bytes, 16, number)
  writeU32(bytes, 20, index * 65_536 + count)
  finishPacket(bytes, 0, bytes.length)
  return bytes
}

test('a message of any size is complete after its fragments arrive, in any order and any number of times', {
  tags: 'slow',
}, async () => {
  await fc.assert(
    fc.property(
      fc.string({ maxLength: 6000, size: 'max' }),
      fc.iterator(fc.nat(), { minLength: Infinity }),
      (reason, draws) => {
        const packets = encode(refuse(reason))
        expect(packets.every(packet => validateHeader(packet, 0, packet.length, GROUP_TAG) === OK)).toBe(true)
        expect(packets.every(({ length }) => length <= 512)).toBe(true)
        const reader = new ControlReader()
        const missing = new Set(packets)
        while (missing.size > 1) {
          const packet = packets[draws.next().value! % packets.length]
          if (packet === [...missing].at(-1)) continue
          missing.delete(packet)
          expect(reader.read(packet, 0, A)).toBeUndefined()
        }
        expect(reasonIn(reader.read([...missing][0], 0, A))).toBe(reason)
      },
    ),
    { numRuns: 30 },
  )
})

test('fragments of two senders, and of two messages of one sender, are kept apart', () => {
  const reader = new ControlReader()
  const one = encode(refuse('1'.repeat(900)))
  const two = encode(refuse('2'.repeat(900)))
  expect(reader.read(one[0], 0, A)).toBeUndefined()
  expect(reader.read(one[1], 0, B)).toBeUndefined()
  expect(reader.read(two[1], 0, A)).toBeUndefined()
  expect(reasonIn(reader.read(one[1], 0, A))).toBe('1'.repeat(900))
  expect(reasonIn(reader.read(two[0], 0, A))).toBe('2'.repeat(900))
})

test('a second transmission completes a message whose first transmission lost fragments', () => {
  const reader = new ControlReader()
  const first = encode(refuse('x'.repeat(900)))
  const again = encode(refuse('x'.repeat(900)))
  expect(reader.read(first[0], 0, A)).toBeUndefined()
  expect(reasonIn(reader.read(again[1], 0, A))).toBe('x'.repeat(900))
})

test('fragments of two messages with the same number do not make a third message, because its hash differs', () => {
  const [head, tail] = encode(refuse('x'.repeat(900)))
  const [, other] = encode(refuse('y'.repeat(900)))
  other.set(tail.subarray(16, 20), 16)
  finishPacket(other, 0, other.length)
  const reader = new ControlReader()
  expect(reader.read(head, 0, A)).toBeUndefined()
  expect(reader.read(other, 0, A)).toBeNull()
})

test('the view of the largest group with the longest names needs fewer fragments than the maximum', {
  tags: 'slow',
}, () => {
  const members = Array.from({ length: MEMBERS_MAX }, () => ({
    name: 'x'.repeat(NAME_BYTES_MAX),
    incarnation: 'ffffffffffffffff',
    endpoint: { address: 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff', port: 65_535 },
    receiveBufferBytes: 0xffffffff,
    packetBytes: 65_507,
    voter: true,
    state: 'awaited' as const,
    provider: 'ffffffffffffffff',
    hasLog: true,
  }))
  const lineage = '0000000000000001'
  const sizes = {
    messageBytesMax: 1,
    packetBytes: 1400,
    forks: 0,
    tokenBase: Number.MAX_SAFE_INTEGER,
    era: 0,
    features: 0,
    quorumMin: 1,
    expect: 0,
    replaced: [],
  }
  const rules = { failureTimeoutMs: 600, slowMs: 0, continues: false, logged: false }
  const next = encodeView({
    lineage,
    origin: lineage,
    id: 1,
    tag: 1,
    members,
    primary: true,
    checkBodies: true,
    ...sizes,
    ...rules,
  })
  const packets = encode({ decide: { value: { next, cut: members.map(() => 0xffffffff) } } }, 1400)
  expect(packets.length).toBeLessThanOrEqual(CONTROL_FRAGMENTS_MAX)
  const reader = new ControlReader()
  const read = packets.map(packet => reader.read(packet, 0, A))
  expect(read.at(-1)?.decide?.value?.next?.members).toHaveLength(MEMBERS_MAX)
})

test.each([
  ['no fragments', 0, 0],
  ['a fragment beyond the last', 3, 3],
  ['too many fragments', 0, CONTROL_FRAGMENTS_MAX + 1],
])('a message with %s is malformed', (_, index, count) => {
  expect(new ControlReader().read(fragment(index, count, new Uint8Array(9)), 0, A)).toBeNull()
})

test.each([
  ['a body of random bytes', Uint8Array.from({ length: 40 }, () => 0xff)],
  ['a truncated field', Uint8Array.from([0x0a, 0x7f, 1, 2])],
  ['a body of the wrong wire type', Uint8Array.from([0x08, 1, 0x0d])],
  ['a body of endlessly nested groups', new Uint8Array(60_000).fill(0x0b)],
])('%s is malformed, and causes no exception', (_, body) => {
  expect(new ControlReader().read(fragment(0, 1, body), 0, A)).toBeNull()
})

test('a message whose fragments are not protobuf when put together is malformed', () => {
  const reader = new ControlReader()
  expect(reader.read(fragment(0, 2, new Uint8Array(9).fill(0xff)), 0, A)).toBeUndefined()
  expect(reader.read(fragment(1, 2, new Uint8Array(9).fill(0xff)), 0, A)).toBeNull()
})

test('the reader accepts any bytes or calls them malformed, and never throws', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), body => {
      const control = new ControlReader().read(fragment(0, 1, body), 0, A)
      expect(control === null || typeof control === 'object').toBe(true)
    }),
  )
})

test('the reader drops unfinished messages, the oldest first', () => {
  const reader = new ControlReader()
  const whole = encode(refuse('x'.repeat(900)))
  const young = encode(refuse('y'.repeat(900)))
  reader.read(whole[0], 0, A)
  for (let port = 100; port < 140; port++) reader.read(fragment(0, 2, utf8.encode('z')), 0, { ...B, port })
  reader.read(young[0], 0, A)
  for (let port = 140; port < 180; port++) reader.read(fragment(0, 2, utf8.encode('z')), 0, { ...B, port })
  expect(reader.read(whole[1], 0, A)).toBeUndefined()
  expect(reasonIn(reader.read(young[1], 0, A))).toBe('y'.repeat(900))
})

test('fragments that are longer than those of any member are malformed', () => {
  const reader = new ControlReader()
  expect(reader.read(fragment(0, 2, new Uint8Array(CONTROL_BYTES_MAX - HEADER_BYTES), 1), 0, A)).toBeUndefined()
  expect(reader.read(fragment(1, 2, new Uint8Array(CONTROL_BYTES_MAX - HEADER_BYTES + 1), 1), 0, A)).toBeNull()
})

// Each empty gap has two bytes, and would become an object of a hundred.
test('a long message of empty fields is malformed', () => {
  const gaps = (count: number) => encode({ nack: { gaps: new Array(count).fill({}) } }, 65_507)
  const [small] = gaps(200)
  expect(new ControlReader().read(small, 0, A)?.nack?.gaps).toHaveLength(200)
  const [large] = gaps(20_000)
  expect(new ControlReader().read(large, 0, A)).toBeNull()
})
