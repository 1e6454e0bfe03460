import { createHash, randomBytes } from 'node:crypto'
import { constants, type Stats } from 'node:fs'
import { access, chmod, link, lstat, mkdir, open, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { TuttiError } from 'tutti'
import type { DiskWatchdog } from './disk-watchdog.js'
import type { FileMeta } from './file-meta.js'
import { type Digest, digestOf } from './file-reader.js'
import { FileWriter, WRITE_BYTES } from './file-writer.js'

export interface StoredFile extends Digest {
  readonly path: string
  /** False if an identical file was already there. */
  readonly isNew: boolean
}

/** One attempt to receive a file. */
export interface FileArrival {
  readonly source: Readable
  readonly meta: FileMeta
  /** The attempt fails when the disk has hung for this time. */
  readonly timeoutMs: number
  /** Called once it is known whether the bytes are needed. If they are not, the source may end early. */
  answer(isNeeded: boolean): void
  /** Called with the number of bytes received or compared so far. */
  onProgress(bytes: number): void
}

/** The directory of `tutti receive`. A file gets its name there only when it is whole, verified and on disk. */
export class FileStore {
  readonly #dir: string
  readonly #overwrites: boolean
  readonly #disk: DiskWatchdog
  /** Node.js reads it by changing it for a moment, so that happens before any file is created. */
  readonly #umask = process.umask()

  static async open(dir: string, overwrites: boolean, disk: DiskWatchdog): Promise<FileStore> {
    try {
      await mkdir(dir, { recursive: true })
      await access(dir, constants.W_OK | constants.X_OK)
    } catch (cause) {
      const problem = `${dir} must be a directory that this user can write to`
      throw new TuttiError('ERR_TUTTI_OPTION', `${problem}: ${(cause as Error).message}`, { cause })
    }
    return new FileStore(dir, overwrites, disk)
  }

  private constructor(dir: string, overwrites: boolean, disk: DiskWatchdog) {
    this.#dir = dir
    this.#overwrites = overwrites
    this.#disk = disk
  }

  store(arrival: FileArrival): Promise<StoredFile> {
    return this.#disk.guard(arrival.timeoutMs, async expired => {
      const path = join(this.#dir, localNameOf(arrival.meta.name))
      const existing = await this.#disk
        .watch(lstat(path))
        .catch(error => (error.code === 'ENOENT' ? undefined : Promise.reject(error)))
      if (existing?.isDirectory()) throw new Error('a directory has its name')
      const confirmed = existing && (await this.#confirm(arrival, path, existing))
      return confirmed ?? this.#create(arrival, path, expired)
    })
  }

  /** Succeeds if the existing file is the announced one. Resolves with undefined if it is to be replaced. */
  async #confirm(arrival: FileArrival, path: string, existing: Stats): Promise<StoredFile | undefined> {
    const { source, meta } = arrival
    const { size, sha256 } = meta
    if (size === undefined || sha256 === undefined) return this.#overwrites ? undefined : Promise.reject(taken())
    const comparing = this.#compare(arrival, path, { size, sha256 })
    if (this.#overwrites) {
      const mode = modeOf(meta) & ~this.#umask
      try {
        await comparing
        if ((existing.mode & 0o7777) !== mode) await this.#disk.watch(chmod(path, mode))
      } catch {
        // The file differs, or this user may not read it or change its permissions.
        return undefined
      }
    }
    // Without `overwrites` the bytes are of no use either way, so the other receivers need not wait for the comparison.
    await Promise.all([comparing.then(() => arrival.answer(false)), finished(source.resume())])
    return { size, sha256, path, isNew: false }
  }

  async #create(arrival: FileArrival, path: string, expired: AbortSignal): Promise<StoredFile> {
    const disk = this.#disk
    arrival.answer(true)
    const part = join(this.#dir, `.tutti-${randomBytes(8).toString('hex')}.part`)
    try {
      const file = await disk.watch(open(part, 'wx', modeOf(arrival.meta)))
      const writer = new FileWriter(disk, file, arrival.timeoutMs)
      const digest = await write(arrival, writer).finally(() => disk.watch(file.close()))
      // A file that was reported as failed must not replace a newer one when the disk returns.
      expired.throwIfAborted()
      if (this.#overwrites) await disk.watch(rename(part, path))
      const isNew = this.#overwrites || (await disk.watch(nameUnlessTaken(part, path)))
      // Another sender of the same file may have been quicker.
      if (!isNew) await this.#compare(arrival, path, digest)
      await disk.watch(syncDirectory(this.#dir))
      return { ...digest, path, isNew }
    } finally {
      await disk.watch(rm(part, { force: true }))
    }
  }

  /** @throws Error unless `path` is a regular file with that digest */
  async #compare({ source, onProgress }: FileArrival, path: string, { size, sha256 }: Digest): Promise<void> {
    const existing = await this.#disk.watch(lstat(path))
    if (!existing.isFile() || existing.size !== size) throw taken()
    const own = await digestOf(this.#disk, path, bytes => {
      if (source.readableAborted) throw source.errored ?? new Error('its stream is closed')
      onProgress(bytes)
    })
    if (own.sha256 !== sha256) throw taken()
  }
}

const taken = (): Error => new Error('another file has its name: remove that file, or receive with --overwrite')

/** The umask applies too. The owner can always read and replace the file. */
const modeOf = ({ mode = 0o666 }: FileMeta): number => (mode & 0o777) | 0o600

async function write({ source, meta, onProgress }: FileArrival, file: FileWriter): Promise<Digest> {
  const hash = createHash('sha256')
  let size = 0
  // A write for each chunk would wake a thread, which costs more than receiving the chunk.
  let corkedBytes = 0
  source.pipe(file)
  source.on('data', (chunk: Buffer) => {
    size += chunk.length
    if (size > (meta.size ?? size)) file.destroy(new Error(`it has more than the announced ${meta.size} bytes`))
    hash.update(chunk)
    onProgress(size)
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

/** The limit of most file systems. Some count characters instead, so their names can be longer. */
const NAME_BYTES_MAX = 255
const EXTENSION = /(\.[^.]{1,16}){1,2}$/u
/** These characters could manipulate a terminal, or disguise an extension. */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}]/gu
/** Windows reserves these for paths and patterns, and drops trailing dots and spaces. */
const WINDOWS_SPECIALS = /[<>:"\\|?*]|[. ]$/g
const WINDOWS_DEVICE = /^(?=(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[\d¹²³]) *(\.|$))/i

/**
 * Returns the name under which a file from the network is stored. Characters that this system forbids become `_`.
 * @throws Error if the name is a path
 */
export function localNameOf(name: string, platform = process.platform): string {
  if (name.includes('/') || ['', '.', '..'].includes(name)) throw new Error('its name is empty or a path')
  const plain = name.replace(CONTROLS, '_')
  if (platform !== 'win32') return shortened(plain)
  return shortened(plain.replace(WINDOWS_DEVICE, '_')).replace(WINDOWS_SPECIALS, '_')
}

function shortened(name: string): string {
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return name
  const [extension = ''] = EXTENSION.exec(name) ?? []
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(NAME_BYTES_MAX - Buffer.byteLength(extension)))
  return name.slice(0, read) + extension
}
