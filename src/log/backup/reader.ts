import type { Excerpt } from '../../base/archive.js'
import { optionError } from '../../base/errors.js'
import type { LogRecord } from '../../base/ports.js'
import { tutti } from '../../wire/generated/control.js'
import { type AgreedView, decodeView } from '../../wire/view-codec.js'
import { decodeExcerpt } from '../archive/excerpt.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'
import { typeOf } from '../record.js'
import { BYZANTINE_HEADER, CHECKPOINT_PART, damaged, decodeBackup, EXCERPT, HEADER } from './format.js'

/** What a backup contains. */
export interface BackupSummary {
  readonly group: string
  /** Milliseconds since 1970, by the clock of the host that has the log. */
  readonly takenAtMs: number
  /** Index of the last message. */
  readonly index: number
  /** Index of the first message in its history. Absent for a Byzantine group. */
  readonly firstIndex?: number
  /**
   * Only for a Byzantine group: the digest of a checkpoint for which the log had no signatures. A restore needs it as
   * `trustCheckpoint`.
   */
  readonly unprovenCheckpoint?: string
}

/**
 * A backup that is being read: its checkpoint, its records, and then its history. Damage shows only when the reading
 * reaches it.
 */
export interface OpenBackup {
  /** Its `firstIndex` is final once the history has been read. */
  readonly summary: BackupSummary
  /** The last view in the backup. */
  readonly view: AgreedView
  readonly checkpoint: {
    readonly header: tutti.CheckpointHeader.$Properties
    readonly chunks: AsyncIterable<Uint8Array>
  } | null
  /** See `BackupHeader`. */
  readonly removal: { readonly after: number; readonly beginsAfter: number }
  /** Views, messages and times. */
  readonly records: AsyncIterable<LogRecord>
  /** From the newest part to the oldest. */
  readonly history: AsyncGenerator<Excerpt, undefined>
}

/** Reads only the beginning of the backup. @throws TuttiError  see `decodeBackup` */
export async function isByzantineBackup(bytes: AsyncIterable<Uint8Array>, name: string): Promise<boolean> {
  for await (const { type } of decodeBackup(bytes, name)) return type === BYZANTINE_HEADER
  return false
}

/** @param name  the file's name, for messages  @throws TuttiError  see `decodeBackup` */
export async function openBackup(bytes: AsyncIterable<Uint8Array>, name: string): Promise<OpenBackup> {
  const all = decodeBackup(bytes, name)
  let next = await all.next()
  const header = next.value?.type === HEADER ? tutti.BackupHeader.decode(next.value.body) : undefined
  const view = decodeView(header?.view)
  if (header === undefined || view === undefined) throw damaged(name, 'has no valid header')
  const { group, takenAt, index, checkpoint, removedAfter, beginsAfter } = header
  next = await all.next()
  const after = (checkpoint?.index ?? 0) - (checkpoint?.lag ?? 0)
  const summary = { group, takenAtMs: takenAt, index, firstIndex: after + 1 }

  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (; next.value?.type === CHECKPOINT_PART; next = await all.next()) yield next.value.body
  }
  async function* records(): AsyncGenerator<LogRecord> {
    let position = after
    for (; !next.done && next.value.type !== EXCERPT; next = await all.next()) {
      const record = next.value
      if (typeOf(record) === 'messages' && record.body.length >= MESSAGES_HEAD_BYTES) {
        const head = messagesHead(record)
        position = head.index + head.count - 1
        summary.firstIndex = Math.min(summary.firstIndex, head.index)
      } else if (typeOf(record) !== 'view' && typeOf(record) !== 'time')
        throw damaged(name, `has a record of the unknown type ${record.type}`)
      yield record
    }
    if (position !== index) throw damaged(name, `ends at message ${position} instead of ${index}`)
  }
  async function* history(): AsyncGenerator<Excerpt, undefined> {
    for (; !next.done; next = await all.next()) {
      const excerpt = next.value.type === EXCERPT ? decodeExcerpt(next.value.body) : undefined
      if (excerpt?.last !== summary.firstIndex - 1)
        throw damaged(name, `has a gap before message ${summary.firstIndex}`)
      summary.firstIndex = excerpt.after + 1
      yield excerpt
    }
  }
  return {
    summary,
    view,
    checkpoint: checkpoint ? { header: checkpoint, chunks: chunks() } : null,
    removal: { after: removedAfter, beginsAfter },
    records: records(),
    history: history(),
  }
}

/**
 * Like `openBackup`, for a backup that is to be restored.
 * @throws TuttiError  also ERR_TUTTI_OPTION if it has only removed messages
 */
export async function openWholeBackup(bytes: AsyncIterable<Uint8Array>, name: string): Promise<OpenBackup> {
  const backup = await openBackup(bytes, name)
  if (backup.removal.beginsAfter === 0) return backup
  const problem = `${name} has only the newest messages of a log, so it cannot be restored.`
  throw optionError(`${problem} \`tutti log DIR --removed\` prints them.`)
}

/** Reads a whole backup, and so checks it. @throws TuttiError  see `decodeBackup` */
export async function verifyBackup(bytes: AsyncIterable<Uint8Array>, name: string): Promise<BackupSummary> {
  const { summary, checkpoint, records, history } = await openWholeBackup(bytes, name)
  for (const part of [checkpoint?.chunks ?? [], records, history]) for await (const _ of part);
  return summary
}
