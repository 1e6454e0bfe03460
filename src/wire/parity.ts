// A parity packet is the XOR of data packets of one stream, and no longer than the longest of them: proto/wire.md.
import {
  BODY_CHECKED,
  DATA,
  finishPacket,
  flagsOf,
  HEADER_BYTES,
  lengthOf,
  PARITY,
  seqOf,
  stableOf,
  writeU32,
} from './header.js'
import type { PacketRing } from './packet-ring.js'
import { distance, plus } from './seqno.js'

/** The greatest distance between the packets of one parity. Its header has a bit for each after the first. */
export const PARITY_SPAN = 32

/** Offsets in the header. The fields from FIRST_AT to FLAGS_AT are part of the XOR. */
const KIND_AT = 3
const SEQ_AT = 16
const STABLE_AT = 20
const FIRST_AT = 24
const FLAGS_AT = 27
/** The header has no room for lengths. So a shorter packet counts as having the flag SHORT, and END after its body. */
const SHORT = 4
const END = 0x80

/** The parity of two or more packets of the ring, in rising order. */
export function parityOf(ring: PacketRing, seqs: readonly number[]): Uint8Array {
  const [first, ...others] = seqs
  const parity = new Uint8Array(Math.max(...seqs.map(seq => lengthIn(ring, seq))))
  const [bytes, at] = [ring.slabOf(first).bytes, ring.offsetOf(first)]
  parity.set(bytes.subarray(at, at + SEQ_AT))
  parity[FLAGS_AT] = flagsOf(bytes, at) & BODY_CHECKED
  for (const seq of seqs) xorInto(parity, ring, seq)
  const mask = others.reduce((bits, seq) => bits | (1 << (distance(seq, first) - 1)), 0)
  return finish(parity, PARITY, first, mask)
}

/**
 * Restores the packet that the ring lacks from the parity at `at`. Returns undefined unless it lacks exactly one, and
 * null if the parity is malformed.
 */
export function restoreFrom(bytes: Uint8Array, at: number, ring: PacketRing): Uint8Array | undefined | null {
  const seqs = [seqOf(bytes, at)]
  for (let bit = 0; bit < PARITY_SPAN; bit++) if ((stableOf(bytes, at) >>> bit) & 1) seqs.push(plus(seqs[0], bit + 1))
  const held = seqs.filter(seq => ring.has(seq))
  let length = lengthOf(bytes, at)
  if (seqs.length < 2 || held.some(seq => lengthIn(ring, seq) > length)) return null
  if (held.length !== seqs.length - 1) return undefined
  const packet = new Uint8Array(bytes.subarray(at, at + length))
  for (const seq of held) xorInto(packet, ring, seq)
  if (packet[FLAGS_AT] & SHORT) {
    length = packet.findLastIndex(byte => byte !== 0)
    if (length < HEADER_BYTES || packet[length] !== END) return null
    packet[FLAGS_AT] ^= SHORT
  }
  // The packet's own stable number is lost, and any earlier one is true as well.
  return finish(packet.subarray(0, length), DATA, seqs.find(seq => !ring.has(seq))!, ring.released)
}

const lengthIn = (ring: PacketRing, seq: number): number => lengthOf(ring.slabOf(seq).bytes, ring.offsetOf(seq))

function xorInto(sum: Uint8Array, ring: PacketRing, seq: number): void {
  const { bytes, view } = ring.slabOf(seq)
  const at = ring.offsetOf(seq)
  const length = lengthOf(bytes, at)
  const words = new DataView(sum.buffer, sum.byteOffset)
  words.setInt32(FIRST_AT, words.getInt32(FIRST_AT) ^ (view.getInt32(at + FIRST_AT) & ~BODY_CHECKED))
  let i = HEADER_BYTES
  for (; i + 4 <= length; i += 4) words.setInt32(i, words.getInt32(i, true) ^ view.getInt32(at + i, true), true)
  for (; i < length; i++) sum[i] ^= bytes[at + i]
  if (length === sum.length) return
  sum[FLAGS_AT] ^= SHORT
  sum[length] ^= END
}

function finish(packet: Uint8Array, kind: number, seq: number, stable: number): Uint8Array {
  packet[KIND_AT] = kind
  writeU32(packet, SEQ_AT, seq)
  writeU32(packet, STABLE_AT, stable)
  finishPacket(packet, 0, packet.length)
  return packet
}
