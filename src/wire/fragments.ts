import { NOT_REUSED, Slab, type SlabPool } from '../base/slab.js'
import { CHECK_MARK, MARKED_CHECK_BYTES, readCheck } from './channel-id.js'
import { SWITCH, SWITCH_BYTES } from './channel-tags.js'
import { firstOf, lengthOf, NO_FIRST, readI32, readU32, writeU32 } from './header.js'
import { PADDING, PREFIX_BYTES } from './packer.js'

/** Copying up to this many more bytes of a packet costs less than the deliveries that it saves: see `Fragments`. */
const COPIED_BYTES_MAX = 2_048
const NOT_COPIED = -1

/** Receives the messages of a stream as they become complete. */
export interface DeliverySink {
  /**
   * `count` messages, each after its length, are in `slab` from `offset` up to `end`. The last of them ends in packet
   * `seq`. If `isAssembled`, the slab is held for these messages, and the sink must release it.
   */
  onDelivered(
    slab: Slab,
    offset: number,
    end: number,
    count: number,
    rank: number,
    seq: number,
    isAssembled: boolean,
  ): void
}

/** Learns of the switches in a packet, each between the messages before and after it. */
export interface SwitchSink {
  onSwitch(tag: number): void
}

/**
 * Memory for messages that continue over several packets. All streams share its slabs and fill them one message after
 * the other.
 */
export class Assembly {
  slab: Slab = NOT_REUSED
  readonly #pool: SlabPool
  #at: number

  constructor(pool: SlabPool) {
    this.#pool = pool
    this.#at = pool.slabBytes
  }

  /** Reserves `bytes` in `slab`, which may be a new one, and holds it for them. Returns their offset. */
  place(bytes: number): number {
    if (bytes > this.#pool.slabBytes / 4) {
      const own = new Slab(new Uint8Array(bytes), null)
      own.hold()
      this.#swap(own)
      this.#at = this.#pool.slabBytes
      own.hold()
      return 0
    }
    if (this.#at + bytes > this.#pool.slabBytes) {
      this.#swap(this.#pool.take())
      this.#at = 0
    }
    const at = this.#at
    this.#at += bytes
    this.slab.hold()
    return at
  }

  /** Whether the next places, of `bytes` in all, would follow offset `end` of `slab` without a gap. */
  hasRoomBehind(slab: Slab, end: number, bytes: number): boolean {
    const { slabBytes } = this.#pool
    return slab === this.slab && end === this.#at && bytes <= slabBytes / 4 && end + bytes <= slabBytes
  }

  #swap(slab: Slab): void {
    if (this.slab !== NOT_REUSED) this.slab.release()
    this.slab = slab
  }
}

/**
 * Reads the messages from one sender's packets of one order, which are given in sequence. A message within one packet
 * stays where it is; a message over several packets is copied together. There is at most one unfinished message, of at
 * most `messageBytesMax`.
 *
 * A sender that does not pad splits a message at the end of almost every packet. So the copy of a message's last part
 * takes the rest of its packet along, if it can. That is one copy for each packet, and the messages lie side by side in
 * one slab, as one delivery.
 */
export class Fragments {
  /** A message continues in the next packet. */
  isPartial = false
  /** The check of the messages that the sink is getting, or of the unfinished one; 0: none. */
  check = 0
  readonly #rank: number
  readonly #messageBytesMax: number
  readonly #sink: DeliverySink
  readonly #assembly: Assembly
  readonly #switches: SwitchSink | null
  #slab: Slab = NOT_REUSED
  #start = 0
  #filled = 0
  #length = 0
  /** Offset in the packet from which its bytes already lie at the next place of the assembly. */
  #copiedFrom = NOT_COPIED

  /** @param switches  null: a switch is malformed */
  constructor(
    rank: number,
    messageBytesMax: number,
    assembly: Assembly,
    sink: DeliverySink,
    switches: SwitchSink | null = null,
  ) {
    this.#switches = switches
    this.#rank = rank
    this.#messageBytesMax = messageBytesMax
    this.#assembly = assembly
    this.#sink = sink
  }

  /** How much of the unfinished message has arrived. */
  get partialBytes(): number {
    return this.isPartial ? this.#filled : 0
  }

  /**
   * Reads the next packet of the stream, which is at `at` in `slab` and whose messages begin at `body`. Returns false
   * if its body is malformed; the rest of the body is then dropped.
   */
  read(slab: Slab, at: number, body: number, seq: number): boolean {
    const b = slab.bytes
    const end = at + lengthOf(b, at)
    const first = firstOf(b, at)
    let i = body
    this.#copiedFrom = NOT_COPIED
    if (this.isPartial) {
      i = this.#continue(b, i, end, seq)
      if (this.isPartial) return i === end
    }
    if (first === NO_FIRST) return end - i < PREFIX_BYTES || readI32(b, i) === PADDING
    if (first !== i - body) return false
    this.check = 0
    for (;;) {
      i = this.#readWhole(slab, i, end, seq)
      if (end - i < PREFIX_BYTES || readI32(b, i) === PADDING) return true
      if (b[i] === CHECK_MARK) {
        if (end - i < MARKED_CHECK_BYTES) return false
        this.check = readCheck(b, i + 1)
        i += MARKED_CHECK_BYTES
        continue
      }
      if (b[i] !== SWITCH) return this.#beginSplit(b, i, end)
      if (this.#switches === null || end - i < SWITCH_BYTES) return false
      this.#switches.onSwitch(readU32(b, i + 1))
      this.check = 0
      i += SWITCH_BYTES
    }
  }

  /**
   * Adds the bytes from `from` on to the unfinished message, and delivers it if it ends there. Returns where it ends.
   */
  #continue(b: Uint8Array, from: number, end: number, seq: number): number {
    const to = this.#append(b, from, end)
    if (this.#filled < this.#length) return to
    this.isPartial = false
    const start = this.#start
    this.#sink.onDelivered(this.#slab, start, start + this.#length, 1, this.#rank, seq, true)
    return to
  }

  /** Delivers the whole messages that follow each other from `from` on. Returns where they end. */
  #readWhole(slab: Slab, from: number, end: number, seq: number): number {
    const b = slab.bytes
    let i = from
    let count = 0
    while (end - i >= PREFIX_BYTES) {
      const length = readI32(b, i)
      if (length < 0 || length > end - i - PREFIX_BYTES || length > this.#messageBytesMax) break
      i += PREFIX_BYTES + length
      count++
    }
    if (count === 0) return i
    if (this.#copiedFrom === NOT_COPIED) this.#sink.onDelivered(slab, from, i, count, this.#rank, seq, false)
    else this.#deliverCopied(from, i, count, seq)
    return i
  }

  /** A message begins at `at`, and continues in the next packet. Returns false if its length is impossible. */
  #beginSplit(b: Uint8Array, at: number, end: number): boolean {
    const length = readI32(b, at)
    if (length < 0 || length > this.#messageBytesMax) return false
    const before = this.#slab
    this.#begin(length)
    if (this.#copiedFrom === at && this.#slab === before) this.#filled = end - at
    else this.#append(b, at + PREFIX_BYTES, end)
    return true
  }

  /** Delivers whole messages of a packet from their copy. */
  #deliverCopied(from: number, to: number, count: number, seq: number): void {
    const bytes = to - this.#copiedFrom
    const shift = this.#assembly.place(bytes) - this.#copiedFrom
    this.#copiedFrom = to
    this.#sink.onDelivered(this.#slab, from + shift, to + shift, count, this.#rank, seq, true)
  }

  #begin(length: number): void {
    this.#start = this.#assembly.place(PREFIX_BYTES + length)
    this.#slab = this.#assembly.slab
    writeU32(this.#slab.bytes, this.#start, length)
    this.#filled = PREFIX_BYTES
    this.#length = PREFIX_BYTES + length
    this.isPartial = true
  }

  #append(b: Uint8Array, from: number, end: number): number {
    const needed = this.#length - this.#filled
    const to = end - from < needed ? end : from + needed
    const rest = end - to
    if (
      rest > 0 &&
      rest <= COPIED_BYTES_MAX &&
      this.#assembly.hasRoomBehind(this.#slab, this.#start + this.#length, rest)
    )
      this.#copiedFrom = to
    this.#slab.bytes.set(b.subarray(from, this.#copiedFrom === to ? end : to), this.#start + this.#filled)
    this.#filled += to - from
    return to
  }
}
