import type { LogRecord } from '../base/ports.js'
import type { AgreedView } from '../wire/view-codec.js'
import type { LogReader } from './log-reader.js'
import type { MessagesHead } from './messages-record.js'
import { messagesHead } from './messages-record.js'
import type { PersistentState } from './persistent-state.js'
import { typeOf } from './record.js'

/** A view or some messages of the group's history. */
export interface HistoryRecord {
  readonly record: LogRecord
  /** Undefined if a checkpoint has replaced the record of the view, and so has these messages. */
  readonly view: AgreedView | undefined
  /** Undefined in the record of a view. `last` is the index of the last message. */
  readonly messages: (MessagesHead & { readonly last: number }) | undefined
}

export interface HistoryReading {
  /** Cuts after this record do not count. */
  readonly asOf?: number
  /** See `LogPort.read`. */
  readonly chunkBytes?: number
  /** Whether to include the time records. Like those of views, they have no `messages`. */
  readonly hasTimes?: boolean
}

/**
 * Reads the views and messages in the records after number `after`, up to `upTo`, one block at a time. It leaves out
 * those that the group lacks. Records that came from another member may overlap.
 */
export async function* history(
  log: LogReader,
  persisted: PersistentState,
  after: number,
  upTo = Number.POSITIVE_INFINITY,
  { asOf, chunkBytes, hasTimes }: HistoryReading = {},
): AsyncGenerator<HistoryRecord[]> {
  if (after >= upTo) return
  let view: AgreedView | undefined
  for await (const records of log.read(after + 1, chunkBytes)) {
    const entries: HistoryRecord[] = []
    for (const record of persisted.uncut(records, asOf)) {
      if (record.number > upTo) break
      const type = typeOf(record)
      if (view === undefined || type === 'view') view = persisted.viewAt(record.number)?.view
      if (type === 'view' || (type === 'time' && hasTimes)) entries.push({ record, view, messages: undefined })
      else if (type === 'messages') {
        const { rank, safe, channel, count, index } = messagesHead(record)
        entries.push({ record, view, messages: { rank, safe, channel, count, index, last: index + count - 1 } })
      }
    }
    yield entries
    if (records.at(-1)!.number >= upTo) return
  }
}
