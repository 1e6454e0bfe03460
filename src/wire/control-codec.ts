import { LRUCache } from 'lru-cache'
import protobuf from 'protobufjs/minimal.js'
import type { Endpoint } from '../base/types.js'
import { hash32 } from './checksum.js'
import { tutti } from './generated/control.js'
import { BODY_CHECKED, CONTROL, finishPacket, HEADER_BYTES, lengthOf, seqOf, stableOf, writeHeader } from './header.js'
import { CONTROL_BYTES_MAX, CONTROL_FRAGMENTS_MAX, MEMBERS_MAX, NACK_RANGES_MAX } from './limits.js'
import { Shares } from './shares.js'

/** The body of a control message, one protobuf `Control`. It is sent in as many packets as it needs. */
export type Control = tutti.Control
export type ControlBody = tutti.Control.$Properties

export interface ControlFrame {
  readonly groupTag: number
  /** Tag of the view or stream that the message is about, or 0. */
  readonly viewTag: number
  readonly rank: number
  readonly packetBytes: number
}

/** Reports and heartbeats share blocks of memory, because allocating a block costs more than encoding one of them. */
const BLOCK_BYTES = 4_096
const CARVED_BYTES_MAX = 256
let block = new ArrayBuffer(0)
let carvedBytes = 0

/** Returns zeroed memory that is never used again. */
function carve(length: number): Uint8Array {
  if (length > CARVED_BYTES_MAX) return new Uint8Array(length)
  if (carvedBytes + length > block.byteLength) {
    block = new ArrayBuffer(BLOCK_BYTES)
    carvedBytes = 0
  }
  carvedBytes += length
  return new Uint8Array(block, carvedBytes - length, length)
}

/**
 * The packets that carry `body`: one, or several of at most CONTROL_BYTES_MAX. Each of them is sent as a datagram of
 * its own.
 */
export function encodeControl(body: ControlBody, frame: ControlFrame): Uint8Array[] {
  const bytes = tutti.Control.encode(body).finish(true)
  const isOne = HEADER_BYTES + bytes.length <= frame.packetBytes
  const room = isOne ? bytes.length : Math.min(frame.packetBytes, CONTROL_BYTES_MAX) - HEADER_BYTES
  const count = isOne ? 1 : Math.ceil(bytes.length / room)
  // The hash identifies the message: if it is sent again, its fragments complete those of the first time.
  const number = hash32(bytes)
  const packets: Uint8Array[] = []
  for (let index = 0; index < count; index++) {
    const part = isOne ? bytes : bytes.subarray(index * room, (index + 1) * room)
    const packet = carve(HEADER_BYTES + part.length)
    const fragment = (index << 16) | count
    writeHeader(packet, 0, CONTROL, frame.groupTag, frame.viewTag, frame.rank, number, fragment, 0, 0, BODY_CHECKED)
    packet.set(part, HEADER_BYTES)
    finishPacket(packet, 0, packet.length)
    packets.push(packet)
  }
  return packets
}

interface Partial {
  readonly parts: (Uint8Array | undefined)[]
  readonly missing: number
  readonly bytes: number
}

/**
 * How many unfinished messages a reader keeps, and how many bytes they have together: enough for several views of
 * MEMBERS_MAX members.
 */
const PARTIALS_MAX = 64
const PARTIAL_BYTES_MAX = 8_388_608
/**
 * The limit for one endpoint: this many messages of the greatest length still leave room for one from another endpoint.
 */
const ENDPOINT_PARTIALS_MAX = 4
const PART_OVERHEAD_BYTES = 16
/**
 * The fields of a long message have at least this size on average, apart from a few. A message of empty ones would cost
 * much memory.
 */
const FIELD_BYTES = 4
const FIELDS_MAX_MIN = 64
/** The deepest nesting of messages: Control, Decide, Value, View, Identity. */
const DEPTH_MAX = 4
const LENGTH_DELIMITED = 2

/**
 * The most fragments of a message for a view of that size: as many as the next view can need. That view has at most
 * twice the members, or 64 more, and each of them fits into two of the smallest fragments, with its metadata.
 */
const fragmentsMax = (members: number): number => Math.min(CONTROL_FRAGMENTS_MAX, 128 + 4 * members)

/** Puts the fragments of control messages together. Its memory is bounded: it drops the oldest unfinished message. */
export class ControlReader {
  readonly #partials = new LRUCache<string, Partial>({ max: PARTIALS_MAX, maxSize: PARTIAL_BYTES_MAX })
  readonly #shares = new Shares<string>(this.#partials, ENDPOINT_PARTIALS_MAX)

  /**
   * Reads the control packet at `at`, which `validateHeader` has accepted. Returns the message if it is complete,
   * undefined while fragments are missing, and null if it is malformed.
   * @param members  size of this member's view, if it has one
   */
  read(b: Uint8Array, at: number, from: Endpoint, members = MEMBERS_MAX): Control | undefined | null {
    const fragment = stableOf(b, at)
    const index = fragment >>> 16
    const count = fragment & 0xffff
    // A copy, because the decoded message refers to these bytes, and the memory of the datagram is reused.
    const bodyBytes = lengthOf(b, at) - HEADER_BYTES
    const body = count === 1 ? carve(bodyBytes) : new Uint8Array(bodyBytes)
    body.set(b.subarray(at + HEADER_BYTES, at + HEADER_BYTES + bodyBytes))
    if (count === 1 && index === 0) return decode(body)
    if (index >= count || count > fragmentsMax(members) || lengthOf(b, at) > CONTROL_BYTES_MAX) return null
    const key = `${from.address} ${from.port} ${seqOf(b, at)} ${count}`
    const partial = this.#partials.get(key) ?? { parts: new Array(count).fill(undefined), missing: count, bytes: 0 }
    const { parts, missing } = partial
    if (parts[index] !== undefined) return undefined
    if (missing === count) this.#shares.claim(from, key)
    parts[index] = body
    if (missing === 1) {
      this.#partials.delete(key)
      const whole = concat(parts as Uint8Array[])
      return (hash32(whole) | 0) === seqOf(b, at) ? decode(whole) : null
    }
    const bytes = partial.bytes + body.length
    // The cache counts the new size only for an object that it does not know.
    this.#partials.set(key, { parts, missing: missing - 1, bytes }, { size: bytes + count * PART_OVERHEAD_BYTES })
    return undefined
  }
}

/**
 * Number of strings, byte arrays and nested messages in a protobuf message, down to the identities of a view's members.
 * Each of them becomes an object when the message is decoded, even if it is empty.
 */
function fieldsIn(bytes: Uint8Array, depth = 0): number {
  let fields = 0
  const reader = protobuf.Reader.create(bytes)
  try {
    while (reader.pos < reader.len) {
      const type = reader.uint32() & 7
      if (type !== LENGTH_DELIMITED) {
        reader.skipType(type)
        continue
      }
      const field = reader.bytes()
      fields += depth < DEPTH_MAX && field.length > 0 ? 1 + fieldsIn(field, depth + 1) : 1
    }
  } catch {
    // The field is a string, or is malformed.
  }
  return fields
}

function concat(parts: Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    whole.set(part, at)
    at += part.length
  }
  return whole
}

/**
 * The class that messages are decoded into. The generated class has a setter for `body` that deletes every other field.
 * The decoder calls it once for each message, which costs ten times as much as the rest of the decoding. This class
 * hides the setter behind a field.
 */
class Decoded extends tutti.Control {
  override body: Control['body'] = undefined
}

/** The signature that the generated code has. Its declaration omits the parameters for nested messages. */
const decodeInto = tutti.Control.decode as (
  bytes: Uint8Array,
  length: undefined,
  end: undefined,
  depth: undefined,
  target: Decoded,
) => Control

function decode(bytes: Uint8Array): Control | null {
  if (bytes.length > CONTROL_BYTES_MAX && fieldsIn(bytes) > FIELDS_MAX_MIN + bytes.length / FIELD_BYTES) return null
  try {
    return decodeInto(bytes, undefined, undefined, undefined, new Decoded())
  } catch {
    // Bytes from the wire never cause an exception beyond this line. The caller counts them.
    return null
  }
}

/**
 * The gaps that a NACK names, or null if they have more ranges than a member puts into one NACK. The bound limits the
 * work for one NACK: each range can be as long as a window, and the receiver walks through all of them.
 */
export function gapsOf({ gaps }: tutti.Nack.$Properties): readonly tutti.Gap.$Properties[] | null {
  let ranges = 0
  for (const gap of gaps ?? []) ranges += Math.max(1, (gap.ranges?.length ?? 0) / 2)
  return ranges > NACK_RANGES_MAX ? null : (gaps ?? [])
}

/** Whether members multicast this kind of frame all the time. A listed peer outside the view gets only a sample. */
export const isStatus = ({ beat, announce, ack, lag }: ControlBody): boolean => Boolean(beat ?? announce ?? ack ?? lag)
