import type { ArchiveEntry, Excerpt, IsReadable, Passage, Position } from '../../base/archive.js'
import { attempt } from '../../base/errors.js'
import { tutti } from '../../wire/generated/control.js'
import { readU32 } from '../../wire/header.js'
import { firstMessagesOf, MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'
import { viewRecord } from '../persistent-state.js'
import { RECORD_TYPES } from '../record.js'
import { TIME_BYTES, timeRecord } from '../time-record.js'
import { viewIn } from './span.js'
import { upTo } from './times.js'

type Records = Excerpt['records']

/** A copy of an entry, without the messages after its `last`. */
export function recordOf(entry: ArchiveEntry): Records[number] {
  if (entry.type === 'time') return { type: RECORD_TYPES.time, body: timeRecord(entry).body[0] }
  if (entry.type === 'view') return { type: RECORD_TYPES.view, body: viewRecord(entry).body[0] }
  const record = { number: 0, type: RECORD_TYPES.messages, body: entry.body }
  const { index, count } = messagesHead(record)
  const valid = entry.last - index + 1
  return { type: record.type, body: valid < count ? firstMessagesOf(record, valid).body : new Uint8Array(entry.body) }
}

export function excerptOf({ entries, ...passage }: Passage, isReadable: IsReadable): Excerpt {
  const readable = entries.filter(entry => entry.type !== 'messages' || isReadable(entry.body))
  return { ...passage, records: withFewTimes(readable.map(recordOf)) }
}

/** @param later  begins where `earlier` ends */
export const joined = (earlier: Excerpt, later: Excerpt): Excerpt => ({
  ...earlier,
  last: later.last,
  records: withFewTimes([...earlier.records, ...later.records]),
})

/** Of the time records between two messages, only the first and the last can matter to a reader. */
function withFewTimes(records: Records): Records {
  const others = records.filter(({ type }) => type !== RECORD_TYPES.view)
  const isTime = (i: number): boolean => others[i]?.type === RECORD_TYPES.time
  const surplus = new Set(others.filter((_, i) => isTime(i - 1) && isTime(i) && isTime(i + 1)))
  return records.filter(record => !surplus.has(record))
}

/**
 * The part of a passage before a position, and whether it ends there. Otherwise the view of that position may follow in
 * the next passage. Returns undefined if the history has gone another way.
 */
export function cutAt(passage: Passage, { tag, index }: Position): [Passage, isThere: boolean] | undefined {
  const entries: ArchiveEntry[] = []
  let view = passage.first
  let hasPassed = passage.last > index
  for (const entry of passage.entries) {
    if (entry.type === 'time') entries.push({ ...entry, ...upTo(entry, index) })
    else if (entry.type === 'messages') {
      if (entry.after >= index) break
      entries.push({ ...entry, last: Math.min(entry.last, index) })
    } else if (entry.index > index || (entry.index === index && view.view.tag === tag)) {
      hasPassed = true
      break
    } else {
      entries.push(entry)
      view = entry
    }
  }
  const isThere = view.view.tag === tag && view.index <= index
  return isThere || !hasPassed ? [{ ...passage, last: index, entries }, isThere] : undefined
}

export const startOf = ({ first, after }: Pick<Excerpt, 'first' | 'after'>): Position => ({
  tag: first.view.tag,
  index: after,
})

export function endOf({ first, records, last }: Excerpt): Position {
  const record = records.findLast(({ type }) => type === RECORD_TYPES.view)
  return { tag: (record === undefined ? first : viewIn(record.body)).view.tag, index: last }
}

export const bytesOf = ({ records }: Excerpt): number => records.reduce((sum, { body }) => sum + body.length, 0)

export const encodeExcerpt = ({ after, last, first, times, records }: Excerpt): Uint8Array =>
  tutti.Excerpt.encode({
    after,
    last,
    view: viewRecord(first).body[0],
    times: [...times],
    records: [...records],
  }).finish()

/** Returns undefined if it is malformed. The records point into `bytes`. */
export function decodeExcerpt(bytes: Uint8Array): Excerpt | undefined {
  return attempt(() => {
    const { after, last, view, ...rest } = tutti.Excerpt.decode(bytes)
    const first = viewIn(view)
    const times = (rest.times as tutti.TimeMark[]).map(({ ms, index }) => ({ ms, index }))
    const records = rest.records as tutti.ExcerptRecord[]
    const hasMessage = Number.isSafeInteger(after) && Number.isSafeInteger(last) && after >= 0 && last > after
    const isValid = hasMessage && first.view !== undefined && records.every(isWellFormed)
    return isValid ? { after, last, first, times, records } : undefined
  })
}

function isWellFormed({ type, body }: Records[number]): boolean {
  if (type === RECORD_TYPES.view) return viewIn(body).view !== undefined
  if (type === RECORD_TYPES.time) return body.length === TIME_BYTES
  if (type !== RECORD_TYPES.messages || body.length < MESSAGES_HEAD_BYTES) return false
  let at = MESSAGES_HEAD_BYTES
  for (let left = messagesHead({ body }).count; left > 0 && at <= body.length; left--) at += 4 + readU32(body, at)
  return at <= body.length
}
