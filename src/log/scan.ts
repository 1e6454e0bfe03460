import { optionError, TuttiError } from '../base/errors.js'
import { type Block, validBlocks } from './block.js'
import { blocksIn } from './block-reader.js'
import { type Disk, isGone } from './disk.js'
import { REMOVED_DRAFT } from './removed-files.js'
import { type RotatedFile, rotatedFiles } from './rotated-files.js'
import {
  decodeFileHeader,
  FILE_HEADER_BYTES,
  type FileHeader,
  fileName,
  formerName,
  GUARD,
  GUARD_DRAFT,
  hasFormerName,
  KEPT_DRAFT,
  LOG_VERSION_MAX,
  numberIn,
} from './segment.js'

/** A segment, up to the end of its last good block. */
export interface Segment {
  /** Changes when the directory is migrated. */
  name: string
  readonly first: number
  bytes: number
  /** Another program has deleted, replaced or truncated the file. */
  isLost?: true
}

/** The place at which the intact part of a log ends, if its files go on beyond it. */
export interface LogFault {
  readonly file: string
  readonly offset: number
  /** The number of bytes from there on, in this segment and in later ones. */
  readonly bytes: number
  /**
   * True if nothing after the fault had been synced, so that a crash explains it. Otherwise records that were on disk
   * are lost.
   */
  readonly isTorn: boolean
}

export interface LogScan {
  /** The header of the first intact file, with the version of the last of `segments`. Undefined without one. */
  readonly header: FileHeader | undefined
  readonly segments: readonly Segment[]
  /** From the oldest to the newest. */
  readonly checkpoints: readonly number[]
  readonly last: number
  readonly fault: LogFault | undefined
  /** Files that the log does not need: later segments after a fault, and unfinished checkpoints. */
  readonly surplus: readonly string[]
  readonly rotated: readonly RotatedFile[]
  /** The directory has format 9, or its migration has begun. A directory without segments is new, and counts too. */
  readonly isMigrated: boolean
  /** The guard is intact. A job for `*.log` files may have deleted or emptied it. */
  readonly hasGuard: boolean
}

/** Learns where the blocks of a log lie. */
export interface ScanIndex {
  /** Called before the first block. @param first  the first record of the oldest segment */
  begin(first: number, salt: number): Promise<void>
  add(segment: Segment, offset: number, block: Block): void
}

/**
 * Reads a log and checks every block, but changes nothing.
 * @param visit  called for each good block, in sequence
 * @param group  the name of the group, or undefined to accept any
 * @throws TuttiError  ERR_TUTTI_UNSUPPORTED if a later release has written the log, ERR_TUTTI_OPTION if it belongs to
 *   another group
 */
export async function scanLog(
  disk: Disk,
  visit: (block: Block) => void,
  group?: string,
  index?: ScanIndex,
): Promise<LogScan> {
  const entries = await disk.list()
  const files = numbered(entries, 'segment')
  const checkpoints = numbered(entries, 'checkpoint').map(({ first }) => first)
  const headers: (FileHeader | undefined)[] = []
  for (const { name } of files) headers.push(await headerOf(disk, name))
  const good = headers.filter(each => each !== undefined)
  const header = good.at(0)
  if (header !== undefined && group !== undefined && header.group !== group) {
    throw optionError(`${disk.path} has the log of the group "${header.group}", not "${group}".`)
  }
  refuseTwoLogs(disk, files, headers)
  const hasGuardFile = entries.some(({ name }) => name === GUARD)
  const hasGuard = hasGuardFile && (await isGuardIntact(disk))
  const isMigrated = hasGuard || files.length === 0 || files.some(({ name }) => !hasFormerName(name))
  const segments: Segment[] = []
  let next = files[0]?.first ?? 1
  let fault = missingBegin(files, checkpoints, isMigrated)
  if (hasGuardFile && files.length === 0) fault ??= { file: GUARD, offset: 0, bytes: 0, isTorn: false }
  if (header !== undefined) await index?.begin(next, header.salt)
  for (const [i, { name, first, bytes }] of files.entries()) {
    if (fault !== undefined) break
    // The records before this segment are missing, so the fault lies at the end of the one before.
    if (first !== next) {
      fault = await judge(disk, files, i - 1, files[i - 1].bytes, header, next)
      break
    }
    if (headers[i]?.first !== first) {
      fault = await judge(disk, files, i, 0, header, next)
      break
    }
    const segment = { name, first, bytes: FILE_HEADER_BYTES }
    segments.push(segment)
    for await (const block of blocksIn(disk, name, header!.salt, () => bytes)) {
      if (block.first !== next) break
      next += block.records.length
      index?.add(segment, segment.bytes, block)
      segment.bytes += block.bytes
      visit(block)
    }
    // Before 0.6: a write that met a full disk could be repeated in a new segment. No record is missing then.
    if (segment.bytes < bytes && headers[i + 1]?.first !== next) {
      fault = await judge(disk, files, i, segment.bytes, header, next)
      break
    }
  }
  if (fault?.isTorn !== false) fault = (await misfit(disk, checkpoints.at(-1), segments.at(-1), next)) ?? fault
  const kept = new Set(segments.map(({ name }) => name))
  const isSurplus = (name: string) =>
    name === REMOVED_DRAFT ||
    name === GUARD_DRAFT ||
    name === KEPT_DRAFT ||
    (name.endsWith('.tmp') && numberIn('checkpoint', name.slice(0, -'.tmp'.length)) !== undefined) ||
    (numberIn('segment', name) !== undefined && !kept.has(name))
  const surplus = entries.map(({ name }) => name).filter(isSurplus)
  const current = header && { ...header, version: (headers[segments.length - 1] ?? header).version }
  const rotated = rotatedFiles(entries)
  return { header: current, segments, checkpoints, last: next - 1, fault, surplus, rotated, isMigrated, hasGuard }
}

/** A cleanup job may delete the guard at any time. */
async function isGuardIntact(disk: Disk): Promise<boolean> {
  try {
    return (await headerOf(disk, GUARD)) !== undefined
  } catch (error) {
    if (isGone(error)) return false
    throw error
  }
}

/**
 * Without the guard, release 0.10 begins a second log beside the `*.seg` files. The scan would take the files of one
 * of them for a torn tail of the other, and they would be deleted.
 */
function refuseTwoLogs(disk: Disk, files: readonly NumberedFile[], headers: readonly (FileHeader | undefined)[]): void {
  const all = files.map((file, i) => ({ ...file, salt: headers[i]?.salt }))
  for (const former of all.filter(({ name }) => hasFormerName(name))) {
    const rival = all.find(
      ({ name, first, salt }) =>
        !hasFormerName(name) &&
        (first === former.first || (salt !== undefined && former.salt !== undefined && salt !== former.salt)),
    )
    if (rival === undefined) continue
    throw new TuttiError(
      'ERR_TUTTI_LOG_CORRUPT',
      `${disk.path} has the segments of two logs, such as ${former.name} and ${rival.name}. ` +
        'If tutti 0.10 has started there by mistake, move the *.log files out of the directory.',
    )
  }
}

/**
 * The newest checkpoint must be the one that its name says, and its records were synced before it.
 * @param next  the number after the last record
 */
async function misfit(
  disk: Disk,
  checkpoint: number | undefined,
  last: Segment | undefined,
  next: number,
): Promise<LogFault | undefined> {
  if (checkpoint === undefined) return undefined
  if (checkpoint >= next)
    return { file: last?.name ?? fileName('segment', next), offset: last?.bytes ?? 0, bytes: 0, isTorn: false }
  const file = fileName('checkpoint', checkpoint)
  const { first = checkpoint } = (await headerOf(disk, file)) ?? {}
  return first === checkpoint ? undefined : { file, offset: 0, bytes: 0, isTorn: false }
}

/** Only a checkpoint makes older segments unnecessary, and no checkpoint replaces the last one. */
function missingBegin(
  files: readonly NumberedFile[],
  checkpoints: readonly number[],
  isMigrated: boolean,
): LogFault | undefined {
  const covered = checkpoints.at(-1) ?? 0
  const begin = files[0]?.first ?? 0
  if (files.length === 0 ? covered === 0 : begin <= covered + 1) return undefined
  return { file: isMigrated ? fileName('segment', 1) : formerName(1), offset: 0, bytes: 0, isTorn: false }
}

type NumberedFile = { readonly name: string; readonly first: number; readonly bytes: number }

export const numbered = (
  entries: readonly { readonly name: string; readonly bytes: number }[],
  kind: 'segment' | 'checkpoint',
): NumberedFile[] =>
  entries
    .map(({ name, bytes }) => ({ name, bytes, first: numberIn(kind, name) ?? -1 }))
    .filter(({ first }) => first >= 0)
    .sort((a, b) => a.first - b.first)

async function headerOf(disk: Disk, name: string): Promise<FileHeader | undefined> {
  const header = decodeFileHeader(await disk.read(name, 0, FILE_HEADER_BYTES))
  if (header !== undefined && header.version > LOG_VERSION_MAX) {
    throw new TuttiError(
      'ERR_TUTTI_UNSUPPORTED',
      `${disk.path}/${name} has version ${header.version} of the log's format, and this release reads up to version ${LOG_VERSION_MAX}: update tutti.`,
    )
  }
  return header
}

/**
 * Decides whether a fault is a torn tail or corruption. Blocks are written in sequence, and each one states which
 * records were on disk by then. So records are lost if a block after the fault states that the first missing record was
 * synced.
 * @param next  the first record that is missing
 */
async function judge(
  disk: Disk,
  files: readonly NumberedFile[],
  i: number,
  offset: number,
  header: FileHeader | undefined,
  next: number,
): Promise<LogFault> {
  const bytes = files.slice(i).reduce((sum, file) => sum + file.bytes, -offset)
  const fault = { file: files[i].name, offset, bytes }
  // The header is on disk before the first block is written, so a crash cannot damage the header of a longer file.
  const hasBadHeader = offset === 0 && files[i].bytes > FILE_HEADER_BYTES
  if (hasBadHeader || header === undefined) return { ...fault, isTorn: !hasBadHeader }
  for (const [k, { name, bytes }] of files.slice(i).entries()) {
    const content = await disk.read(name, 0, bytes)
    const from = k === 0 ? Math.max(offset, FILE_HEADER_BYTES) : FILE_HEADER_BYTES
    for (const block of validBlocks(content, from, header.salt)) {
      if (block.synced >= next) return { ...fault, isTorn: false }
    }
  }
  return { ...fault, isTorn: true }
}
