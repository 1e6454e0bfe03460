import { randomBytes } from 'node:crypto'
import { createReadStream, existsSync, readdirSync, rmSync } from 'node:fs'
import { chmod, lstat, mkdir, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { optionError, TuttiError } from '../../base/errors.js'
import { KEPT_FOLDER, keptPath } from '../../log/archive/kept-file.js'
import { type BackupSummary, verifyBackup } from '../../log/backup/reader.js'
import { type Disk, naming } from '../../log/disk.js'
import { GUARD, isLogFile } from '../../log/segment.js'
import { PRIVATE_DIRECTORY } from './file-access.js'
import { openDirectory, readDirectory } from './file-disk.js'

const READ_BYTES = 1_048_576
/** The most that `writeFile` passes to the system at once. */
const WRITE_BYTES = 524_288
/** The folder in a log's directory in which a restored or salvaged log is built. */
const DRAFT = 'restoring'

export async function* readBackupFile(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: READ_BYTES })
  } catch (cause) {
    const problem = `The backup ${path} cannot be read (${(cause as NodeJS.ErrnoException).code}).`
    throw new TuttiError('ERR_TUTTI_OPTION', problem, { cause })
  }
}

/**
 * Writes a new file that only its owner can read. The file gets its name only once it is on disk and has been checked,
 * so it is never incomplete.
 */
export async function writeBackupFile(
  path: string,
  bytes: AsyncIterable<Uint8Array>,
  verify = verifyBackup,
): Promise<BackupSummary> {
  await refuseExisting(path)
  const draft = `${path}.${randomBytes(4).toString('hex')}.tmp`
  const write = async (): Promise<BackupSummary> => {
    const file = await open(draft, 'wx', 0o600)
    await writeFile(file, inFullWrites(bytes))
      .then(() => file.sync())
      .finally(() => file.close())
    const summary = await verify(readBackupFile(draft), path)
    await refuseExisting(path)
    await rename(draft, path)
    const parent = await readDirectory(dirname(path))
    await parent.sync().finally(() => parent.release())
    return summary
  }
  return undoingOnFailure(() => removeNow(draft), write).catch(error => {
    throw (error as NodeJS.ErrnoException).syscall === undefined ? error : unwritable(path, error)
  })
}

/**
 * Joins chunks, because each write costs a round trip to the thread pool, and the parts from a running group are small.
 * All results share one buffer, so each must be written before the next one is requested.
 */
async function* inFullWrites(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.allocUnsafe(WRITE_BYTES)
  let length = 0
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + WRITE_BYTES - length)
      buffer.set(piece, length)
      at += piece.length
      length = (length + piece.length) % WRITE_BYTES
      if (length === 0) yield buffer
    }
  }
  yield buffer.subarray(0, length)
}

async function refuseExisting(path: string): Promise<void> {
  if (await lstat(path).catch(() => undefined))
    throw optionError(`${path} exists already, and a backup never overwrites a file: choose another name.`)
}

const unwritable = (path: string, cause: unknown): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG', `The backup ${path} cannot be written (${(cause as NodeJS.ErrnoException).code}).`, {
    cause,
  })

/**
 * Creates a log in a directory that has none. `fill` writes it in a folder there, so a failure leaves no part of it.
 * @throws TuttiError  ERR_TUTTI_OPTION if there is a log, ERR_TUTTI_LOG_LOCKED if a member uses it
 */
export async function createLogDirectory<T>(dir: string, fill: (draft: string) => Promise<T>): Promise<T> {
  const disk = await naming({ path: dir }, '', () => openDirectory(dir))
  const draft = join(disk.path, DRAFT)
  // A guard that is there already shows that data is missing, which a failure here does not change.
  const guard = existsSync(join(disk.path, GUARD)) ? [] : [GUARD]
  const removeAll = (): void => {
    for (const name of [...readdirSync(disk.path).filter(isLogFile).sort(), ...guard, DRAFT])
      removeNow(join(disk.path, name))
  }
  try {
    if ((await readdir(disk.path)).some(isLogFile)) {
      const remedy = `Use another directory, or move that log aside with \`tutti log ${dir} --adopt\`.`
      throw optionError(`${dir} has a log already, which is never overwritten. ${remedy}`)
    }
    return await undoingOnFailure(removeAll, async () => {
      // An earlier attempt may have been killed.
      await rm(draft, { recursive: true, force: true })
      // The draft gets the mode and the owner of the directory, because they decide those of its files.
      await mkdir(draft, PRIVATE_DIRECTORY)
      await chmod(draft, (await stat(disk.path)).mode)
      await disk.access.handOver(draft)
      const result = await fill(draft)
      await moveUp(disk, draft)
      await rm(draft, { recursive: true, force: true })
      return result
    })
  } finally {
    await disk.release()
  }
}

/** They share one listener, because Node.js takes more than ten for a leak. */
const undosAtExit = new Set<() => void>()

function undoAll(): void {
  for (const undo of undosAtExit) undo()
}

/** Calls `undo` if `act` fails, or if the process exits before `act` has ended. */
async function undoingOnFailure<T>(undo: () => void, act: () => Promise<T>): Promise<T> {
  if (undosAtExit.size === 0) process.on('exit', undoAll)
  undosAtExit.add(undo)
  try {
    return await act()
  } catch (error) {
    undo()
    throw error
  } finally {
    undosAtExit.delete(undo)
    if (undosAtExit.size === 0) process.off('exit', undoAll)
  }
}

/** A write that is still under way may add a file to the folder, hence the retries. */
const removeNow = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 })

/**
 * The guard comes first, and the first segment last. Until then the log counts as damaged, so a crash meanwhile leaves
 * none that looks whole.
 */
async function moveUp(disk: Disk, draft: string): Promise<void> {
  const kept = existsSync(join(draft, KEPT_FOLDER)) ? await readdir(join(draft, KEPT_FOLDER)) : []
  for (const name of [GUARD, ...kept.map(keptPath), ...(await readdir(draft)).filter(isLogFile).sort().reverse()]) {
    await disk.rename(join(DRAFT, name), name)
    await disk.sync()
  }
}
