// Frames travel in CONTROL packets, blocks and checkpoints in DATA packets. Both have the usual header, with a group
// tag of their own, so that a crash-tolerant group of the same name ignores them.

import { Recent } from '../../../base/recent.js'
import type { Endpoint } from '../../../base/types.js'
import { hash32 } from '../../../wire/checksum.js'
import {
  ARRIVAL_REQUEST,
  BODY_CHECKED,
  CONTROL,
  DATA,
  finishPacket,
  firstOf,
  HEADER_BYTES,
  lengthOf,
  NO_FIRST,
  NO_RANK,
  orderOf,
  seqOf,
  stableOf,
  writeHeader,
  writeU16,
} from '../../../wire/header.js'
import { CONTROL_BYTES_MAX, controlBytesOf, TRAIN_BYTES_MAX } from '../../../wire/limits.js'
import { trainBytes } from '../../../wire/packer.js'
import type { EngineConfig } from '../../contract/config.js'
import type { Outbox } from '../../contract/outbox.js'
import { allocate } from '../block.js'
import { type ByzantineFrame, FRAME } from '../messages.js'
import type { PacketContent } from '../storage/rope.js'
import { byzantineTagOf } from './group-tag.js'

/** Data is addressed in units, so that members with different packet sizes can supply parts of one block. */
export const UNIT_BYTES = 64
/** Enough for the largest proposal in the smallest packets. */
const FRAGMENTS_MAX = 32
const PARTIALS_MAX = 8
const SPARE_TRAINS_MAX = 64

/** The two words of a digest by which DATA packets name their block. */
export const tagOf = (digest: string, word: 0 | 1): number =>
  Number.parseInt(digest.slice(8 * word, 8 * word + 8), 16) | 0

/** The streams to which a DATA packet can belong. A packet of stream 0 has no number. */
export const GROUP_STREAM = 1
export const DIRECT_STREAM = 2

/** Puts a DATA packet into a stream. */
export function stamp(bytes: Uint8Array, at: number, stream: number, isRequest: boolean, number: number): void {
  writeU16(bytes, at + 24, number)
  bytes[at + 26] = (stream << 6) | ((number >>> 16) & 0x3f)
  if (isRequest) bytes[at + 27] |= ARRIVAL_REQUEST
}

export const streamOf = (bytes: Uint8Array, at: number): number => orderOf(bytes, at) >>> 6
export const numberOf = (bytes: Uint8Array, at: number): number =>
  ((orderOf(bytes, at) & 0x3f) << 16) | firstOf(bytes, at)

/** How far the packet number `a` is ahead of `b`. They have 22 bits on the wire, and wrap. */
export const aheadOf = (a: number, b: number): number => ((a - b) << 10) >> 10

/** Bytes of a block, a checkpoint or a snapshot that are still to be sent. `begin` is a multiple of UNIT_BYTES. */
export interface Part {
  readonly digest: string
  readonly bytes: PacketContent
  begin: number
  readonly end: number
}

/** Sees the header of each DATA packet before it is closed. Returns whether another packet may follow. */
export type Gate = (train: Uint8Array, at: number, length: number) => boolean

const dataBytesOf = (packetBytes: number): number => Math.floor((packetBytes - HEADER_BYTES) / UNIT_BYTES) * UNIT_BYTES

type WriterConfig = Pick<EngineConfig, 'group' | 'packetBytes' | 'overheadBytes' | 'checkBodies'>

export class PacketWriter {
  readonly #outbox: Outbox
  readonly #groupTag: number
  readonly #overheadBytes: number | undefined
  #packetBytes!: number
  #controlBytes!: number
  readonly #dataFlags: number
  /** Memory for trains. It is used again once the outbox is empty. */
  readonly #trains: Uint8Array[] = []
  #dataBytes: number
  #train = 0
  #at = 0

  constructor(outbox: Outbox, { group, packetBytes, overheadBytes, checkBodies }: WriterConfig) {
    this.#outbox = outbox
    this.#groupTag = byzantineTagOf(group)
    this.#overheadBytes = overheadBytes
    this.resize(packetBytes)
    this.#dataBytes = dataBytesOf(packetBytes)
    this.#dataFlags = checkBodies ? BODY_CHECKED : 0
  }

  /** This member's own packet size. */
  get packetBytes(): number {
    return this.#packetBytes
  }

  /** Sets this member's own packet size. Data packets take it at the next `fit`. */
  resize(packetBytes: number): void {
    this.#packetBytes = packetBytes
    this.#controlBytes = controlBytesOf(packetBytes, this.#overheadBytes)
  }

  /**
   * Makes data packets fit the smallest MTU. They stay as large as control packets, or a faulty member could throttle
   * the group.
   */
  fit(packetBytes: number): void {
    this.#dataBytes = dataBytesOf(Math.min(this.#packetBytes, Math.max(this.#controlBytes, packetBytes)))
  }

  /** The size of a full data packet. */
  get fullBytes(): number {
    return HEADER_BYTES + this.#dataBytes
  }

  /**
   * Sends a frame, and returns the size of its packets in bytes.
   * @param to  null for all members
   */
  frame(to: Endpoint | null, frame: ByzantineFrame): number {
    const bytes = FRAME.encode(frame)
    const room = this.#controlBytes - HEADER_BYTES
    const count = Math.ceil(bytes.length / room)
    const id = count === 1 ? 0 : hash32(bytes)
    for (let i = 0; i < count; i++) {
      const body = bytes.subarray(i * room, (i + 1) * room)
      const length = HEADER_BYTES + body.length
      const train = this.#reserve(length)
      const at = this.#at
      writeHeader(train, at, CONTROL, this.#groupTag, 0, NO_RANK, id, (i << 16) | count, NO_FIRST, 0, BODY_CHECKED)
      this.#finish(train, body)
      this.#outbox.send(to, train, at, length)
    }
    return bytes.length + count * HEADER_BYTES
  }

  /** Sends one train from the beginning of a part, and removes its bytes from the part. */
  train(to: Endpoint | null, part: Part, gate: Gate, isRepeatedRepair = false): void {
    const { digest, bytes, end } = part
    const [high, low] = [tagOf(digest, 0), tagOf(digest, 1)]
    const packetBytes = this.fullBytes
    if (isRepeatedRepair) this.#outbox.repeatedRepairs++
    // Some drivers drop trains without an error.
    const packetsMax = isRepeatedRepair ? 1 : trainBytes(packetBytes) / packetBytes
    const packets = Math.min(packetsMax, Math.ceil((end - part.begin) / this.#dataBytes))
    const train = this.#reserve(packets * packetBytes)
    const at = this.#at
    for (let i = 0, isOpen = true; i < packets && isOpen; i++) {
      const body = bytes.subarray(part.begin, Math.min(end, part.begin + this.#dataBytes))
      const unit = part.begin / UNIT_BYTES
      writeHeader(train, this.#at, DATA, this.#groupTag, high, NO_RANK, unit, low, NO_FIRST, 0, this.#dataFlags)
      isOpen = gate(train, this.#at, HEADER_BYTES + body.length)
      this.#finish(train, body)
      part.begin += body.length
      if (to !== null) this.#outbox.repairs++
    }
    this.#outbox.send(to, train, at, this.#at - at)
  }

  /** Sends an empty DATA packet that requests a report. */
  request(to: Endpoint | null, stream: number, number: number): void {
    const train = this.#reserve(HEADER_BYTES)
    const at = this.#at
    writeHeader(train, at, DATA, this.#groupTag, 0, NO_RANK, 0, 0, NO_FIRST, 0, this.#dataFlags)
    stamp(train, at, stream, true, number)
    this.#finish(train, train.subarray(0, 0))
    this.#outbox.send(to, train, at, HEADER_BYTES)
  }

  #reserve(length: number): Uint8Array {
    if (this.#outbox.datagrams.length === 0) {
      this.#train = this.#at = 0
      if (this.#trains.length > SPARE_TRAINS_MAX) this.#trains.length = SPARE_TRAINS_MAX
    }
    if (this.#at + length > TRAIN_BYTES_MAX) {
      this.#train++
      this.#at = 0
    }
    this.#trains[this.#train] ??= allocate(TRAIN_BYTES_MAX)
    return this.#trains[this.#train]
  }

  #finish(train: Uint8Array, body: Uint8Array): void {
    train.set(body, this.#at + HEADER_BYTES)
    finishPacket(train, this.#at, HEADER_BYTES + body.length)
    this.#at += HEADER_BYTES + body.length
  }
}

/** Assembles the frames of one sender. Fragments of a resent frame complete those that arrived before. */
export class FrameReader {
  readonly #partials = new Recent<number, (Uint8Array | null)[]>(PARTIALS_MAX)

  /** Returns undefined while fragments are missing, and null for a malformed frame. */
  read(bytes: Uint8Array, at: number): ByzantineFrame | null | undefined {
    const index = stableOf(bytes, at) >>> 16
    const count = stableOf(bytes, at) & 0xffff
    const length = lengthOf(bytes, at)
    if (index >= count || count > FRAGMENTS_MAX || length > CONTROL_BYTES_MAX) return null
    const body = Buffer.from(bytes.buffer, bytes.byteOffset + at + HEADER_BYTES, length - HEADER_BYTES)
    if (count === 1) return FRAME.decode(body)
    const id = seqOf(bytes, at)
    const parts = this.#partials.get(id) ?? new Array<Uint8Array | null>(count).fill(null)
    this.#partials.delete(id)
    if (parts.length !== count) return null
    parts[index] = new Uint8Array(body)
    if (parts.every(part => part !== null)) return FRAME.decode(Buffer.concat(parts))
    this.#partials.set(id, parts)
    return undefined
  }
}
