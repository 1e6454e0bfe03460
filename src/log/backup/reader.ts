import { optionError } from '../../base/errors.js'
import type { LogRecord } from '../../base/ports.js'
import { tutti } from '../../wire/generated/control.js'
import { type AgreedView, decodeView } from '../../wire/view-codec.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'
import { typeOf } from '../record.js'
import { BYZANTINE_HEADER, CHECKPOINT_PART, damaged, decodeBackup, HEADER } from './format.js'

/** What a backup contains. */
export interface BackupSummary {
  readonly group: string
  /** Milliseconds since 1970, by the clock of the host that has the log. */
  readonly takenAtMs: number
  /** Index of the last message. */
  readonly index: number
  /**
   * Only for a Byzantine group: the digest of a checkpoint for which the log had no signatures. A restore needs it as
   * `trustCheckpoint`.
   */
  readonly unprovenCheckpoint?: string
}

/**
 * A backup that is being read: first its checkpoint, then its records. Damage shows only when the reading reaches it.
 */
export interface OpenBackup {
  readonly summary: BackupSummary
  /** The last view in the backup. */
  readonly view: AgreedView
  readonly checkpoint: {
    readonly header: tutti.CheckpointHeader.$Properties
    readonly chunks: AsyncIterable<Uint8Array>
  } | null
  /** See `BackupHeader`. */
  readonly removal: { readonly after: number; readonly beginsAfter: number }
  /** Views and messages. */
  readonly records: AsyncIterable<LogRecord>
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

  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (; next.value?.type === CHECKPOINT_PART; next = await all.next()) yield next.value.body
  }
  async function* records(): AsyncGenerator<LogRecord> {
    let position = (checkpoint?.index ?? 0) - (checkpoint?.lag ?? 0)
    for (; !next.done; next = await all.next()) {
      const record = next.value
      if (typeOf(record) === 'messages' && record.body.length >= MESSAGES_HEAD_BYTES) {
        const head = messagesHead(record)
        position = head.index + head.count - 1
      } else if (typeOf(record) !== 'view') throw damaged(name, `has a record of the unknown type ${record.type}`)
      yield record
    }
    if (position !== index) throw damaged(name, `ends at message ${position} instead of ${index}`)
  }
  return {
    summary: { group, takenAtMs: takenAt, index },
    view,
    checkpoint: checkpoint ? { header: checkpoint, chunks: chunks() } : null,
    removal: { after: removedAfter, beginsAfter },
    records: records(),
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
  const { summary, checkpoint, records } = await openWholeBackup(bytes, name)
  for (const part of [checkpoint?.chunks ?? [], records]) for await (const _ of part);
  return summary
}
