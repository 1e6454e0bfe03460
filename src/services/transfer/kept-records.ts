import type { ArchiveEntry, LogArchive, Position } from '../../base/archive.js'
import type { LogEntry } from '../../base/ports.js'
import { firstMessagesOf, messagesHead } from '../../log/messages-record.js'
import { viewRecord } from '../../log/persistent-state.js'
import { RECORD_TYPES } from '../../log/record.js'
import { timeRecord } from '../../log/time-record.js'
import type { LogLink } from './log-link.js'

/**
 * Sends the records that only the archive still has: those after a position, and before the message `upTo + 1` and the
 * view `endTag`. Resolves with the index of the last message that it has sent, and whether that was all. The archive
 * may lose records meanwhile.
 */
export async function sendKept(
  archive: LogArchive,
  to: LogLink,
  { tag, index }: Position,
  upTo: number,
  endTag: number,
): Promise<{ readonly index: number; readonly isWhole: boolean }> {
  let sent = index
  let hasPassedView = false
  for await (const { after, first, entries } of archive.read(index - 1)) {
    if (after > sent || !to.isOpen) break
    hasPassedView ||= first.view.tag === tag
    for (const entry of entries) {
      const isEnd = entry.type === 'messages' ? entry.last > upTo : entry.type === 'view' && entry.view.tag === endTag
      if (isEnd) return { index: sent, isWhole: true }
      const isMissing = entry.type === 'messages' ? entry.last > sent : hasPassedView && entry.index >= index
      hasPassedView ||= entry.type === 'view' && entry.view.tag === tag
      if (!isMissing) continue
      const { type, body } = recordOf(entry)
      await to.sendRecord(type, body[0])
      if (entry.type === 'messages') sent = entry.last
    }
  }
  return { index: sent, isWhole: false }
}

function recordOf(entry: ArchiveEntry): LogEntry {
  if (entry.type === 'time') return timeRecord(entry)
  if (entry.type === 'view') return viewRecord(entry)
  // The link collects several records before it sends them.
  const record = { number: 0, type: RECORD_TYPES.messages, body: new Uint8Array(entry.body) }
  const { index, count } = messagesHead(record)
  const valid = entry.last - index + 1
  return { type: record.type, body: [(valid < count ? firstMessagesOf(record, valid) : record).body] }
}
