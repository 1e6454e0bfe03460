// A kept file has a part of the history that the log itself no longer needs. Its index follows its last block:
//
//     header · blocks · block with a `KeptIndex` of proto/log.proto · length of that block u32
//
// That block has the complement of the salt, so that no search for damaged records finds it. There are three kinds:
//
//     N.kept    a segment that a checkpoint has replaced, and whose last record has the number N
//     N.stub    the views and times of such segments, if nobody can read their messages
//     A-L.copy  the messages after the index A and up to L, from another server, a backup or a replaced log

import type { Excerpt, Position } from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import { TuttiError } from '../../base/errors.js'
import { tutti } from '../../wire/generated/control.js'
import { readU32, writeU32 } from '../../wire/header.js'
import { BLOCK_HEADER_BYTES, encodeBlock, readBlock } from '../block.js'
import { type Disk, type DiskEntry, isGone } from '../disk.js'
import { viewRecord } from '../persistent-state.js'
import { RECORD_TYPES } from '../record.js'
import type { Segment } from '../scan.js'
import { encodeFileHeader, FILE_HEADER_BYTES, KEPT_DRAFT, KEPT_VERSION } from '../segment.js'
import type { LogIdentity } from '../segment-files.js'
import { timeIn } from '../time-record.js'
import { positionIn, type ReadState, type Span } from './span.js'
import { withMark } from './times.js'
import { addMessages, emptyFilter, filterIn } from './topic-filter.js'

export const KEPT_FOLDER = 'kept'
const LENGTH_BYTES = 4
/** A smaller span is stored without its filter, which would take more room than it saves in reading. */
const FILTERED_BYTES_MIN = 16_384

/** A file follows another one if it begins at the position at which that one ends. */
export interface KeptFile extends DiskEntry {
  readonly from: Position
  readonly to: Position
  /** A file can outlive its log. */
  readonly salt: number
  /** About when its first message was logged; 0: it does not tell. */
  readonly sinceMs: number
}

export interface KeptIndex {
  /** Never empty. */
  readonly spans: readonly Span[]
  readonly end: ReadState
}

const digitsOf = (number: number): string => String(number).padStart(16, '0')

export const keptName = (upTo: number, kind: 'kept' | 'stub'): string => `${digitsOf(upTo)}.${kind}`
export const copyName = (after: number, last: number): string => `${digitsOf(after)}-${digitsOf(last)}.copy`
export const isKeptName = (name: string): boolean => /^\d{16}(\.kept|\.stub|-\d{16}\.copy)$/.test(name)
export const isStub = ({ name }: KeptFile): boolean => name.endsWith('.stub')
export const keptPath = (name: string): string => `${KEPT_FOLDER}/${name}`

export const damagedKept = (disk: Pick<Disk, 'path'>, { name }: DiskEntry): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG_CORRUPT', `${disk.path}/${keptPath(name)} is damaged`)

export const listKeptFolder = (disk: Disk): Promise<readonly DiskEntry[]> =>
  disk.list(KEPT_FOLDER).catch(error => (isGone(error) ? [] : Promise.reject(error)))

export const sinceMsOf = (spans: readonly Span[]): number =>
  spans[0]?.firstMs || spans[0]?.start.times.at(-1)?.ms || spans.find(({ firstMs }) => firstMs > 0)?.firstMs || 0

const fileOf = ({ name, bytes }: DiskEntry, { spans, end }: KeptIndex, salt: number): KeptFile => ({
  ...{ name, bytes, salt },
  from: positionIn(spans[0].start.view, spans[0].after),
  to: positionIn(end.view, spans.at(-1)!.last),
  sinceMs: sinceMsOf(spans),
})

/** Appends the index to a segment, and moves it. A crash in between leaves bytes at its end, which a start ignores. */
export function keep(disk: Disk, segment: Segment, upTo: number, index: KeptIndex, salt: number): Promise<KeptFile> {
  return finish(disk, segment, [], keptName(upTo, 'kept'), index, salt)
}

/**
 * Writes a file with one span for each excerpt.
 * @param excerpts  each begins where the one before it ends
 * @param end  Default: the state after their last record
 */
export async function writeKept(
  disk: Disk,
  name: string,
  excerpts: readonly Excerpt[],
  { group, salt }: LogIdentity,
  end?: ReadState,
): Promise<KeptFile> {
  const pieces = [encodeFileHeader({ kind: 'segment', version: KEPT_VERSION, group, salt, first: 1 })]
  let [offset, first] = [FILE_HEADER_BYTES, 1]
  const spans = excerpts.map(({ after, last, first: view, times, records }): Span => {
    const entries = records.map(({ type, body }) => ({ type, body: [body] }))
    const { bytes, pieces: block } = encodeBlock(entries, first, 0, salt)
    const time = records.find(({ type }) => type === RECORD_TYPES.time)
    const start = { index: after, view: viewRecord(view).body[0], times }
    const place = { offset, bytes, first, end: first + records.length }
    const topics = emptyFilter()
    for (const { type, body } of entries) if (type === RECORD_TYPES.messages) addMessages(topics, body)
    pieces.push(Buffer.concat(block))
    offset += bytes
    first = place.end
    return { ...place, after, last, start, topics, firstMs: time === undefined ? 0 : timeIn(time.body).ms }
  })
  const index = { spans, end: end ?? stateAfter(spans.at(-1)!.start, excerpts.at(-1)!) }
  try {
    return await finish(disk, { name: KEPT_DRAFT, bytes: 0 }, pieces, name, index, salt)
  } catch (error) {
    // Otherwise the next start removes it.
    await disk.remove(KEPT_DRAFT).catch(NOTHING)
    throw error
  }
}

function stateAfter({ view, times }: ReadState, { last, records }: Excerpt): ReadState {
  const marks = records.flatMap(({ type, body }) => (type === RECORD_TYPES.time ? timeIn(body) : []))
  const lastView = records.findLast(({ type }) => type === RECORD_TYPES.view)?.body ?? view
  return { index: last, view: lastView, times: marks.reduce(withMark, times) }
}

/** Appends the pieces and the index to a file, and moves it to the folder. */
async function finish(
  disk: Disk,
  draft: DiskEntry,
  pieces: readonly Uint8Array[],
  name: string,
  index: KeptIndex,
  salt: number,
): Promise<KeptFile> {
  const record = { type: 0, body: [encodeIndex(index)] }
  const block = encodeBlock([record], Number.parseInt(name, 10), 0, ~salt >>> 0)
  const length = new Uint8Array(LENGTH_BYTES)
  writeU32(length, 0, block.bytes)
  const all = [...pieces, ...block.pieces, length]
  const file = await disk.open(draft.name, draft.bytes)
  await file
    .write(all, draft.bytes)
    .then(() => file.sync())
    .finally(() => file.close())
  await disk.rename(draft.name, keptPath(name))
  return fileOf({ name, bytes: all.reduce((sum, piece) => sum + piece.length, draft.bytes) }, index, salt)
}

function encodeIndex({ spans, end }: KeptIndex): Uint8Array {
  const views = [...new Set([...spans.map(({ start }) => start.view), end.view])]
  const stateOf = ({ index, view, times: [time, ...laterTimes] }: ReadState): tutti.KeptState.$Properties => ({
    ...{ index, laterTimes },
    view: views.indexOf(view),
    ms: time?.ms,
    timeIndex: time?.index,
  })
  const stored = spans.map(({ start, topics, ...span }) => ({
    ...span,
    start: stateOf(start),
    topics: span.bytes < FILTERED_BYTES_MIN ? null : (topics ?? null),
  }))
  return tutti.KeptIndex.encode({ spans: stored, views, end: stateOf(end) }).finish()
}

/** @throws TuttiError  ERR_TUTTI_LOG_CORRUPT */
export async function readKeptIndex(disk: Disk, entry: DiskEntry): Promise<[KeptFile, KeptIndex]> {
  const path = keptPath(entry.name)
  const lengthAt = Math.max(0, entry.bytes - LENGTH_BYTES)
  const length = Math.min(lengthAt, readU32(await disk.read(path, lengthAt, LENGTH_BYTES), 0))
  const bytes = await disk.read(path, lengthAt - length, length)
  const block = bytes.length < BLOCK_HEADER_BYTES ? undefined : readBlock(bytes, 0, readU32(bytes, 0))
  if (block?.first !== Number.parseInt(entry.name, 10)) throw damagedKept(disk, entry)
  const { spans, views, end } = tutti.KeptIndex.decode(block.records[0].body)
  const stateOf = (state: unknown): ReadState => {
    const { index, view, ms, timeIndex, laterTimes } = state as tutti.KeptState
    const later = (laterTimes as tutti.TimeMark[]).map(({ ms, index }) => ({ ms, index }))
    return { index, view: views[view], times: ms > 0 ? [{ ms, index: timeIndex }, ...later] : [] }
  }
  const index = {
    spans: (spans as tutti.KeptSpan[]).map(({ offset, bytes, first, end, after, last, firstMs, start, topics }) => ({
      ...{ offset, bytes, first, end, after, last, firstMs },
      start: stateOf(start),
      topics: filterIn(topics),
    })),
    end: stateOf(end),
  }
  return [fileOf(entry, index, ~readU32(bytes, 0) >>> 0), index]
}
