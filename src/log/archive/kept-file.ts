// A kept file is a segment that a checkpoint has replaced. Its index follows its last block:
//
//     segment · block with a `KeptIndex` of proto/log.proto · length of that block u32
//
// That block has the complement of the log's salt, so that no search for damaged records finds it.

import { TuttiError } from '../../base/errors.js'
import { tutti } from '../../wire/generated/control.js'
import { readU32, writeU32 } from '../../wire/header.js'
import { encodeBlock, readBlock } from '../block.js'
import type { Disk } from '../disk.js'
import type { Segment } from '../scan.js'
import type { ReadState, Span } from './span.js'

export const KEPT_FOLDER = 'kept'
const LENGTH_BYTES = 4

export interface KeptFile {
  /** The number of its last record. So a start finds the file before its first segment without a search. */
  readonly upTo: number
  readonly bytes: number
}

export interface KeptIndex {
  /** Never empty. */
  readonly spans: readonly Span[]
  readonly end: ReadState
}

export const keptName = (upTo: number): string => `${String(upTo).padStart(16, '0')}.kept`
export const keptPath = (upTo: number): string => `${KEPT_FOLDER}/${keptName(upTo)}`

export const damagedKept = (disk: Pick<Disk, 'path'>, { upTo }: KeptFile): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG_CORRUPT', `${disk.path}/${keptPath(upTo)} is damaged`)

/** From the oldest to the newest. */
export async function listKept(disk: Disk): Promise<KeptFile[]> {
  return (await disk.list(KEPT_FOLDER))
    .map(({ name, bytes }) => ({ upTo: Number.parseInt(name, 10), bytes, name }))
    .filter(({ name, upTo }) => name === keptName(upTo))
    .sort((a, b) => a.upTo - b.upTo)
}

/** Appends the index to a segment, and moves it. A crash in between leaves bytes at its end, which a start ignores. */
export async function keep(
  disk: Disk,
  segment: Segment,
  upTo: number,
  { spans, end }: KeptIndex,
  salt: number,
): Promise<KeptFile> {
  const views = [...new Set([...spans.map(({ start }) => start.view), end.view])]
  const stateOf = ({ index, view, time }: ReadState): tutti.KeptState.$Properties => ({
    index,
    view: views.indexOf(view),
    ms: time.ms,
    timeIndex: time.index,
  })
  const index = { spans: spans.map(span => ({ ...span, start: stateOf(span.start) })), views, end: stateOf(end) }
  const block = encodeBlock([{ type: 0, body: [tutti.KeptIndex.encode(index).finish()] }], upTo, 0, ~salt >>> 0)
  const length = new Uint8Array(LENGTH_BYTES)
  writeU32(length, 0, block.bytes)
  const file = await disk.open(segment.name, segment.bytes)
  await file
    .write([...block.pieces, length], segment.bytes, true)
    .then(() => file.sync())
    .finally(() => file.close())
  await disk.rename(segment.name, keptPath(upTo))
  return { upTo, bytes: segment.bytes + block.bytes + LENGTH_BYTES }
}

/** @throws TuttiError  ERR_TUTTI_LOG_CORRUPT, also for the file of another log */
export async function readKeptIndex(disk: Disk, file: KeptFile, salt: number): Promise<KeptIndex> {
  const path = keptPath(file.upTo)
  const lengthAt = Math.max(0, file.bytes - LENGTH_BYTES)
  const length = Math.min(lengthAt, readU32(await disk.read(path, lengthAt, LENGTH_BYTES), 0))
  const block = readBlock(await disk.read(path, lengthAt - length, length), 0, ~salt >>> 0)
  if (block?.first !== file.upTo) throw damagedKept(disk, file)
  const { spans, views, end } = tutti.KeptIndex.decode(block.records[0].body)
  const stateOf = (state: unknown): ReadState => {
    const { index, view, ms, timeIndex } = state as tutti.KeptState
    return { index, view: views[view], time: { ms, index: timeIndex } }
  }
  return {
    spans: (spans as tutti.KeptSpan[]).map(({ offset, bytes, first, end, after, last, firstMs, start }) => ({
      ...{ offset, bytes, first, end, after, last, firstMs },
      start: stateOf(start),
    })),
    end: stateOf(end),
  }
}
