import { ENTRY_BYTES, firstAfter } from './entries.js'
import type { Entry, Source } from './messages.js'
import type { Slice } from './page-queue.js'

const BLOCK_BYTES = 65_536
const NO_BLOCK = new Uint8Array()
/** Allocating is slow, so an empty strand keeps its block and its slots. All strands divide this much for that. */
const SPARE_BYTES = 1 << 20
const SLOT_BYTES = 16

/** Of all strands of a tail. */
export interface Total {
  bytes: number
  strands: number
}

/**
 * The live messages of one pattern. Its readers each stand at a message, and it keeps the messages from the hindmost
 * reader on. Messages are numbered in the order of their arrival.
 */
export class Strand {
  /** The memory that its messages keep alive. */
  bytes = 0
  readonly #total: Total
  #entries: (Entry | undefined)[] = []
  /** How many readers stand at each entry, and at the end. */
  #readers = [0]
  /** The number of the message in the first slot. */
  #base = 0
  /** The slots before this one are released. */
  #head = 0
  #block: Uint8Array = NO_BLOCK
  #used = 0

  constructor(total: Total) {
    this.#total = total
  }

  get size(): number {
    return this.#entries.length - this.#head
  }

  /** The number of the next message. */
  get end(): number {
    return this.#base + this.#entries.length
  }

  at(number: number): Entry | undefined {
    return number < this.end ? this.#entries[number - this.#base] : undefined
  }

  /** The number of the first message after that index, from the number `from` on. */
  firstAfter(index: number, from: number): number {
    return this.#base + firstAfter(this.#entries, index, from - this.#base)
  }

  /** Shares the messages between two numbers. They stay only while a reader stands at `from`. */
  slice(from: number, to: number): Omit<Slice, 'end'> {
    return { memory: this, entries: this.#entries, at: from - this.#base, to: to - this.#base }
  }

  /**
   * Copies to blocks of its own. In Node's pool or in the blocks of other strands, each message of a quiet topic would
   * keep other memory alive.
   */
  push(message: Uint8Array, index: number, source: Source): void {
    const { length } = message
    if (this.#used + length > this.#block.length) {
      const wanted = Math.max(this.bytes, Math.min(2 * this.#block.length, this.#spareBytes))
      this.#block = Buffer.allocUnsafeSlow(length * Math.max(1, Math.floor(Math.min(BLOCK_BYTES, wanted) / length)))
      this.#used = 0
      this.#count(this.#block.length)
    } else if (this.size === 0) this.#count(this.#block.length)
    const start = this.#used
    this.#block.set(message, start)
    this.#used += length
    this.#entries.push({ tag: source.tag, index, source, bytes: this.#block, start, end: this.#used })
    this.#readers.push(0)
    this.#count(ENTRY_BYTES)
  }

  /** A reader begins to stand at that number. */
  enter(number: number): void {
    this.#readers[number - this.#base]++
  }

  leave(number: number): void {
    this.#readers[number - this.#base]--
    const entries = this.#entries
    while (this.#head < entries.length && this.#readers[this.#head] === 0) {
      const { bytes } = entries[this.#head]!
      entries[this.#head++] = undefined
      const isLast = this.#head === entries.length
      this.#count(-ENTRY_BYTES - (isLast || entries[this.#head]!.bytes !== bytes ? bytes.length : 0))
      if (isLast && bytes.length > this.#spareBytes) [this.#block, this.#used] = [NO_BLOCK, 0]
    }
    if (this.#head >= this.size && this.#head * SLOT_BYTES > this.#spareBytes) this.#compact()
  }

  get #spareBytes(): number {
    return Math.min(BLOCK_BYTES, SPARE_BYTES / this.#total.strands)
  }

  #compact(): void {
    this.#entries = this.#entries.slice(this.#head)
    this.#readers = this.#readers.slice(this.#head)
    this.#base += this.#head
    this.#head = 0
  }

  #count(bytes: number): void {
    this.bytes += bytes
    this.#total.bytes += bytes
  }
}
