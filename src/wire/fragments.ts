import { NOT_REUSED, Slab, type SlabPool } from '../slab.js'
import { SWITCH, SWITCH_BYTES } from './channel-tags.js'
import { firstOf, lengthOf, NO_FIRST, readI32, readU32, writeU32 } from './header.js'
import { PADDING, PREFIX_BYTES } from './packer.js'

/** Receives the messages of a stream as they become complete. */
export interface DeliverySink {
  /**
   * `count` messages, each after its length, are in `slab` from `offset` up to `end`. The last of them ends in packet
   * `seq`. If `isAssembled`, the slab is held for these messages, and the sink must release it.
   */
  delivered(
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
  switched(tag: number): void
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

  #swap(slab: Slab): void {
    if (this.slab !== NOT_REUSED) this.slab.release()
    this.slab = slab
  }
}

/**
 * Reads the messages from one sender's packets of one order, which are given in sequence. A message within one packet
 * stays where it is; a message over several packets is copied together. There is at most one unfinished message, of at
 * most `messageBytesMax`.
 */
export class Fragments {
  readonly #rank: number
  readonly #messageBytesMax: number
  readonly #sink: DeliverySink
  readonly #assembly: Assembly
  readonly #switches: SwitchSink | null
  #slab: Slab = NOT_REUSED
  #start = 0
  #filled = 0
  #length = 0
  #isPartial = false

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

  /**
   * Reads the next packet of the stream, which is at `at` in `slab` and whose messages begin at `body`. Returns false
   * if its body is malformed; the rest of the body is then dropped.
   */
  read(slab: Slab, at: number, body: number, seq: number): boolean {
    const b = slab.bytes
    const end = at + lengthOf(b, at)
    let i = body
    if (this.#isPartial) {
      i = this.#append(b, i, end)
      if (this.#filled < this.#length) return i === end
      this.#isPartial = false
      const start = this.#start
      this.#sink.delivered(this.#slab, start, start + this.#length, 1, this.#rank, seq, true)
    }
    const first = firstOf(b, at)
    if (first === NO_FIRST) return end - i < PREFIX_BYTES || readI32(b, i) === PADDING
    if (first !== i - body) return false
    let begin = i
    let count = 0
    let isSound = true
    let straddling = -1
    while (end - i >= PREFIX_BYTES) {
      const length = readI32(b, i)
      if (length < 0 || length > this.#messageBytesMax) {
        if (b[i] !== SWITCH || this.#switches === null || end - i < SWITCH_BYTES) {
          isSound = length === PADDING
          break
        }
        if (count > 0) this.#sink.delivered(slab, begin, i, count, this.#rank, seq, false)
        this.#switches.switched(readU32(b, i + 1))
        i += SWITCH_BYTES
        begin = i
        count = 0
        continue
      }
      if (length > end - i - PREFIX_BYTES) {
        straddling = length
        break
      }
      i += PREFIX_BYTES + length
      count++
    }
    if (count > 0) this.#sink.delivered(slab, begin, i, count, this.#rank, seq, false)
    if (straddling >= 0) {
      this.#begin(straddling)
      this.#append(b, i + PREFIX_BYTES, end)
    }
    return isSound
  }

  #begin(length: number): void {
    this.#start = this.#assembly.place(PREFIX_BYTES + length)
    this.#slab = this.#assembly.slab
    writeU32(this.#slab.bytes, this.#start, length)
    this.#filled = PREFIX_BYTES
    this.#length = PREFIX_BYTES + length
    this.#isPartial = true
  }

  #append(b: Uint8Array, from: number, end: number): number {
    const needed = this.#length - this.#filled
    const to = end - from < needed ? end : from + needed
    this.#slab.bytes.set(b.subarray(from, to), this.#start + this.#filled)
    this.#filled += to - from
    return to
  }
}
