/**
 * `tutti/log`: tools for the directory in which a member keeps its message log. docs/internals/log-format.md describes the files.
 */
import { TuttiError } from './errors.js'
import { type Disk, naming } from './log/disk.js'
import { type Reformed, reform } from './log/reform.js'
import { type Salvaged, salvage } from './log/salvage.js'
import { numberIn } from './log/segment.js'
import { type LogSummary, summarize } from './log/summary.js'
import { openDirectory, readDirectory } from './node/file-disk.js'
import { timer } from './node/file-log.js'
import { NodeClock } from './node/node-clock.js'
import { NodeRandom } from './node/node-random.js'
import { setAside } from './node/set-aside.js'

/** Reads the log in a directory, even while a member uses it, and returns what is in it. */
export async function inspectLog(dir: string): Promise<LogSummary> {
  const disk = await openExisting(dir)
  try {
    return await summarize(disk)
  } finally {
    await disk.release()
  }
}

/** Copies the readable records and checkpoints of the log in `dir` to the directory `out`, which must be empty or absent. */
export async function salvageLog(dir: string, out: string): Promise<Salvaged> {
  const from = await openExisting(dir)
  try {
    const to = await naming({ path: out }, '', () => openDirectory(out))
    try {
      return await salvage(from, to, timer)
    } finally {
      await to.release()
    }
  } finally {
    await from.release()
  }
}

/**
 * Makes the next start of the log's member re-form the group from this log, without the other members. For a group whose quorum is lost for good, and of
 * which no process is running. Messages that only the others have are lost.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED while a member uses the log, or an error of `openFileLog`
 */
export async function reformLog(dir: string): Promise<Reformed> {
  const disk = await lockExisting(dir)
  const random = new NodeRandom()
  try {
    return await reform(disk, timer, { random: () => random.next(), timeOfDayMs: new NodeClock().timeOfDay() })
  } finally {
    await disk.release()
  }
}

/**
 * Moves the log to a new folder in its directory, and returns the path of the folder. The next start of the member begins with an empty log, and takes over the
 * history of the group that it finds.
 *
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED while a member uses the log
 */
export async function setLogAside(dir: string): Promise<string> {
  const disk = await lockExisting(dir)
  try {
    return await setAside(disk)
  } finally {
    await disk.release()
  }
}

/** Opens the directory of a log that no member uses. */
async function lockExisting(dir: string): Promise<Disk> {
  await (await openExisting(dir)).release()
  return openDirectory(dir)
}

async function openExisting(dir: string): Promise<Disk> {
  const disk = await readDirectory(dir).catch(() => undefined)
  const names = (await disk?.list())?.map(({ name }) => name) ?? []
  if (disk !== undefined && names.some(isLogFile)) return disk
  await disk?.release()
  throw new TuttiError('ERR_TUTTI_OPTION', `${dir} is not a directory with a message log.`)
}

const isLogFile = (name: string): boolean =>
  numberIn('segment', name) !== undefined || numberIn('checkpoint', name) !== undefined

export { type MessagesHead, messagesHead } from './log/messages-record.js'
export { type DecodedRecord, decodeRecord, type RecordType, typeOf } from './log/record.js'
export type { Reformed } from './log/reform.js'
export type { Salvaged } from './log/salvage.js'
export type { Fault } from './log/scan.js'
export type { LogSummary, SenderSummary, ViewSummary } from './log/summary.js'
export { type FileLogOptions, openFileLog } from './node/file-log.js'
export type { LogEntry, LogHandler, LogPort, LogRecord } from './ports.js'
