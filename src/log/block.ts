import { crc32 } from 'node:zlib'
import type { LogEntry, LogRecord } from '../base/ports.js'
import { readU16, readU32, writeU16, writeU32 } from '../wire/header.js'

/*
 * A block has the records of one write:
 *
 *     salt u32 · crc u32 · length u32 · first u48 · synced u48 · records: type u8, length u32, body …
 *
 * `length` counts the bytes of the records, and `first` is the number of the first one. The records up to number
 * `synced` were on disk when the block was written. The checksum covers everything behind it.
 *
 * The salt is a random number, the same in the whole log. It marks the start of a block, so that a reader finds the
 * next one after damage. No member can know the salt of another one, and send a message that looks like a block.
 */
export const BLOCK_HEADER_BYTES = 24
export const RECORD_HEADER_BYTES = 5
const CHECKED_AT = 8

export interface Block {
  readonly first: number
  readonly synced: number
  /** The records' bodies point into the memory that was read. */
  readonly records: readonly LogRecord[]
  /** Length of the whole block. */
  readonly bytes: number
}

/** The pieces of a block, in order, and their length. Records are not copied. */
export interface EncodedBlock {
  readonly pieces: readonly Uint8Array[]
  readonly bytes: number
}

export function encodeBlock(entries: readonly LogEntry[], first: number, synced: number, salt: number): EncodedBlock {
  const heads = Buffer.allocUnsafe(BLOCK_HEADER_BYTES + entries.length * RECORD_HEADER_BYTES)
  const pieces: Uint8Array[] = []
  let length = 0
  // The header of the first record follows that of the block, in one piece.
  let from = 0
  let to = BLOCK_HEADER_BYTES
  for (const { type, body } of entries) {
    let bodyBytes = 0
    for (const piece of body) bodyBytes += piece.length
    heads[to] = type
    writeU32(heads, to + 1, bodyBytes)
    to += RECORD_HEADER_BYTES
    length += RECORD_HEADER_BYTES + bodyBytes
    pieces.push(heads.subarray(from, to))
    for (const piece of body) if (piece.length > 0) pieces.push(piece)
    from = to
  }
  if (entries.length === 0) pieces.push(heads)
  writeU32(heads, 0, salt)
  writeU32(heads, 8, length)
  writeU48(heads, 12, first)
  writeU48(heads, 18, synced)
  let crc = crc32(pieces[0].subarray(CHECKED_AT))
  for (let i = 1; i < pieces.length; i++) crc = crc32(pieces[i], crc)
  writeU32(heads, 4, crc)
  return { pieces, bytes: BLOCK_HEADER_BYTES + length }
}

/** The length that the block at `at` claims. Only its checksum shows whether that is true. */
export const blockBytes = (bytes: Uint8Array, at: number): number => BLOCK_HEADER_BYTES + readU32(bytes, at + 8)

/** Reads the block at `at`. Returns undefined if it is damaged or incomplete. */
export function readBlock(bytes: Uint8Array, at: number, salt: number): Block | undefined {
  if (at + BLOCK_HEADER_BYTES > bytes.length || readU32(bytes, at) !== salt) return undefined
  const end = at + blockBytes(bytes, at)
  if (end > bytes.length || crc32(bytes.subarray(at + CHECKED_AT, end)) !== readU32(bytes, at + 4)) return undefined
  const first = readU48(bytes, at + 12)
  const records: LogRecord[] = []
  for (let i = at + BLOCK_HEADER_BYTES; i < end;) {
    const from = i + RECORD_HEADER_BYTES
    i = from + (from > end ? 0 : readU32(bytes, from - 4))
    if (i > end) return undefined
    records.push({
      number: first + records.length,
      type: bytes[from - RECORD_HEADER_BYTES],
      body: bytes.subarray(from, i),
    })
  }
  return { first, synced: readU48(bytes, at + 18), records, bytes: end - at }
}

/**
 * All valid blocks from an offset on, with damaged parts between them skipped. The length of a damaged block is not
 * reliable.
 */
export function* validBlocks(bytes: Uint8Array, from: number, salt: number): Generator<Block> {
  const searched = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const marker = Buffer.alloc(4)
  writeU32(marker, 0, salt)
  for (let at = searched.indexOf(marker, from); at >= 0; at = searched.indexOf(marker, at)) {
    const block = readBlock(bytes, at, salt)
    if (block !== undefined) yield block
    at += block?.bytes ?? 1
  }
}

/** Record numbers have 48 bits: enough for a million records a second for eight years. */
export const readU48 = (bytes: Uint8Array, at: number): number => readU16(bytes, at) * 2 ** 32 + readU32(bytes, at + 2)

export function writeU48(bytes: Uint8Array, at: number, value: number): void {
  writeU16(bytes, at, Math.floor(value / 2 ** 32))
  writeU32(bytes, at + 2, value)
}
