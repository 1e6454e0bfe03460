import type { IsReadable } from '../../base/archive.js'
import { optionError, TuttiError } from '../../base/errors.js'
import { scanIndexOf } from '../archive/indexing.js'
import { Keeper } from '../archive/keeper.js'
import { ArchiveReader } from '../archive/reader.js'
import { SpanIndex } from '../archive/span-index.js'
import type { Disk } from '../disk.js'
import { corrupt } from '../disk-log.js'
import { readerOf } from '../log-reader.js'
import { PersistentState, viewRecord } from '../persistent-state.js'
import { readPersistentState } from '../read-persistent-state.js'
import { type LogScan, type Segment, scanLog } from '../scan.js'
import { type CopySource, copyLog } from './copy.js'

/**
 * The bytes of a backup of a log that no member uses. The log does not change.
 * @param isReadable  chooses the messages of the history. Null leaves the history out
 */
export async function* copyStoppedLog(
  disk: Disk,
  timeOfDayMs: number,
  isReadable: IsReadable | null = () => true,
): AsyncGenerator<Uint8Array> {
  const persisted = new PersistentState()
  const index = new SpanIndex()
  const scan = await scanLog(disk, ({ records }) => persisted.takeAll(records), undefined, scanIndexOf(disk, index))
  if (scan.fault?.isTorn === false) throw corrupt(disk, scan.fault)
  if (persisted.isByzantine)
    throw optionError(
      `${disk.path} has the log of a Byzantine group, whose signatures must be checked: pass the public keys of its members with --members.`,
    )
  if (persisted.isSalvaged) {
    const remedy = `To accept that, run \`tutti log ${disk.path} --reform\` first.`
    throw new TuttiError(
      'ERR_TUTTI_LOG_CORRUPT',
      `The log in ${disk.path} was salvaged, and may lack messages. ${remedy}`,
    )
  }
  const log = readerOf(disk, scan)
  await readPersistentState(log, disk.path, persisted)
  const [first] = persisted.validViews
  index.onScanned(first?.number === 0 ? viewRecord(first).body[0] : undefined)
  const before = isReadable === null ? undefined : await historyOf(disk, scan, index, isReadable)
  yield* copyLog({ group: scan.header?.group ?? disk.path, log, persisted, timeOfDayMs, before })
}

async function historyOf(
  disk: Disk,
  { header }: LogScan,
  index: SpanIndex,
  isReadable: IsReadable,
): Promise<CopySource['before']> {
  if (header === undefined) return undefined
  const log = {
    disk,
    identity: header,
    readSegment: ({ name }: Segment, at: number, length: number) => disk.read(name, at, length),
    onUnreadable: ({ name }: Segment, offset: number, error?: unknown) =>
      error ?? corrupt(disk, { file: name, offset, bytes: 0, isTorn: false }),
  }
  const keeper = new Keeper(log, index)
  await keeper.openToRead()
  const archive = new ArchiveReader(log, index, keeper)
  return position => archive.before(position, isReadable)
}
