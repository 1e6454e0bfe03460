// The messages of a page travel in runs. A run has consecutive messages of one source, in the form of the log:
//
//     place of the source u32 · number of messages u32 · index of the first u48 · each message after its length u32

import type { Position } from '../../base/archive.js'
import { readU48, writeU48 } from '../../log/block.js'
import type { ReusedMemory } from '../../log/reused-memory.js'
import { Fifo } from '../../runtime/fifo.js'
import { readU32, writeU32 } from '../../wire/header.js'
import type { Entry, FeedAnswer, Source } from './messages.js'

const RUN_HEAD_BYTES = 14
export const LENGTH_BYTES = 4

type PageAnswer = Extract<FeedAnswer, ['page', ...unknown[]]>

/** All selected messages from some start up to `end`. */
export interface Page {
  readonly entries: Fifo<Entry>
  readonly end: Position
}

export class PageWriter {
  bytes = 0
  readonly #memory: ReusedMemory
  #buffer: Buffer
  readonly #sources: Source[] = []
  /** By the tag of the view, and the sender's rank in it. */
  readonly #places = new Map<number, number>()

  constructor(memory: ReusedMemory) {
    this.#memory = memory
    this.#buffer = memory.take(0)
  }

  /** Valid until `release`. */
  get runs(): Uint8Array {
    return this.#buffer.subarray(0, this.bytes)
  }

  /** Returns the place of a source, which `create` makes the first time. */
  placeOf(tag: number, rank: number, create: () => Source): number {
    return this.#places.getOrInsertComputed(tag * 65_536 + rank, () => this.#sources.push(create()) - 1)
  }

  /** @param messages  each after its length */
  add(place: number, index: number, count: number, messages: Uint8Array): void {
    const at = this.#grow(RUN_HEAD_BYTES + messages.length)
    const runs = this.#buffer
    writeU32(runs, at, place)
    writeU32(runs, at + 4, count)
    writeU48(runs, at + 8, index)
    runs.set(messages, at + RUN_HEAD_BYTES)
  }

  finish({ tag, index }: Position): PageAnswer {
    return ['page', tag, index, this.#sources]
  }

  /** Takes an excerpt in place of runs. */
  carry(excerpt: Uint8Array): FeedAnswer {
    const at = this.#grow(excerpt.length)
    this.#buffer.set(excerpt, at)
    return ['excerpt']
  }

  release(): void {
    this.#memory.give(this.#buffer)
  }

  /** Returns the offset of the new bytes. */
  #grow(bytes: number): number {
    const at = this.bytes
    this.bytes += bytes
    if (this.bytes > this.#buffer.length) {
      const larger = this.#memory.take(this.bytes)
      this.#buffer.copy(larger, 0, 0, at)
      this.#buffer = larger
    }
    return at
  }
}

/** Reads bytes that came in parts. It copies only what lies in several of them. */
class PartsReader {
  left: number
  /** Has the result of the last `take`. */
  bytes: Uint8Array = new Uint8Array()
  readonly #parts: Fifo<Uint8Array>
  #part = this.bytes
  #at = 0

  constructor(parts: Uint8Array[]) {
    this.left = parts.reduce((sum, { length }) => sum + length, 0)
    this.#parts = new Fifo(parts)
  }

  /** Returns the offset in `bytes` of the next `length` bytes, which must be left. */
  take(length: number): number {
    this.left -= length
    if (this.#at + length <= this.#part.length) {
      this.bytes = this.#part
      this.#at += length
      return this.#at - length
    }
    const pieces = [this.#part.subarray(this.#at)]
    for (let missing = length - pieces[0].length; missing > 0; missing -= this.#at) {
      this.#part = this.#parts.shift()!
      this.#at = Math.min(missing, this.#part.length)
      pieces.push(this.#part.subarray(0, this.#at))
    }
    this.bytes = Buffer.concat(pieces)
    return 0
  }
}

/** Returns undefined if the page is malformed. */
export function readPage([, tag, last, sources]: PageAnswer, parts: Uint8Array[]): Page | undefined {
  const runs = new PartsReader(parts)
  const entries: Entry[] = []
  for (let before = 0; runs.left > 0;) {
    if (runs.left < RUN_HEAD_BYTES) return undefined
    const at = runs.take(RUN_HEAD_BYTES)
    const head = runs.bytes
    const [source, count, first] = [sources[readU32(head, at)], readU32(head, at + 4), readU48(head, at + 8)]
    if (source === undefined || first <= before || first + count - 1 > last) return undefined
    for (let index = first; index < first + count; index++) {
      if (runs.left < LENGTH_BYTES) return undefined
      const lengthAt = runs.take(LENGTH_BYTES)
      const length = readU32(runs.bytes, lengthAt)
      if (runs.left < length) return undefined
      const start = runs.take(length)
      entries.push({ tag: source.tag, index, source, bytes: runs.bytes, start, end: start + length })
    }
    before = first + count - 1
  }
  return { entries: new Fifo(entries), end: { tag, index: last } }
}
