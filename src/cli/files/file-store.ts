import { createHash, randomBytes } from 'node:crypto'
import { constants, createWriteStream } from 'node:fs'
import { access, link, lstat, mkdir, open, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { TuttiError } from 'tutti'
import { type Digest, digestOf, type FileMeta } from './file-meta.js'
import { localNameOf } from './file-name.js'

export interface StoredFile extends Digest {
  readonly path: string
  /** False if an identical file was already there. */
  readonly isNew: boolean
}

/** The directory of `tutti receive`. A file gets its name there only when it is whole, verified and on disk. */
export class FileStore {
  readonly #dir: string
  readonly #overwrites: boolean

  static async open(dir: string, overwrites: boolean): Promise<FileStore> {
    try {
      await mkdir(dir, { recursive: true })
      await access(dir, constants.W_OK | constants.X_OK)
    } catch (cause) {
      const problem = `${dir} must be a directory that this user can write to`
      throw new TuttiError('ERR_TUTTI_OPTION', `${problem}: ${(cause as Error).message}`, { cause })
    }
    return new FileStore(dir, overwrites)
  }

  private constructor(dir: string, overwrites: boolean) {
    this.#dir = dir
    this.#overwrites = overwrites
  }

  /** @param progress  called with the number of bytes received so far */
  async store(source: Readable, meta: FileMeta, progress: (bytes: number) => void): Promise<StoredFile> {
    const path = join(this.#dir, localNameOf(meta.name))
    const existing = await lstat(path).catch(error => (error.code === 'ENOENT' ? undefined : Promise.reject(error)))
    if (existing?.isDirectory()) throw new Error('a directory has its name')
    if (existing !== undefined && !this.#overwrites) return confirm(source, meta, path, progress)
    const part = join(this.#dir, `.tutti-${randomBytes(8).toString('hex')}.part`)
    try {
      const digest = await write(source, meta, part, progress)
      if (this.#overwrites) await rename(part, path)
      const isNew = this.#overwrites || (await nameUnlessTaken(part, path))
      // Another sender of the same file may have been quicker.
      if (!isNew) await compare(path, digest)
      await syncDirectory(this.#dir)
      return { ...digest, path, isNew }
    } finally {
      await rm(part, { force: true })
    }
  }
}

const WRITE_BYTES = 524_288

const taken = (): Error => new Error('another file has its name: remove that file, or receive with --overwrite')

async function write(
  source: Readable,
  meta: FileMeta,
  path: string,
  progress: (bytes: number) => void,
): Promise<Digest> {
  const hash = createHash('sha256')
  let size = 0
  // The umask applies too. The owner can always read and replace the file.
  const mode = ((meta.mode ?? 0o666) & 0o777) | 0o600
  const file = createWriteStream(path, { flags: 'wx', mode, flush: true, highWaterMark: 2 * WRITE_BYTES })
  // A write for each chunk would wake a thread, which costs more than receiving the chunk.
  let corkedBytes = 0
  source.pipe(file)
  source.on('data', (chunk: Buffer) => {
    size += chunk.length
    if (size > (meta.size ?? size)) file.destroy(new Error(`it has more than the announced ${meta.size} bytes`))
    hash.update(chunk)
    progress(size)
    if (corkedBytes === 0) file.cork()
    corkedBytes += chunk.length
    if (corkedBytes < WRITE_BYTES && !file.writableNeedDrain) return
    corkedBytes = 0
    file.uncork()
  })
  // `pipeline` would also destroy the source, before the temporary file is gone.
  finished(source).catch(error => file.destroy(error))
  await finished(file)
  const sha256 = hash.digest('hex')
  if (size !== (meta.size ?? size) || sha256 !== (meta.sha256 ?? sha256))
    throw new Error('its size or SHA-256 differs from the announced one, perhaps because it changed while it was sent')
  return { size, sha256 }
}

/** Succeeds if the file at `path` is the announced one, so that a transfer can be repeated for those who lack it. */
async function confirm(
  source: Readable,
  { size, sha256 }: FileMeta,
  path: string,
  progress: (bytes: number) => void,
): Promise<StoredFile> {
  if (size === undefined || sha256 === undefined) throw taken()
  const over = new AbortController()
  const comparing = compare(path, { size, sha256 }, over.signal)
  let bytes = 0
  source.on('data', ({ length }: Buffer) => {
    bytes += length
    progress(bytes)
  })
  await Promise.all([comparing, finished(source)]).finally(() => over.abort())
  return { size, sha256, path, isNew: false }
}

/** @throws Error unless `path` is a regular file with that digest */
async function compare(path: string, { size, sha256 }: Digest, signal?: AbortSignal): Promise<void> {
  const existing = await lstat(path)
  if (!existing.isFile() || existing.size !== size) throw taken()
  const own = await digestOf(path, signal)
  if (own.sha256 !== sha256) throw taken()
}

/** Returns false if the name is taken. Unlike `rename`, a link never replaces a file that has appeared meanwhile. */
async function nameUnlessTaken(part: string, path: string): Promise<boolean> {
  try {
    await link(part, path).catch(async () => {
      // Some file systems have no links, such as FAT. An empty file then reserves the name.
      await writeFile(path, '', { flag: 'wx' })
      await rename(part, path)
    })
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

async function syncDirectory(dir: string): Promise<void> {
  if (process.platform === 'win32') return
  try {
    const handle = await open(dir, 'r')
    await handle.sync().finally(() => handle.close())
  } catch (error) {
    // A write-only directory cannot be opened, and some network file systems cannot sync a directory.
    if (!['EACCES', 'EINVAL', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code!)) throw error
  }
}
