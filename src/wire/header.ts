import { finish, mix, mixLong, mixWords } from './checksum.js'

/**
 * The fixed header of every packet: 32 bytes, integers in network order. The table is in `proto/wire.md`. The functions
 * below read fields in place and allocate nothing.
 */
export const HEADER_BYTES = 32
export const LENGTH_AT = 14
export const MAGIC = 0x7475
export const VERSION = 3
/** The rank of a sender that is not in the view. */
export const NO_RANK = 0xffff
/** Value of `first` in a packet in which no message begins. */
export const NO_FIRST = 0xffff

/** Kinds of packet. */
export const DATA = 1
export const TELL = 2
export const CONTROL = 3
/** The XOR of several data packets (parity.ts). */
export const PARITY = 4

/** Flags. */
export const BODY_CHECKED = 1
/** DATA: the messages of the packet are safe, so they are delivered once every member holds them. */
export const SAFE = 2
/** DATA: the messages of the packet are of one channel, and their sender waits until all of them are durable. */
export const DURABLE = 4
/**
 * DATA and TELL: the tag of a channel precedes the messages of the packet, which belong to it up to the first switch.
 */
export const CHANNEL = 8
/** DATA, in a view with followers: each member reports once its application has read this packet. */
export const REPORT_REQUEST = 16
/** DATA and TELL: each receiver reports when this packet arrives, even behind a gap. */
export const ARRIVAL_REQUEST = 32
/** DATA: the packet is part of a larger transfer, so answers to it may be batched. */
export const BULK = 64
/** DATA: its ARRIVAL_REQUEST is for all receivers, and not only the limiting ones. */
export const POLL = 128

/** Results of `validateHeader`, as an index of DROP_CAUSES. */
export const OK = 0
export const TRUNCATED = 1
export const FOREIGN = 2
export const OTHER_VERSION = 3
const UNKNOWN_KIND = 4
export const CORRUPT = 5
export const DROP_CAUSES = ['', 'truncated', 'foreign', 'version', 'kind', 'corrupt'] as const

export function readU16(b: Uint8Array, at: number): number {
  return (b[at] << 8) | b[at + 1]
}

export function readU32(b: Uint8Array, at: number): number {
  return readI32(b, at) >>> 0
}

export function readI32(b: Uint8Array, at: number): number {
  return (b[at] << 24) | (b[at + 1] << 16) | (b[at + 2] << 8) | b[at + 3]
}

export function writeU16(b: Uint8Array, at: number, value: number): void {
  b[at] = value >>> 8
  b[at + 1] = value
}

export function writeU32(b: Uint8Array, at: number, value: number): void {
  b[at] = value >>> 24
  b[at + 1] = value >>> 16
  b[at + 2] = value >>> 8
  b[at + 3] = value
}

export const versionOf = (b: Uint8Array, at: number): number => b[at + 2]
export const kindOf = (b: Uint8Array, at: number): number => b[at + 3]
/** Signed, because V8 keeps such integers unboxed. */
export const groupTagOf = (b: Uint8Array, at: number): number => readI32(b, at + 4)
/** DATA: the view's tag. TELL: the stream's tag. CONTROL: tag of the view or stream that the message is about, or 0. */
export const viewTagOf = (b: Uint8Array, at: number): number => readU32(b, at + 8)
/** The same tag as a signed integer. */
export const signedViewTagOf = (b: Uint8Array, at: number): number => readI32(b, at + 8)
export const rankOf = (b: Uint8Array, at: number): number => readU16(b, at + 12)
/** Bytes of this packet, header included. */
export const lengthOf = (b: Uint8Array, at: number): number => readU16(b, at + LENGTH_AT)
/**
 * DATA, TELL: the packet's number in its stream. CONTROL: the hash of the whole control message, which identifies it.
 */
export const seqOf = (b: Uint8Array, at: number): number => readI32(b, at + 16)
/**
 * DATA, TELL: every receiver holds this stream up to this number. CONTROL: fragment index (upper half) and number of
 * fragments (lower half).
 */
export const stableOf = (b: Uint8Array, at: number): number => readI32(b, at + 20)
/** DATA, TELL: offset in the body at which the first message of this packet begins, or NO_FIRST. */
export const firstOf = (b: Uint8Array, at: number): number => readU16(b, at + 24)
/** DATA: the order of all messages in the packet, or ORDER_RUNS. */
export const orderOf = (b: Uint8Array, at: number): number => b[at + 26]
export const flagsOf = (b: Uint8Array, at: number): number => b[at + 27]

/** DATA: the packet begins with a message in FIFO order, and has no flag that concerns its delivery. */
export const isPlain = (view: DataView, at: number): boolean =>
  (view.getInt32(at + 24) & ~(BODY_CHECKED | ARRIVAL_REQUEST | BULK | POLL)) === 0

/** Writes the header without its length and checksum. `finishPacket` adds these once the body is complete. */
export function writeHeader(
  b: Uint8Array,
  at: number,
  kind: number,
  groupTag: number,
  viewTag: number,
  rank: number,
  seq: number,
  stable: number,
  first: number,
  order: number,
  flags: number,
): void {
  writeU16(b, at, MAGIC)
  b[at + 2] = VERSION
  b[at + 3] = kind
  writeU32(b, at + 4, groupTag)
  writeU32(b, at + 8, viewTag)
  writeU16(b, at + 12, rank)
  writeU32(b, at + 16, seq)
  writeU32(b, at + 20, stable)
  writeU16(b, at + 24, first)
  b[at + 26] = order
  b[at + 27] = flags
}

/** Like `writeHeader`, but faster. The other fields are those of the header in `template`. */
export function copyHeader(
  template: DataView,
  view: DataView,
  at: number,
  seq: number,
  stable: number,
  order: number,
  flags: number,
): void {
  for (let i = 0; i < 16; i += 4) view.setInt32(at + i, template.getInt32(i))
  view.setInt32(at + 16, seq)
  view.setInt32(at + 20, stable)
  view.setInt32(at + 24, template.getInt32(24) | (order << 8) | flags)
}

/** Completes a packet: writes its length, and the checksum over the header and, if the flags require it, the body. */
export function finishPacket(b: Uint8Array, at: number, length: number): void {
  writeU16(b, at + 14, length)
  writeU32(b, at + 28, checksumOf(b, at, length))
}

/** The same, faster, for a packet without BODY_CHECKED. */
export function finishHeader(view: DataView, at: number, length: number): void {
  view.setUint16(at + 14, length)
  view.setInt32(at + 28, headerChecksumOf(view, at))
}

function checksumOf(b: Uint8Array, at: number, length: number): number {
  const state = mix(MAGIC, b, at, at + 28)
  return b[at + 27] & BODY_CHECKED
    ? finish(mixLong(state, b, at + HEADER_BYTES, at + length), length)
    : finish(state, HEADER_BYTES)
}

/** The checksum of a packet without BODY_CHECKED. */
export const headerChecksumOf = (view: DataView, at: number): number =>
  finish(mixWords(MAGIC, view, at, at + 28), HEADER_BYTES)

/**
 * Checks the packet at `at` in a datagram that ends at `end`. Returns OK, or why the packet must be dropped. After OK,
 * `lengthOf` is at least HEADER_BYTES and does not exceed the datagram.
 */
export function validateHeader(b: Uint8Array, at: number, end: number, groupTag: number): number {
  if (end - at < HEADER_BYTES) return TRUNCATED
  if (readU16(b, at) !== MAGIC || groupTagOf(b, at) !== (groupTag | 0)) return FOREIGN
  const length = lengthOf(b, at)
  if (length < HEADER_BYTES) return CORRUPT
  if (length > end - at) return TRUNCATED
  if (readI32(b, at + 28) !== checksumOf(b, at, length)) return CORRUPT
  // After the checksum, which every version has: one flipped bit must not make a joiner give up.
  if (versionOf(b, at) !== VERSION) return OTHER_VERSION
  const kind = kindOf(b, at)
  return kind >= DATA && kind <= PARITY ? OK : UNKNOWN_KIND
}
