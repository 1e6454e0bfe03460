import type { ArchivedView, ArchiveEntry, Passage, Position, TimeMark, TopicFilter } from '../../base/archive.js'
import { tutti } from '../../wire/generated/control.js'
import { decodeView } from '../../wire/view-codec.js'
import { readBlock } from '../block.js'
import { messagesHead } from '../messages-record.js'
import { RECORD_TYPES } from '../record.js'
import { timeIn } from '../time-record.js'
import { type Times, trustedMark, upTo, withMark } from './times.js'

/** What a reader knows between two records. */
export interface ReadState {
  /** Of the last message, even if a later record cuts it off. */
  readonly index: number
  /** The body of the last record of a view. */
  readonly view: Uint8Array
  readonly times: Times
}

/** Consecutive records of one file, which can be read without the ones before them. */
export interface Span {
  /** The blocks that have the records. */
  readonly offset: number
  bytes: number
  /** The number of the first record, and the number after the last. */
  readonly first: number
  end: number
  /** Its messages after the index `after` and up to `last` are those of the group. */
  after: number
  last: number
  start: ReadState
  /** The time in its first time record; 0: it has none. */
  firstMs: number
  /** Undefined if its file does not tell. */
  readonly topics: TopicFilter | undefined
}

export function viewIn(body: Uint8Array): ArchivedView {
  const { view, index } = tutti.ViewRecord.decode(body)
  return { view: decodeView(view)!, index }
}

/** @param view  the body of its record */
export const positionIn = (view: Uint8Array, index: number): Position => ({ tag: viewIn(view).view.tag, index })

export const isSamePosition = (a: Position, b: Position): boolean => a.tag === b.tag && a.index === b.index

/** What the index tells about the time of the messages before a span, and then what its first time record adds. */
export function marksOf({ start: { times }, firstMs, after }: Span, nowMs: number): TimeMark[] {
  const known = firstMs > 0 ? [times, withMark(times, { ms: firstMs, index: after })] : [times]
  return known.flatMap(each => trustedMark(each, nowMs) ?? [])
}

/** Returns undefined if a block is damaged. @param bytes  the blocks of the span */
export function passageOf(span: Span, bytes: Uint8Array, salt: number): Passage | undefined {
  const { after, last } = span
  const first = viewIn(span.start.view)
  const entries: ArchiveEntry[] = []
  let [view, position] = [first.view, after]
  for (let at = 0; at < span.bytes;) {
    const block = readBlock(bytes, at, salt)
    if (block === undefined) return undefined
    at += block.bytes
    for (const record of block.records) {
      const { number, type, body } = record
      if (number < span.first || number >= span.end) continue
      if (type === RECORD_TYPES.messages) {
        const { index, count } = messagesHead(record)
        const end = Math.min(index + count - 1, last)
        position = Math.max(position, index - 1)
        if (end > position) entries.push({ type: 'messages', view, body, after: position, last: end })
        position = Math.max(position, end)
      } else if (type === RECORD_TYPES.time) entries.push({ type: 'time', ...upTo(timeIn(body), last) })
      else if (type === RECORD_TYPES.view) {
        const next = viewIn(body)
        if (next.index <= last) entries.push({ type: 'view', ...next })
        view = next.view
      }
    }
  }
  return { after, last, first, times: span.start.times, entries }
}

/** The views of a passage, each with the index of its last message there. */
export function viewsOf({ first, entries, last }: Passage): (ArchivedView & { readonly last: number })[] {
  const views = [first, ...entries.filter(entry => entry.type === 'view')]
  return views.map(({ view, index }, i) => ({ view, index, last: views[i + 1]?.index ?? last }))
}
