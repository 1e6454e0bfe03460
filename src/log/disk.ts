import { messageOf, TuttiError } from '../base/errors.js'
import { BLOCK_HEADER_BYTES } from './block.js'

/**
 * The directory of one log. `src/node` has the real one, `src/sim` one that loses data in power cuts. A failure rejects
 * with an error whose `code` is that of the system, such as ENOSPC.
 */
export interface Disk {
  /** The path, for messages. */
  readonly path: string
  /** Whether it makes one call at a time, so that a short write cannot pass a sync. */
  readonly isSerial?: boolean | undefined
  /** The files of the directory, or of a folder in it. */
  list(folder?: string): Promise<readonly DiskEntry[]>
  /** The names of the folders, from the oldest to the newest. A link is no folder. */
  folders(): Promise<readonly string[]>
  /**
   * Reads `length` bytes at offset `at`, or fewer at the end of the file. The memory is not used again.
   * @param into  the caller's own memory for the result. Such a read runs beside the other calls, and delays no write
   */
  read(name: string, at: number, length: number, into?: Uint8Array): Promise<Uint8Array>
  /** Opens a file for writing, creates it if necessary, and cuts it to a length of at most `bytes`. */
  open(name: string, bytes: number): Promise<DiskFile>
  /** @param to  may lie in a folder, which is created if necessary */
  rename(from: string, to: string): Promise<void>
  remove(name: string): Promise<void>
  /** Removes these files of a folder, and then the folder if it is empty. Their room is free when it resolves. */
  removeFolder(folder: string, files: readonly string[]): Promise<void>
  /** The length of a file. */
  size(name: string): Promise<number>
  /** How much this user can still write to the volume that has the directory. */
  freeBytes(): Promise<number>
  /** Makes the creation, renaming and removal of files survive a power cut. */
  sync(): Promise<void>
  /** Rejects with ERR_TUTTI_LOG_LOCKED if this process has lost the lock. Each change of a file checks that too. */
  checkLock?(): Promise<void>
  /** Lets another process use the directory. A second call has no effect. */
  release(): Promise<void>
}

export interface DiskEntry {
  readonly name: string
  readonly bytes: number
}

/** What another program has done to a file. */
export type FileLoss = 'deleted' | 'truncated or replaced'

/** What the next start must find of a file. Writes and syncs also succeed on a file that it would not find. */
export interface FileCheck {
  readonly name: string
  /** The file of that name has at least this length. */
  readonly bytes: number
  /**
   * The offset of an earlier header, whose first `CHECKED_BYTES` are never all zeros. A write to a truncated file
   * restores its length, and leaves zeros in place of the lost bytes.
   */
  readonly headerAt: number
}

export const CHECKED_BYTES: number = BLOCK_HEADER_BYTES

export interface DiskFile {
  /**
   * Writes all pieces at offset `at`. They must not change meanwhile.
   * @param check  a call of `sync` with this check follows. The file may do its work now, but only that call tells the
   *   outcome
   */
  write(pieces: readonly Uint8Array[], at: number, check?: FileCheck): Promise<void>
  /**
   * Makes the content survive a power cut, and makes the check in the same trip to the disk. An error of the check that
   * says nothing about the file is no loss.
   */
  sync(check?: FileCheck): Promise<FileLoss | undefined>
  /**
   * Call this only when no other call is under way, because the system gives the file's descriptor to the next file.
   */
  close(): Promise<void>
}

/** Calls `fire` once after `ms`, and returns a function that cancels this. */
export type StartTimer = (ms: number, fire: () => void) => () => void

/** Runs a write, and may repeat it if the disk is full. */
export type InRoom = <T>(write: () => Promise<T>) => Promise<T>

/** One sync of a whole large file would hold up those of the log, and look like a hung disk. */
const SYNC_BYTES = 16 << 20

/** Writes the chunks from offset `from` on, and syncs them. Returns the offset after them. */
export async function writeStream(
  file: Pick<DiskFile, 'write' | 'sync'>,
  chunks: AsyncIterable<Uint8Array>,
  from: number,
  inRoom: InRoom = write => write(),
): Promise<number> {
  let at = from
  let syncedTo = from
  for await (const chunk of chunks) {
    await inRoom(() => file.write([chunk], at))
    at += chunk.length
    if (at - syncedTo < SYNC_BYTES) continue
    await file.sync()
    syncedTo = at
  }
  await file.sync()
  return at
}

const FULL_CODES = ['ENOSPC', 'EDQUOT']

/** Whether the system refused to write because the disk or the user's quota is full. */
export const isFullError = (error: unknown): boolean =>
  FULL_CODES.includes((error as { code?: string } | null)?.code ?? '')

const REMEDY = 'Start the member with an empty directory'

/** The description of some damage, for a member that needs no operator. */
export const withoutRemedy = (message: string): string => message.split(` ${REMEDY}`)[0]

/** The remedy for a damaged log in the directory `path`. */
export const damageRemedy = (path: string): string =>
  `${REMEDY}: the others then supply the state. If they are no majority, as with two servers, first stop one of them, run \`tutti log DIR --reform\` on its log, and start it again. If none of them has it, \`tutti log ${path} --salvage OUT\` saves the readable records.`

export const isDamage = (error: unknown): error is TuttiError =>
  (error as Partial<TuttiError> | null)?.code === 'ERR_TUTTI_LOG_CORRUPT'

/** Whether a path leads to nothing. ENOTDIR says that a file has taken the place of a directory on the way. */
export const isGone = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes((error as { code: string }).code)

/** Whether a read has met a missing file, or a bad sector. */
export const isUnreadable = (error: unknown): boolean =>
  ['ENOENT', 'EIO'].includes((error as { code?: string } | undefined)?.code ?? '')

/** Removes a file that another program may have deleted already. */
export const removeIfPresent = (disk: Pick<Disk, 'remove'>, name: string): Promise<void> =>
  disk.remove(name).catch(error => {
    if (!isGone(error)) throw error
  })

/** Wraps an error of the system in one that names the file. */
export function logError({ path }: Pick<Disk, 'path'>, name: string, cause: unknown): TuttiError {
  if (cause instanceof TuttiError) return cause
  const reason = messageOf(cause)
  return new TuttiError('ERR_TUTTI_LOG', `The log failed at ${path}${name && `/${name}`}: ${reason}.`, { cause })
}

/** Runs an operation on a file, and names the file in the error if it fails. */
export async function naming<T>(disk: Pick<Disk, 'path'>, name: string, act: () => Promise<T>): Promise<T> {
  try {
    return await act()
  } catch (error) {
    throw logError(disk, name, error)
  }
}

/** From this size on, a write gains more from running beside a sync than from sharing a trip with its own. */
export const BACKLOG_BYTES = 262_144
