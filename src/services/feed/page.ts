// The messages of a page travel in runs. A run has consecutive messages of one source, in the form of the log:
//
//     place of the source u32 · number of messages u32 · index of the first f64 · each message after its length u32

import type { Position } from '../../base/archive.js'
import type { ReusedMemory } from '../../log/reused-memory.js'
import { Fifo } from '../../runtime/fifo.js'
import { readU32, writeU32 } from '../../wire/header.js'
import type { Entry, FeedAnswer, Source } from './messages.js'

const RUN_HEAD_BYTES = 16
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
    const at = this.bytes
    this.bytes += RUN_HEAD_BYTES + messages.length
    if (this.bytes > this.#buffer.length) {
      const larger = this.#memory.take(this.bytes)
      this.#buffer.copy(larger, 0, 0, at)
      this.#buffer = larger
    }
    const runs = this.#buffer
    writeU32(runs, at, place)
    writeU32(runs, at + 4, count)
    runs.writeDoubleBE(index, at + 8)
    runs.set(messages, at + RUN_HEAD_BYTES)
  }

  finish({ tag, index }: Position): PageAnswer {
    return ['page', tag, index, this.#sources]
  }

  release(): void {
    this.#memory.give(this.#buffer)
  }
}

/** Returns undefined if the page is malformed. */
export function readPage([, tag, last, sources]: PageAnswer, bytes: Uint8Array): Page | undefined {
  const fields = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const entries: Entry[] = []
  let before = 0
  for (let at = 0; at < bytes.length;) {
    if (at + RUN_HEAD_BYTES > bytes.length) return undefined
    const [source, count, first] = [sources[readU32(bytes, at)], readU32(bytes, at + 4), fields.getFloat64(at + 8)]
    if (source === undefined || !Number.isInteger(first) || first <= before || first + count - 1 > last)
      return undefined
    at += RUN_HEAD_BYTES
    for (let index = first; index < first + count; index++) {
      const start = at + LENGTH_BYTES
      at = start + readU32(bytes, at)
      if (at > bytes.length) return undefined
      entries.push({ tag: source.tag, index, source, bytes, start, end: at })
    }
    before = first + count - 1
  }
  return { entries: new Fifo(entries), end: { tag, index: last } }
}
