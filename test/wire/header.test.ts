import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { toHex } from '../../src/wire/bytes.js'
import {
  BODY_CHECKED,
  CONTROL,
  CORRUPT,
  DATA,
  FOREIGN,
  finishPacket,
  firstOf,
  flagsOf,
  groupTagOf,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  OK,
  orderOf,
  rankOf,
  seqOf,
  stableOf,
  TRUNCATED,
  validateHeader,
  viewTagOf,
  writeHeader,
} from '../../src/wire/header.js'
import { packet } from './reference.js'

const GROUP_TAG = 0xa1c7c99a
const BODY = 20

function finished(flags: number): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + BODY).fill(0xa5, HEADER_BYTES)
  writeHeader(bytes, 0, DATA, GROUP_TAG, 1, 2, 3, 4, 5, 0, flags)
  finishPacket(bytes, 0, bytes.length)
  return bytes
}

const u32 = fc.integer({ min: 0, max: 0xffffffff })
const i32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const u16 = fc.integer({ min: 0, max: 0xffff })
const u8 = fc.integer({ min: 0, max: 0xff })

test('every field is read as it was written, at any offset in the buffer', async () => {
  const fields = fc.tuple(fc.constantFrom(DATA, CONTROL), u32, u32, u16, i32, i32, u16, u8, u8)
  await fc.assert(
    fc.property(fields, fc.nat(100), fc.nat(50), (written, at, body) => {
      const [kind, groupTag, viewTag, rank, seq, stable, first, order, flags] = written
      const bytes = new Uint8Array(at + HEADER_BYTES + body + 9).fill(0xee)
      writeHeader(bytes, at, kind, groupTag, viewTag, rank, seq, stable, first, order, flags)
      finishPacket(bytes, at, HEADER_BYTES + body)
      expect(validateHeader(bytes, at, bytes.length, groupTag)).toBe(OK)
      const unsignedGroupTagOf = (b: Uint8Array, at: number) => groupTagOf(b, at) >>> 0
      const readers = [kindOf, unsignedGroupTagOf, viewTagOf, rankOf, seqOf, stableOf, firstOf, orderOf, flagsOf]
      expect(readers.map(read => read(bytes, at))).toEqual(written)
      expect(lengthOf(bytes, at)).toBe(HEADER_BYTES + body)
    }),
  )
})

test('the header has the bytes that the document specifies', async () => {
  await fc.assert(
    fc.property(u32, u16, u32, u32, u16, fc.constantFrom(0, BODY_CHECKED), fc.uint8Array(), (...fields) => {
      const [tag, rank, seq, stable, first, flags, body] = fields
      const bytes = new Uint8Array(HEADER_BYTES + body.length)
      bytes.set(body, HEADER_BYTES)
      writeHeader(bytes, 0, DATA, GROUP_TAG, tag, rank, seq, stable, first, 0, flags)
      finishPacket(bytes, 0, bytes.length)
      const written = packet({ kind: 'data', group: 'demo', tag, rank, seq, stable, first, flags }, body)
      expect(toHex(bytes)).toBe(toHex(written))
    }),
  )
})

test('every flipped bit in a header is detected', () => {
  const bytes = finished(0)
  for (let bit = 0; bit < 8 * HEADER_BYTES; bit++) {
    const copy = bytes.slice()
    copy[bit >> 3] ^= 1 << (bit & 7)
    expect(validateHeader(copy, 0, copy.length, GROUP_TAG), `bit ${bit}`).not.toBe(OK)
  }
})

test('a flipped bit in the body is detected if the checksum covers the body', () => {
  for (let bit = 8 * HEADER_BYTES; bit < 8 * (HEADER_BYTES + BODY); bit++) {
    const [covered, bare] = [finished(BODY_CHECKED), finished(0)]
    covered[bit >> 3] ^= 1 << (bit & 7)
    bare[bit >> 3] ^= 1 << (bit & 7)
    expect(validateHeader(covered, 0, covered.length, GROUP_TAG)).toBe(CORRUPT)
    expect(validateHeader(bare, 0, bare.length, GROUP_TAG)).toBe(OK)
  }
})

test('a packet without its end is dropped as truncated', () => {
  const bytes = finished(0)
  for (let end = 0; end < bytes.length; end++) expect(validateHeader(bytes, 0, end, GROUP_TAG)).toBe(TRUNCATED)
})

test('a packet of another group is dropped as foreign before any other check', () => {
  expect(validateHeader(finished(0), 0, HEADER_BYTES + BODY, GROUP_TAG + 1)).toBe(FOREIGN)
})

test('random bytes are never accepted as a packet', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), bytes => {
      expect(validateHeader(bytes, 0, bytes.length, GROUP_TAG)).not.toBe(OK)
    }),
  )
})
