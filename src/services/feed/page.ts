// The messages of a page travel in runs. A run has consecutive messages of one source, in the form of the log:
//
//     place of the source u32 · number of messages u32 · index of the first f64 · each message after its length u32

import type { Position } from '../../base/archive.js'
import { Fifo } from '../../runtime/fifo.js'
import { readU32, writeU32 } from '../../wire/header.js'
import type { Answer, Entry, Source } from './messages.js'

const RUN_HEAD_BYTES = 16
export const LENGTH_BYTES = 4

type PageAnswer = Extract<Answer, ['page', ...unknown[]]>

/** All selected messages from some start up to `end`. */
export interface Page {
  readonly entries: Fifo<Entry>
  readonly end: Position
}

export class PageWriter {
  bytes = 0
  readonly #sources: Source[] = []
  /** By the tag of the view, and the sender's rank in it. */
  readonly #places = new Map<number, number>()
  readonly #runs: {
    readonly place: number
    readonly count: number
    readonly index: number
    readonly messages: Uint8Array
  }[] = []

  /** Returns the place of a source, which `create` makes the first time. */
  placeOf(tag: number, rank: number, create: () => Source): number {
    return this.#places.getOrInsertComputed(tag * 65_536 + rank, () => this.#sources.push(create()) - 1)
  }

  /** @param messages  each after its length */
  add(place: number, index: number, count: number, messages: Uint8Array): void {
    this.#runs.push({ place, count, index, messages })
    this.bytes += RUN_HEAD_BYTES + messages.length
  }

  finish({ tag, index }: Position): PageAnswer {
    const runs = Buffer.allocUnsafe(this.bytes)
    let at = 0
    for (const { place, count, index, messages } of this.#runs) {
      writeU32(runs, at, place)
      writeU32(runs, at + 4, count)
      runs.writeDoubleBE(index, at + 8)
      runs.set(messages, at + RUN_HEAD_BYTES)
      at += RUN_HEAD_BYTES + messages.length
    }
    return ['page', tag, index, this.#sources, runs]
  }
}

/** Returns undefined if the page is malformed. */
export function readPage([, tag, last, sources, bytes]: PageAnswer): Page | undefined {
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
