/**
 * `tutti/log`: tools for the directory in which a member keeps its message log. docs/internals/log-format.md describes
 * the files.
 */

import { optionError } from './base/errors.js'
import { readPath } from './base/input/paths.js'
import { checkNodeVersion } from './base/node-version.js'
import { type BackupSummary, isByzantineBackup, openWholeBackup, verifyBackup } from './log/backup/reader.js'
import { restore } from './log/backup/restore.js'
import { copyStoppedLog } from './log/backup/stopped.js'
import { type Disk, isGone, logError, naming } from './log/disk.js'
import { loneGuard } from './log/migration.js'
import { type Reformed, type ReformOptions, reform } from './log/reform.js'
import { type RemovedMessage, removedMessages } from './log/removed-messages.js'
import { type Salvaged, salvage } from './log/salvage.js'
import { GUARD, isLogFile } from './log/segment.js'
import { setAside } from './log/set-aside.js'
import { type LogSummary, summarize } from './log/summary.js'
import { backupByzantineLog, inspectByzantineBackup, restoreByzantineLog } from './log-directory/byzantine-backups.js'
import { createLogDirectory, readBackupFile, writeBackupFile } from './node/files/backup-files.js'
import { fileStamp, openDirectory, readDirectory } from './node/files/file-disk.js'
import { openFileLog, timer } from './node/files/file-log.js'
import { NodeClock } from './node/process/node-clock.js'
import { NodeRandom } from './node/process/node-random.js'
import type { ByzantineBackupOptions, ByzantineInspectOptions } from './runtime/byzantine-backup-options.js'
import { checkRestoreOptions, type RestoreOptions } from './runtime/restore-options.js'
import { isSelectable } from './services/feed/readable.js'

checkNodeVersion()

/** Reads the log in a directory, even while a member uses it, and returns what is in it. */
export async function inspectLog(dir: string): Promise<LogSummary> {
  return withDisk(await openExisting(dir), summarize)
}

/**
 * Reads the messages that the member removed from its log because the group lacked them, if the directory still has
 * them.
 */
export async function* readRemoved(dir: string): AsyncGenerator<RemovedMessage> {
  const disk = await openExisting(dir)
  try {
    yield* removedMessages(disk)
  } finally {
    await disk.release()
  }
}

/**
 * Copies the readable records and checkpoints of the log in `dir` to the directory `out`, which must be empty or
 * absent.
 */
export async function salvageLog(dir: string, out: string): Promise<Salvaged> {
  out = readPath('out', out)
  return withDisk(await openExisting(dir), async from => {
    if (await hasFiles(out))
      throw optionError(`The directory ${out} must be empty, because the saved records go there.`)
    return createLogDirectory(out, draft =>
      naming({ path: out }, '', async () => withDisk(await openDirectory(draft), to => salvage(from, to, timer))),
    )
  })
}

async function hasFiles(dir: string): Promise<boolean> {
  const disk = await readDirectory(dir).catch(() => undefined)
  return disk !== undefined && (await withDisk(disk, () => disk.list())).length > 0
}

/**
 * Makes the log's member re-form the group from this log at its next start, without the other members. Use it only if
 * the quorum is lost for good and no process of the group is running. Messages that only the others have are lost.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED while a member uses the log, or an error of `openFileLog`
 */
export async function reformLog(dir: string): Promise<Reformed> {
  return withDisk(await lockExisting(dir), disk => reform(disk, timer, founding()))
}

/**
 * Moves the log to a new folder in its directory, and returns the path of that folder. At its next start, the member
 * has an empty log and takes over the history of the group that it finds.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED while a member uses the log
 */
export async function setLogAside(dir: string): Promise<string> {
  const folder = `aside-${fileStamp()}`
  return withDisk(await lockExisting(dir), disk => setAside(disk, folder))
}

export interface BackupOptions {
  /** False leaves out the old messages that only subscriptions with `from` need. Default: true. */
  readonly history?: boolean | undefined
}

/**
 * Copies the log of a stopped member to a new file. The log does not change.
 *
 * @param options  the log of a Byzantine group requires `ByzantineBackupOptions`
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED while a member uses the log, ERR_TUTTI_LOG_CORRUPT if it is damaged or was
 *   altered
 */
export async function backupLog(
  dir: string,
  file: string,
  options: BackupOptions | ByzantineBackupOptions = {},
): Promise<BackupSummary> {
  file = readPath('file', file)
  const isByzantine = Object.keys(options ?? { members: null }).some(key => key !== 'history')
  const { history = true } = isByzantine ? {} : (options as BackupOptions)
  if (typeof history !== 'boolean') throw optionError(`history must be true or false, not a ${typeof history}`)
  // No member can use a log on a read-only mount, such as a snapshot of a volume.
  const disk = await lockExisting(dir).catch(error =>
    error.cause?.code === 'EROFS' ? openExisting(dir) : Promise.reject(error),
  )
  return withDisk(disk, async () => {
    if (isByzantine) return backupByzantineLog(disk, file, options as ByzantineBackupOptions)
    return writeBackupFile(file, copyStoppedLog(disk, new NodeClock().timeOfDay(), history ? isSelectable : null))
  })
}

/**
 * Reads a whole backup, and returns what is in it.
 *
 * @param byzantine  required for the backup of a Byzantine group
 * @throws TuttiError  ERR_TUTTI_LOG_CORRUPT if it is damaged or incomplete, or was altered
 */
export async function inspectBackup(file: string, byzantine?: ByzantineInspectOptions): Promise<BackupSummary> {
  file = readPath('file', file)
  if (await isByzantine(file, byzantine)) return inspectByzantineBackup(file, byzantine)
  return verifyBackup(readBackupFile(file), file)
}

/** A restored log. `group` is the name of the new group. */
export interface Restored extends BackupSummary {
  /** The group confirms writes once it has this many voters. */
  readonly quorumMin: number
  /** The lineage of a Byzantine group. Only logs with the same lineage form a group. */
  readonly lineage?: string
}

/**
 * Makes a log from a backup, in a directory that has none. The member that starts with it founds a new group, which
 * never merges with the old one. A Byzantine group needs a restored log at each member.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_CORRUPT if the backup is damaged or incomplete, ERR_TUTTI_OPTION if `dir` has a log
 */
export async function restoreLog(file: string, dir: string, options: RestoreOptions = {}): Promise<Restored> {
  file = readPath('file', file)
  dir = readPath('dir', dir)
  if (await isByzantine(file, options?.byzantine)) return restoreByzantineLog(file, dir, options)
  const bytes = readBackupFile(file)
  try {
    const backup = await openWholeBackup(bytes, file)
    const { group, terms } = checkRestoreOptions(options, backup.summary.group, backup.view)
    const settings = { ...founding(), terms }
    await createLogDirectory(dir, async draft =>
      restore(backup, await openFileLog({ dir: draft, group, sync: 'never' }), settings),
    )
    return { ...backup.summary, group, quorumMin: terms.quorumMin }
  } finally {
    await bytes.return(undefined)
  }
}

/** @throws TuttiError if options for a Byzantine group are given, but the file is not from one */
async function isByzantine(file: string, options: unknown): Promise<boolean> {
  if (await isByzantineBackup(readBackupFile(file), file)) return true
  if (options === undefined) return false
  throw optionError(`${file} is not the backup of a Byzantine group: leave out --members.`)
}

async function withDisk<T>(disk: Disk, use: (disk: Disk) => Promise<T>): Promise<T> {
  try {
    return await use(disk)
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === 'EACCES' ? logError(disk, '', error) : error
  } finally {
    await disk.release()
  }
}

/** The randomness and the time from which a new lineage begins. */
function founding(): ReformOptions {
  const random = new NodeRandom()
  return { random: () => random.next(), timeOfDayMs: new NodeClock().timeOfDay() }
}

/** Opens the directory of a log that no member uses. */
async function lockExisting(dir: string): Promise<Disk> {
  dir = readPath('dir', dir)
  await (await openExisting(dir)).release()
  return naming({ path: dir }, '', () => openDirectory(dir))
}

async function openExisting(dir: string): Promise<Disk> {
  dir = readPath('dir', dir)
  const disk = await readDirectory(dir).catch(error => {
    if (!isGone(error)) throw logError({ path: dir }, '', error)
  })
  if (disk !== undefined) {
    try {
      const names = (await naming(disk, '', () => disk.list())).map(({ name }) => name)
      if (names.some(isLogFile)) return disk
      if (names.includes(GUARD)) throw loneGuard(disk)
    } catch (error) {
      await disk.release()
      throw error
    }
    await disk.release()
  }
  throw optionError(`${dir} is not a directory with a message log.`)
}

export type { LogEntry, LogHandler, LogPort, LogRecord } from './base/ports.js'
export type { BackupSummary } from './log/backup/reader.js'
export { type MessagesHead, messagesHead } from './log/messages-record.js'
export { type DecodedRecord, decodeRecord, type RecordType, typeOf } from './log/record.js'
export type { Reformed } from './log/reform.js'
export type { RemovalSummary, RemovedMessage } from './log/removed-messages.js'
export type { Salvaged } from './log/salvage.js'
export type { LogFault as Fault } from './log/scan.js'
export type { LogSummary, SenderSummary, ViewSummary } from './log/summary.js'
export { type FileLogOptions, openFileLog } from './node/files/file-log.js'
export type {
  ByzantineBackupOptions,
  ByzantineInspectOptions,
  ByzantineRestoreOptions,
} from './runtime/byzantine-backup-options.js'
export type { RestoreOptions } from './runtime/restore-options.js'
