import { constants } from 'node:fs'
import { type FileHandle, lstat, mkdir, open, readdir, rename, stat, unlink } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { type Disk, type DiskEntry, type DiskFile, logError } from '../log/disk.js'
import { isLogFile } from '../log/segment.js'
import { lockDirectory } from './directory-lock.js'

/** Opens a directory for one log, creates it if necessary, and locks it until `release`. */
export async function openDirectory(dir: string): Promise<FileDisk> {
  // Absolute, because the process may change its working directory.
  const path = resolve(dir)
  await mkdir(path, { recursive: true })
  const directory = await open(path, constants.O_DIRECTORY)
  try {
    return new FileDisk(path, directory, await lockDirectory(path, directory.fd))
  } catch (error) {
    await directory.close()
    throw error
  }
}

/** Opens a directory to read the log in it, which another process may be writing. */
export async function readDirectory(dir: string): Promise<FileDisk> {
  const path = resolve(dir)
  return new FileDisk(path, await open(path, constants.O_DIRECTORY), async () => {})
}

class FileDisk implements Disk {
  readonly path: string
  readonly #directory: FileHandle
  readonly #unlock: () => Promise<void>
  #isReleased = false

  constructor(path: string, directory: FileHandle, unlock: () => Promise<void>) {
    this.path = path
    this.#directory = directory
    this.#unlock = unlock
  }

  async list(): Promise<DiskEntry[]> {
    const names = await readdir(this.path)
    return (await Promise.all(names.map(name => this.#examine(name)))).flat()
  }

  /**
   * Follows links. A file of the log that cannot be examined is an error: without it, the log would look shorter or
   * empty.
   */
  async #examine(name: string): Promise<DiskEntry[]> {
    const path = join(this.path, name)
    try {
      const stats = await stat(path)
      if (!stats.isFile()) throw new Error('it is not a regular file')
      return [{ name, bytes: stats.size }]
    } catch (error) {
      if (!isLogFile(name)) return []
      if (!isMissing(error)) throw logError(this, name, error)
      if (await isLink(path)) throw logError(this, name, 'it is a link to a file that does not exist')
      // The owner of the log has deleted the file meanwhile.
      return []
    }
  }

  async read(name: string, at: number, length: number): Promise<Uint8Array> {
    const file = await open(join(this.path, name))
    try {
      const bytes = Buffer.allocUnsafeSlow(length)
      let filled = 0
      while (filled < length) {
        const { bytesRead } = await file.read(bytes, filled, length - filled, at + filled)
        if (bytesRead === 0) break
        filled += bytesRead
      }
      return bytes.subarray(0, filled)
    } finally {
      await file.close()
    }
  }

  async open(name: string, bytes: number): Promise<DiskFile> {
    const path = join(this.path, name)
    // A new file replaces a link, not the file that the link points to.
    if (bytes === 0 && (await isLink(path))) await unlink(path)
    const file = await open(path, constants.O_RDWR | constants.O_CREAT)
    if ((await file.stat()).size > bytes) await file.truncate(bytes)
    return { write: (pieces, at) => writeAll(file, pieces, at), sync: () => file.datasync(), close: () => file.close() }
  }

  async rename(from: string, to: string): Promise<void> {
    if (dirname(to) !== '.') await mkdir(join(this.path, dirname(to)), { recursive: true })
    return rename(join(this.path, from), join(this.path, to))
  }

  remove(name: string): Promise<void> {
    return unlink(join(this.path, name))
  }

  async sync(): Promise<void> {
    // Windows cannot sync a directory, and needs no such call.
    if (process.platform !== 'win32') await this.#directory.sync()
  }

  async release(): Promise<void> {
    if (this.#isReleased) return
    this.#isReleased = true
    await this.#unlock()
    await this.#directory.close()
  }
}

const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT'

async function isLink(path: string): Promise<boolean> {
  try {
    return (await lstat(path)).isSymbolicLink()
  } catch (error) {
    if (isMissing(error)) return false
    throw error
  }
}

async function writeAll(file: FileHandle, pieces: readonly Uint8Array[], at: number): Promise<void> {
  // If the disk becomes full in the middle, the system writes a part and reports no error. The attempt to write the
  // rest does.
  let rest = pieces
  for (let offset = at; rest.length > 0; ) {
    const { bytesWritten } = await file.writev(rest, offset)
    offset += bytesWritten
    rest = behind(rest, bytesWritten)
  }
}

/** The pieces without their first `bytes` bytes. */
function behind(pieces: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes
  let i = 0
  while (i < pieces.length && left >= pieces[i].length) left -= pieces[i++].length
  const rest = pieces.slice(i)
  if (left > 0) rest[0] = rest[0].subarray(left)
  return rest
}

/** The time of day, as a part of a file's name. */
export const fileStamp = (): string => new Date().toISOString().replaceAll(/[:.]/g, '-')
