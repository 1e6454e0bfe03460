import { constants } from 'node:fs'
import { open, realpath } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { TuttiError } from '../../base/errors.js'
import { type Disk, type DiskEntry, type DiskFile, isGone, logError } from '../../log/disk.js'
import { isLogFile } from '../../log/segment.js'
import { explainDenial, explainingCalls } from './denied-access.js'
import { type FileAccess, PRIVATE_DIRECTORY } from './file-access.js'
import { type FileCalls, POOL_CALLS } from './file-calls.js'
import { FileThread } from './file-thread.js'
import { createDirectory, syncDirectory } from './new-directory.js'
import { LockedDirectory, type OpenDirectory, openForReading } from './open-directory.js'
import { OpenFile } from './open-file.js'

/**
 * Opens a directory for one log, creates it if necessary, and locks it until `release`.
 * @param wantsThread  whether to use a thread of its own, if there is one to be had, instead of Node's pool
 */
export async function openDirectory(dir: string, wantsThread = false): Promise<FileDisk> {
  const calls = (wantsThread && (await FileThread.start())) || POOL_CALLS
  let directory: OpenDirectory | undefined
  let path = resolve(dir)
  try {
    await createDirectory(calls, path, PRIVATE_DIRECTORY)
    // The process may change its working directory, and a deploy may switch a link on the way to the log.
    path = await realpath(dir)
    directory = await LockedDirectory.open(path, calls)
    if (wantsThread && calls === POOL_CALLS && 'permission' in process) await checkMaySync(path, directory)
    return new FileDisk(path, directory, calls)
  } catch (error) {
    await directory?.close()
    await calls.end()
    return explainDenial(path, error)
  }
}

/** The permission model refuses every sync, except on the log's own thread. */
async function checkMaySync(path: string, directory: OpenDirectory): Promise<void> {
  await directory.sync().catch(cause => {
    if (cause.code !== 'ERR_ACCESS_DENIED') return
    const problem = `The log in ${path} cannot be synced to disk under the permission model of this Node.js version`
    throw new TuttiError('ERR_TUTTI_LOG', `${problem}. Start Node.js with --allow-worker.`, { cause })
  })
}

/** Opens a directory to read the log in it, which another process may be writing. */
export async function readDirectory(dir: string): Promise<FileDisk> {
  const path = await realpath(dir).catch(error => explainDenial(dir, error))
  return new FileDisk(path, await openForReading(path, explainingCalls(POOL_CALLS, path)), POOL_CALLS)
}

class FileDisk implements Disk {
  readonly path: string
  readonly isSerial: boolean
  readonly #directory: OpenDirectory
  readonly #calls: FileCalls
  #isReleased = false

  constructor(path: string, directory: OpenDirectory, calls: FileCalls) {
    this.path = path
    this.#directory = directory
    this.#calls = explainingCalls(calls, path)
    this.isSerial = calls instanceof FileThread
  }

  get access(): FileAccess {
    return this.#directory.access
  }

  async checkLock(): Promise<void> {
    await this.#directory.checkLock()
  }

  async list(folder = ''): Promise<DiskEntry[]> {
    await this.#directory.ensure()
    const names = await this.#calls.call('readdir', join(this.path, folder))
    return (await Promise.all(names.map(name => this.#examine(folder, name)))).flat()
  }

  async folders(): Promise<string[]> {
    const folders: { readonly name: string; readonly mtimeMs: number }[] = []
    for (const name of await this.#calls.call('readdir', this.path)) {
      const stats = await this.#status(join(this.path, name))
      if (stats?.type === constants.S_IFDIR) folders.push({ name, mtimeMs: stats.mtimeMs })
    }
    return folders.sort((a, b) => a.mtimeMs - b.mtimeMs).map(({ name }) => name)
  }

  /**
   * Follows links. A file of the log that cannot be examined is an error: without it, the log would look shorter or
   * empty.
   */
  async #examine(folder: string, name: string): Promise<DiskEntry[]> {
    const path = join(this.path, folder, name)
    try {
      const stats = await this.#calls.call('stat', path)
      if ((stats.mode & constants.S_IFMT) !== constants.S_IFREG) throw new Error('it is not a regular file')
      return [{ name, bytes: stats.size }]
    } catch (error) {
      if (!isLogFile(name)) return []
      if (!isGone(error)) throw logError(this, join(folder, name), error)
      if (await this.#isLink(path))
        throw logError(this, join(folder, name), 'it is a link to a file that does not exist')
      // The owner of the log has deleted the file meanwhile.
      return []
    }
  }

  async read(name: string, at: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    if (into !== undefined)
      return readInto(join(this.path, name), at, into.subarray(0, length)).catch(error =>
        explainDenial(this.path, error),
      )
    const fd = await this.#calls.call('open', join(this.path, name), constants.O_RDONLY)
    try {
      const parts: Buffer[] = []
      for (let filled = 0; filled < length;) {
        const part = await this.#calls.read(fd, length - filled, at + filled)
        if (part.length === 0) break
        parts.push(part)
        filled += part.length
      }
      return parts.length === 1 ? parts[0] : Buffer.concat(parts)
    } finally {
      await this.#calls.call('close', fd)
    }
  }

  async open(name: string, bytes: number): Promise<DiskFile> {
    await this.#directory.ensure()
    const path = join(this.path, name)
    // A new file replaces a link, not the file that the link points to.
    if (bytes === 0 && (await this.#isLink(path))) await this.remove(name)
    const fd = await this.#calls.call('open', path, constants.O_RDWR | constants.O_CREAT, this.access.fileMode)
    const file = new OpenFile(this.#calls, this.#directory, this.path, fd)
    try {
      if (bytes === 0) await this.access.handOver(path)
      if ((await this.#calls.call('fstat', fd)).size > bytes) await this.#calls.call('ftruncate', fd, bytes)
      return file
    } catch (error) {
      await file.close()
      throw error
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.checkLock()
    const folder = dirname(to) === '.' ? undefined : join(this.path, dirname(to))
    if (folder !== undefined && (await createDirectory(this.#calls, folder, this.access.folderMode)))
      await this.access.handOver(folder)
    await this.#calls.call('rename', join(this.path, from), join(this.path, to))
    this.#directory.onRemoved(from)
    // Otherwise the next `sync` would store only that the file has left.
    if (folder !== undefined) await syncDirectory(this.#calls, folder)
  }

  async remove(name: string): Promise<void> {
    await this.checkLock()
    await this.#calls.call('unlink', join(this.path, name)).finally(() => this.#directory.onRemoved(name))
  }

  async removeFolder(folder: string, files: readonly string[]): Promise<void> {
    const path = join(this.path, folder)
    for (const name of files) await this.#calls.call('rm', join(path, name))
    if ((await this.#calls.call('readdir', path)).length === 0) await this.#calls.call('rmdir', path)
  }

  async size(name: string): Promise<number> {
    return (await this.#calls.call('stat', join(this.path, name))).size
  }

  async freeBytes(): Promise<number> {
    const { bsize, blocks, bavail } = await this.#calls.call('statfs', this.path)
    // Some network file systems report no size.
    return blocks > 0 ? bsize * bavail : Number.POSITIVE_INFINITY
  }

  async sync(): Promise<void> {
    // Windows cannot sync a directory, and needs no such call.
    if (process.platform !== 'win32') await this.#directory.sync()
  }

  async release(): Promise<void> {
    if (this.#isReleased) return
    this.#isReleased = true
    try {
      await this.#directory.close()
    } finally {
      await this.#calls.end()
    }
  }

  async #isLink(path: string): Promise<boolean> {
    return (await this.#status(path))?.type === constants.S_IFLNK
  }

  /** Does not follow a link. Undefined if nothing has that path. */
  async #status(path: string): Promise<{ readonly type: number; readonly mtimeMs: number } | undefined> {
    try {
      const { mode, mtimeMs } = await this.#calls.call('lstat', path)
      return { type: mode & constants.S_IFMT, mtimeMs }
    } catch (error) {
      if (isGone(error)) return undefined
      throw error
    }
  }
}

/** Uses Node's thread pool. */
async function readInto(path: string, at: number, into: Uint8Array): Promise<Uint8Array> {
  const file = await open(path, 'r')
  try {
    let filled = 0
    for (let read = 1; read > 0 && filled < into.length; filled += read)
      read = (await file.read(into, filled, into.length - filled, at + filled)).bytesRead
    return into.subarray(0, filled)
  } finally {
    await file.close()
  }
}

/** The time of day, as a part of a file's name. */
export const fileStamp = (): string => new Date().toISOString().replaceAll(/[:.]/g, '-')
