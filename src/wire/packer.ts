import { NOT_REUSED, type Slab, SlabPool } from '../base/slab.js'
import { CHECK_MARK, MARKED_CHECK_BYTES, writeCheck } from './channel-id.js'
import { SWITCH, SWITCH_BYTES, writeTag } from './channel-tags.js'
import { BODY_CHECKED, copyHeader, finishHeader, finishPacket, HEADER_BYTES, NO_FIRST, writeHeader } from './header.js'
import { TRAIN_BYTES_MAX, TRAIN_PACKETS_MAX } from './limits.js'
import { flagsOfClass, orderOfClass } from './order.js'

/** Size of the length that precedes every message. */
export const PREFIX_BYTES = 4
/** In place of a length, with all 32 bits set: the rest of the packet is unused. */
export const PADDING = -1
/**
 * A message that fits into a packet of its own is not split to use the last third of a packet. Splitting a message
 * costs both ends more than sending that much unused space (figures: docs/internals/reliable-multicast.md).
 */
const PADDED_SHARE_MAX = 1 / 3

/** Rounding a stride up to this keeps it steady while the sizes of messages vary a little. */
const STRIDE_STEP_BYTES = 16

const ZEROS = new Uint8Array(TRAIN_BYTES_MAX)

export interface PackerFrame {
  readonly kind: number
  readonly groupTag: number
  /** Tag of the view or, in a direct stream, of the stream. */
  readonly tag: number
  readonly rank: number
  readonly packetBytes: number
  readonly flags: number
}

/**
 * Writes messages into packets, and packets side by side into a slab. The packets of one turn therefore leave as one
 * train, and stay in the slab until no receiver can request them any more. A message is copied once on its way to the
 * network.
 *
 * Every packet of a train but the last has the same length, the stride, because the kernel cuts the train there. A
 * message that does not fit into the rest of a packet continues in the next one. If too little is left, the packet is
 * padded to the stride instead. The length of a message is never split.
 */
export class Packer {
  slab: Slab = NOT_REUSED
  /** Offset in `slab` of the first packet that has not been sent. */
  trainAt = 0
  /** Offset of the open packet or, if none is open, of the next one. */
  packetAt = 0
  isOpen = false
  readonly #frame: PackerFrame
  readonly #pool: SlabPool
  readonly #bodyBytes: number
  readonly #strideBytesMin: number
  #strideBytes: number
  /** The longest packet in the slab, without its padding. */
  #longestBytes: number
  /** The fields of the header that all packets share. */
  readonly #template: DataView
  #bytes = this.slab.bytes
  #view = this.slab.view
  /** Highest offset in the slab at which a packet may begin. */
  #lastPacketAt = -1
  /** Offset of the train that was begun last. */
  #begunAt = 0
  #body = 0
  #at = 0
  #end = 0
  #paddingBytes = 0
  #hasFirst = false
  /** The last padding. Messages of one size leave the same room in each packet. */
  #zeros = ZEROS

  /**
   * @param pool  has slabs for one train each: `trainSlabs`
   * @param fitsStride  shorten the stride of each slab to what the packets of the last one needed
   */
  constructor(frame: PackerFrame, pool: SlabPool, fitsStride = false) {
    const { kind, groupTag, tag, rank, packetBytes } = frame
    const header = new Uint8Array(HEADER_BYTES)
    writeHeader(header, 0, kind, groupTag, tag, rank, 0, 0, NO_FIRST, 0, 0)
    this.#template = new DataView(header.buffer)
    this.#frame = frame
    this.#strideBytes = this.#longestBytes = packetBytes
    this.#strideBytesMin = fitsStride ? strideBytesMin(packetBytes) : packetBytes
    this.#pool = pool
    this.#bodyBytes = frame.packetBytes - HEADER_BYTES
  }

  /** Bytes left in the open packet. */
  get room(): number {
    return this.#end - this.#at
  }

  /**
   * Whether the slab has no room for another packet. The caller must then send the packets in it before the next
   * `open`.
   */
  get slabIsFull(): boolean {
    return this.packetAt > this.#lastPacketAt
  }

  /** Number of packets that have not been sent. */
  get trainPackets(): number {
    return Math.ceil((this.packetAt - this.trainAt) / this.#strideBytes) + (this.isOpen ? 1 : 0)
  }

  /**
   * Adds a control packet to the train of packets that have not been sent, all of which are full. Returns false if
   * there are none, or if the train has no room.
   */
  append(packet: Uint8Array): boolean {
    const { trainPackets } = this
    if (trainPackets === 0 || trainPackets === TRAIN_PACKETS_MAX) return false
    if (packet.length > Math.min(RIDER_BYTES_MAX, this.#strideBytes)) return false
    if (this.packetAt - this.trainAt + packet.length > TRAIN_BYTES_MAX) return false
    this.#bytes.set(packet, this.packetAt)
    this.packetAt += packet.length
    return true
  }

  /** Opens packet `seq` for messages of one class. The caller has already sent the packets of a full slab. */
  open(seq: number, stable: number, messageClass: number): void {
    if (this.trainAt === this.packetAt) this.#beginTrain()
    const { packetAt } = this
    const { flags, packetBytes } = this.#frame
    copyHeader(
      this.#template,
      this.#view,
      packetAt,
      seq,
      stable,
      orderOfClass(messageClass),
      flags | flagsOfClass(messageClass),
    )
    this.#body = this.#at = packetAt + HEADER_BYTES
    this.#end = packetAt + packetBytes
    this.#paddingBytes = 0
    this.#hasFirst = false
    this.isOpen = true
  }

  #beginTrain(): void {
    // The end of a slab cuts a train in two. A small window yields trains of equal length, so expect one like the last.
    const isTight = this.packetAt - this.#begunAt > this.#lastPacketAt + this.#frame.packetBytes - this.packetAt
    if (this.slabIsFull || isTight) this.#renewSlab()
    this.#begunAt = this.packetAt
  }

  #renewSlab(): void {
    const { packetBytes } = this.#frame
    if (this.slab !== NOT_REUSED) this.slab.release()
    this.slab = this.#pool.take()
    this.#bytes = this.slab.bytes
    this.#view = this.slab.view
    this.#lastPacketAt = trainBytes(packetBytes) - packetBytes
    const neededBytes = (this.#longestBytes + STRIDE_STEP_BYTES - 1) & -STRIDE_STEP_BYTES
    this.#strideBytes = Math.min(Math.max(neededBytes, this.#strideBytesMin), packetBytes)
    this.trainAt = this.packetAt = this.#longestBytes = 0
  }

  /** Adds flags to the header of the open packet. */
  addFlags(flags: number): void {
    this.#bytes[this.packetAt + 27] |= flags
  }

  clearFlags(flags: number): void {
    this.#bytes[this.packetAt + 27] &= ~flags
  }

  /** Reserves `bytes` at the beginning of the open packet's body, before its messages. Returns their offset. */
  reserve(bytes: number): number {
    const at = this.#at
    this.#at += bytes
    this.#body = this.#at
    return at
  }

  /** Whether a message of `length` bytes should begin in the next packet. The caller then pads and closes this one. */
  isBetterNext(length: number): boolean {
    const room = this.#end - this.#at
    const needed = PREFIX_BYTES + length
    return needed > room && needed <= this.#bodyBytes && room <= this.#bodyBytes * PADDED_SHARE_MAX
  }

  /** Leaves the rest of the open packet unused. The packet is then a full one. */
  pad(): void {
    if (this.#at - this.packetAt <= this.#strideBytes) this.#end = this.packetAt + this.#strideBytes
    this.#paddingBytes = this.room
    if (this.room >= PREFIX_BYTES) {
      this.#view.setInt32(this.#at, PADDING)
      this.#at += PREFIX_BYTES
    }
    if (this.room === 0) return
    // `fill` calls into V8's runtime, and takes several times as long as a copy.
    if (this.#zeros.length !== this.room) this.#zeros = ZEROS.subarray(0, this.room)
    this.#bytes.set(this.#zeros, this.#at)
    this.#at = this.#end
  }

  /** Writes the length of a message. The caller has checked `room` for it. */
  begin(length: number): void {
    if (!this.#hasFirst) this.#markFirst()
    this.#view.setInt32(this.#at, length)
    this.#at += PREFIX_BYTES
  }

  /** Writes a switch to the channel of that class. The caller has checked `room` for it and for a length. */
  switchTo(messageClass: number): void {
    if (!this.#hasFirst) this.#markFirst()
    this.#bytes[this.#at] = SWITCH
    writeTag(this.#bytes, this.#at + 1, messageClass)
    this.#at += SWITCH_BYTES
  }

  /** Writes the check of the next messages. The caller has checked `room` for it and for a length. */
  markCheck(check: number): void {
    if (!this.#hasFirst) this.#markFirst()
    this.#bytes[this.#at] = CHECK_MARK
    writeCheck(this.#bytes, this.#at + 1, check)
    this.#at += MARKED_CHECK_BYTES
  }

  #markFirst(): void {
    this.#hasFirst = true
    this.#view.setUint16(this.packetAt + 24, this.#at - this.#body)
  }

  /**
   * Writes the part of `data`, from index `from` on, that fits into the open packet. Returns the number of bytes
   * written.
   */
  write(data: Uint8Array, from: number): number {
    const left = (data.length | 0) - from
    const room = this.#end - this.#at
    const count = left < room ? left : room
    this.#bytes.set(from === 0 && count === left ? data : data.subarray(from, from + count), this.#at)
    this.#at += count
    return count
  }

  /** What the open packet counts for in the windows. A full one counts as `packetBytes`, whatever the stride. */
  get countedBytes(): number {
    return this.room < PREFIX_BYTES ? this.#frame.packetBytes : this.#at - this.packetAt
  }

  /** Whether the open packet is too long for its train. The caller must then send that train before `close`. */
  get exceedsStride(): boolean {
    return this.#at - this.packetAt > this.#strideBytes
  }

  /** Closes the open packet and returns its length. A packet without room for another message becomes a full one. */
  close(): number {
    const { room } = this
    if (room > 0 && room < PREFIX_BYTES) this.pad()
    const length = this.#at - this.packetAt
    if (this.#frame.flags & BODY_CHECKED) finishPacket(this.#bytes, this.packetAt, length)
    else finishHeader(this.#view, this.packetAt, length)
    if (length > this.#strideBytes) this.#strideBytes = this.#frame.packetBytes
    this.#longestBytes = Math.max(this.#longestBytes, length - this.#paddingBytes)
    this.packetAt += length
    this.isOpen = false
    return length
  }
}

/** Room after a full train for a control packet. */
const RIDER_BYTES_MAX = 512

/**
 * The number of packets of the default size that fit into a train. The smaller packets of an encrypted group grow to
 * that size, and must still form one train.
 */
const FULL_TRAIN_PACKETS_MAX = 46

/** Size of a full train. */
export function trainBytes(packetBytes: number): number {
  return Math.min(FULL_TRAIN_PACKETS_MAX, Math.floor(TRAIN_BYTES_MAX / packetBytes)) * packetBytes
}

/** With a shorter stride, a full train and its control packet would be too many packets. */
export const strideBytesMin = (packetBytes: number): number =>
  Math.ceil((packetBytes * FULL_TRAIN_PACKETS_MAX) / (TRAIN_PACKETS_MAX - 1))

/** How many free slabs a pool keeps: enough for the packets in flight of a window of some megabytes. */
const SLABS_MAX = 96

/** Slabs with room for a full train of packets of any size. */
export const trainSlabs = (): SlabPool =>
  new SlabPool(TRAIN_BYTES_MAX + RIDER_BYTES_MAX, SLABS_MAX, bytes => new Uint8Array(bytes))
