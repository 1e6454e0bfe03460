import { TuttiError } from '../base/errors.js'
import { validBlocks } from './block.js'
import { loadCheckpoint, saveCheckpoint } from './checkpoint.js'
import type { Disk, StartTimer } from './disk.js'
import { SEGMENT_BYTES } from './disk-log.js'
import { LogWriter } from './log-writer.js'
import { writeGuard } from './migration.js'
import { RECORD_TYPES } from './record.js'
import { numbered } from './scan.js'
import { decodeFileHeader, FILE_HEADER_BYTES, fileName } from './segment.js'
import { createFile, type LogIdentity, SegmentFiles } from './segment-files.js'
import { TimedDisk } from './timed-disk.js'
import { toolWriter } from './tool-writer.js'

export interface Salvaged {
  readonly group: string
  /** The number of records that were saved, and the number that were lost before the last saved one. */
  readonly saved: number
  readonly lost: number
  readonly checkpoints: readonly number[]
}

/** Number of records that replace lost ones in one block. */
const LOST_MAX = 10_000

/**
 * Copies the readable records and checkpoints of a damaged log to an empty directory. The copy looks intact until
 * it is finished, so the directory must be a draft. Records keep their numbers,
 * because checkpoints refer to them: an empty record of the type `lost` takes the place of each one that cannot be
 * read. One more ends the log, because later records may be missing too.
 */
export async function salvage(from: Disk, to: Disk, timer: StartTimer): Promise<Salvaged> {
  const entries = await from.list()
  const segments = numbered(entries, 'segment')
  const all = [...segments, ...numbered(entries, 'checkpoint')]
  const decoded = await Promise.all(
    all.map(async ({ name }) => decodeFileHeader(await from.read(name, 0, FILE_HEADER_BYTES))),
  )
  const headers = decoded.filter(header => header !== undefined)
  if (headers.length === 0) {
    throw new TuttiError(
      'ERR_TUTTI_LOG_CORRUPT',
      `No file in ${from.path} has a readable header, so nothing can be saved.`,
    )
  }
  const { group, salt } = headers[0]
  // The copy has the records of all files, so a release that refuses one of the files must refuse the copy.
  const version = Math.max(...headers.filter(header => header.salt === salt).map(header => header.version))
  const identity = { group, salt, version }
  await writeGuard(to, identity)
  const checkpoints: number[] = []
  for (const { first } of numbered(entries, 'checkpoint')) {
    if (await copyCheckpoint(from, to, identity, first)) checkpoints.push(first)
  }
  // Records that a checkpoint covers may be absent, and need no replacement.
  const begin = segments[0]?.first ?? (checkpoints.at(-1) ?? 0) + 1
  let next = begin <= (checkpoints.at(-1) ?? 0) + 1 ? begin : 1
  // The log cannot be opened before it has the records of its checkpoints.
  const segment = { name: fileName('segment', next), first: next, bytes: FILE_HEADER_BYTES }
  const file = await createFile(to, segment.name, 'segment', next, identity)
  const disk = new TimedDisk(to, timer)
  const files = new SegmentFiles(to, identity, SEGMENT_BYTES, [segment], file)
  const { write, finish } = toolWriter(new LogWriter(disk, files, timer, { sync: 'never' }, salt, next - 1))
  const writeLost = async (count: number) => {
    for (let left = count; left > 0; left -= LOST_MAX)
      await write(Array(Math.min(left, LOST_MAX)).fill({ type: RECORD_TYPES.lost, body: [] }))
  }
  let lost = 0
  let saved = 0
  try {
    for (const { name, bytes } of segments) {
      for (const block of validBlocks(await from.read(name, 0, bytes), FILE_HEADER_BYTES, salt)) {
        if (block.first < next || block.records.length === 0) continue
        await writeLost(block.first - next)
        await write(block.records.map(({ type, body }) => ({ type, body: [body] })))
        lost += block.first - next
        saved += block.records.length
        next = block.first + block.records.length
      }
    }
    await writeLost(1 + Math.max(0, (checkpoints.at(-1) ?? 0) - next))
  } finally {
    await finish().finally(() => disk.release())
  }
  return { group, saved, lost, checkpoints }
}

/** Returns whether the checkpoint is intact. */
async function copyCheckpoint(from: Disk, to: Disk, identity: LogIdentity, upTo: number): Promise<boolean> {
  try {
    await saveCheckpoint(to, identity, upTo, loadCheckpoint(from, identity.salt, upTo))
    return true
  } catch (error) {
    if ((error as TuttiError).code === 'ERR_TUTTI_LOG_CORRUPT') return false
    throw error
  }
}
