import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { LogEntry } from '../../src/base/ports.js'
import { encodeBlock, readBlock, validBlocks } from '../../src/log/block.js'
import { decodeRecord, encodeRecord, RECORD_TYPES, type RecordBodies, typeOf } from '../../src/log/record.js'
import { decodeFileHeader, encodeFileHeader } from '../../src/log/segment.js'

const NUMBERS = fc.integer({ min: 1, max: 2 ** 48 - 1 })
const SALTS = fc.integer({ min: 0, max: 2 ** 32 - 1 })
const PIECES = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 4 })
const ENTRIES: fc.Arbitrary<LogEntry[]> = fc.array(
  fc.record({ type: fc.integer({ min: 0, max: 255 }), body: PIECES }),
  { maxLength: 5 },
)

const bytesOf = (entries: LogEntry[], first: number, synced: number, salt: number): Buffer =>
  Buffer.concat(encodeBlock(entries, first, synced, salt).pieces)

describe('a block', () => {
  it('is read as it was written', async () => {
    await fc.assert(
      fc.property(ENTRIES, NUMBERS, NUMBERS, SALTS, (entries, first, synced, salt) => {
        const bytes = bytesOf(entries, first, synced, salt)
        const block = readBlock(Buffer.concat([Buffer.from('before'), bytes, Buffer.from('after')]), 6, salt)!
        expect(block).toMatchObject({ first, synced, bytes: bytes.length })
        expect(block.records.map(({ number, type, body }) => [number, type, [...body]])).toEqual(
          entries.map(({ type, body }, i) => [first + i, type, [...Buffer.concat(body)]]),
        )
      }),
    )
  })

  it('is refused if a bit is flipped, if it is shorter, or if it is from another log', async () => {
    await fc.assert(
      fc.property(ENTRIES, SALTS, fc.nat(), fc.nat({ max: 7 }), (entries, salt, at, bit) => {
        const bytes = bytesOf(entries, 1, 0, salt)
        expect(readBlock(bytes.subarray(0, at % bytes.length), 0, salt)).toBeUndefined()
        expect(readBlock(bytes, 0, (salt ^ 1) >>> 0)).toBeUndefined()
        bytes[at % bytes.length] ^= 1 << bit
        expect(readBlock(bytes, 0, salt)).toBeUndefined()
      }),
    )
  })

  it('is found behind damaged ones', async () => {
    await fc.assert(
      fc.property(fc.array(ENTRIES, { minLength: 3, maxLength: 8 }), SALTS, fc.nat(), (blocks, salt, damaged) => {
        const firsts = blocks.map((_, i) => 1 + blocks.slice(0, i).flat().length)
        const parts = blocks.map((entries, i) => bytesOf(entries, firsts[i], 0, salt))
        const lost = damaged % blocks.length
        parts[lost].fill(0xa5)
        const found = [...validBlocks(Buffer.concat(parts), 0, salt)].map(({ first }) => first)
        expect(found).toEqual(firsts.filter((_, i) => i !== lost))
      }),
    )
  })
})

describe('a record', () => {
  const bodies: RecordBodies = {
    view: { view: { id: 3, tag: 7 }, index: 2 ** 40, incarnation: Buffer.alloc(8, 1) },
    vote: { promised: 2 ** 33, ballot: 65536, next: { id: 4, tag: 8 }, incarnation: Buffer.alloc(8, 2) },
    cut: { index: 2 ** 40 },
  }

  it.each(Object.keys(bodies) as (keyof RecordBodies)[])('of the type %s is read as it was written', type => {
    const { type: code, body } = encodeRecord(type, bodies[type])
    const record = { number: 5, type: code, body: Buffer.concat(body) }
    expect(decodeRecord(record)).toMatchObject({ number: 5, type, body: bodies[type] })
  })

  it('of messages, or of a later release, has no message', () => {
    const record = { number: 1, type: RECORD_TYPES.messages, body: new Uint8Array(0) }
    expect(typeOf(record)).toBe('messages')
    expect(decodeRecord(record)).toBeUndefined()
    expect(decodeRecord({ ...record, type: Object.keys(RECORD_TYPES).length })).toBeUndefined()
  })
})

it('the header of a file is read as it was written', { tags: 'slow' }, async () => {
  const groups = fc.string({ minLength: 1, maxLength: 60, unit: 'grapheme' })
  await fc.assert(
    fc.property(groups, NUMBERS, SALTS, fc.nat({ max: 4095 }), (group, first, salt, bit) => {
      const header = { kind: 'segment', version: 1, group, first, salt } as const
      const bytes = encodeFileHeader(header)
      expect(decodeFileHeader(bytes)).toEqual(header)
      bytes[bit >> 3] ^= 1 << (bit & 7)
      expect(decodeFileHeader(bytes)).toBeUndefined()
    }),
  )
})
