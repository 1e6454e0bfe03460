import { bytes, MessageFormat, text } from '../formats.js'

export const BACKUP_CHANNEL = 'tutti:backup'

/** From the member that takes a backup. It asks for each batch, so a slow disk there holds up nothing else. */
export type BackupRequest =
  | ['begin']
  /** In place of 'begin', for a backup with the history. */
  | ['all']
  | ['more']

/** From the member that has the log: the parts of a batch, and then what follows it. */
export type BackupAnswer = ['part', part: Uint8Array] | ['pause'] | ['end'] | ['failed', why: string]

export const FORMAT = new MessageFormat<BackupRequest | BackupAnswer>({
  begin: [],
  all: [],
  more: [],
  part: [bytes],
  pause: [],
  end: [],
  failed: [text],
})
