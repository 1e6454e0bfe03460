// The header of a sealed packet: proto/sealing.md. Version, kind, group tag and length lie where a plain packet has
// them.
import { groupTagFor } from './group-name.js'
import { CONTROL, groupTagOf, HEADER_BYTES, kindOf, readU16, readU32, viewTagOf, writeU16, writeU32 } from './header.js'

const MAGIC = 0x7473
export const SEALED_VERSION = 1
/** The nonce is the start of the header, up to and including the counter. */
export const NONCE_BYTES = 12
export const TAG_BYTES = 16
/** How much longer a packet is once it is sealed. */
export const SEAL_BYTES = HEADER_BYTES + TAG_BYTES
export const SESSION_BYTES = 12
/** A session's random id and the number of its epoch, which together select a key. */
export const EPOCH_ID_AT = 16
export const EPOCH_ID_BYTES = SESSION_BYTES + 4

/** Kinds of sealed packet. The first three contain a plain packet. */
export const PACKET = 1
export const SEARCH = 2
export const PROBE = 3
export const CHALLENGE = 4
export const RESPONSE = 5
/** A bare header, which tells a process that the secrets differ. It proves nothing, so it only causes a warning. */
export const NOTICE = 6
/** What a notice says about its sender, in place of the secret id. */
export const HAS_SECRET = 0
export const HAS_NO_SECRET = 1

export const sealedTagOf = (group: string): number => groupTagFor(group) | 0
export const isSealed = (b: Uint8Array, at: number): boolean => readU16(b, at) === MAGIC
export const counterOf = (b: Uint8Array, at: number): number => readU32(b, at + 8)
export const secretIdOf = (b: Uint8Array, at: number): number => readU16(b, at + 12)
export const epochIdOf = (b: Uint8Array, at: number): Uint8Array => b.subarray(at + EPOCH_ID_AT, at + HEADER_BYTES)

export const isSealedFor = (group: string, datagram: Uint8Array): boolean =>
  datagram.length >= HEADER_BYTES && isSealed(datagram, 0) && groupTagOf(datagram, 0) === sealedTagOf(group)

/** Whether a sealed or plain packet belongs to no view, so that it concerns processes that the sender does not know. */
export const isSearch = (b: Uint8Array, at: number, length: number): boolean =>
  length >= HEADER_BYTES &&
  (isSealed(b, at) ? kindOf(b, at) === SEARCH : kindOf(b, at) === CONTROL && viewTagOf(b, at) === 0)

/** Writes the fields before the epoch id. */
export function writeSealedHeader(
  b: Uint8Array,
  at: number,
  kind: number,
  groupTag: number,
  counter: number,
  secretId: number,
  length: number,
): void {
  writeU16(b, at, MAGIC)
  b[at + 2] = SEALED_VERSION
  b[at + 3] = kind
  writeU32(b, at + 4, groupTag)
  writeU32(b, at + 8, counter)
  writeU16(b, at + 12, secretId)
  writeU16(b, at + 14, length)
}
