import type { LogEntry } from '../base/ports.js'
import type { BlockPlace } from './archive/span-index.js'
import { BLOCK_HEADER_BYTES, type EncodedBlock, encodeBlock } from './block.js'
import {
  type Disk,
  type DiskFile,
  type FileCheck,
  type FileLoss,
  isFullError,
  isGone,
  logError,
  naming,
  removeIfPresent,
} from './disk.js'
import type { HeaderPlace } from './file-watch.js'
import type { Segment } from './scan.js'
import { encodeFileHeader, FILE_HEADER_BYTES, type FileKind, fileName, formerName, hasFormerName } from './segment.js'

/** Number of full segments that may wait for their sync. Beyond that, the next segment waits too. */
const FULL_MAX = 2
/** A smaller segment is not worth ending early. */
const SEGMENT_BYTES_MIN = 262_144

/** The parts of the header that all files of a log share. */
export interface LogIdentity {
  /** Name of the group. */
  readonly group: string
  readonly salt: number
  readonly version: number
}

interface OpenFile {
  readonly segment: Segment
  readonly file: DiskFile
  /** The offset of the last header that was written before the last sync, if there was one. */
  syncedHeaderAt?: number
}

const checkOf = ({ segment, syncedHeaderAt = 0 }: OpenFile, bytes = segment.bytes): FileCheck => ({
  name: segment.name,
  bytes,
  headerAt: syncedHeaderAt,
})

/** The segments of a log, of which the last is being written. */
export class SegmentFiles {
  /** From the oldest to the newest, and never empty. */
  readonly segments: Segment[]
  /** For the header of each new file. */
  readonly identity: LogIdentity
  /** A sync has found that its segment is lost. Called before that sync resolves. */
  onLossFound: ((name: string, loss: FileLoss) => void) | undefined
  readonly #disk: Disk
  /**
   * The current segment has another version than `identity`. It keeps that version until a record is written, so a log
   * that is only read, or that its member refuses, does not change its format.
   */
  #isOutdated: boolean
  readonly #segmentBytes: number
  #current: OpenFile
  /** Full segments, open until their sync. */
  readonly #full: OpenFile[] = []
  #isEnding = false
  /** The offset of the last header in the current segment. */
  #lastHeaderAt = 0
  /** The block of which a failed write may have left a part. Only the same block, in the same place, covers that. */
  #torn: EncodedBlock | undefined
  #onSync: (() => void) | undefined
  /** Ends when no segment is being created or renamed. */
  #idle: Promise<unknown> = Promise.resolve()

  /**
   * @param file  the last of `segments`, open for writing
   * @param fileVersion  the version in the header of that file
   */
  constructor(
    disk: Disk,
    identity: LogIdentity,
    segmentBytes: number,
    segments: Segment[],
    file: DiskFile,
    fileVersion = identity.version,
  ) {
    this.#disk = disk
    this.identity = identity
    this.#isOutdated = fileVersion !== identity.version
    this.#segmentBytes = segmentBytes
    this.segments = segments
    this.#current = { segment: segments.at(-1)!, file }
  }

  /** Whether a full segment waits for its sync, which every sync level requires. */
  get isSyncDue(): boolean {
    return this.#full.length > 0
  }

  /** The next block begins a new segment. Only whole files are deleted, so segments should end near checkpoints. */
  endSegment(): void {
    this.#isEnding = this.segments.at(-1)!.bytes >= SEGMENT_BYTES_MIN
  }

  get lastHeader(): HeaderPlace {
    return { name: this.#current.segment.name, at: this.#lastHeaderAt }
  }

  get lastBlock(): BlockPlace {
    const { segment } = this.#current
    return { segment, offset: this.#lastHeaderAt, bytes: segment.bytes - this.#lastHeaderAt }
  }

  /** Whether the file of the current segment is lost, so that any further block begins a new one. */
  get isAbandoned(): boolean {
    return this.#current.segment.isLost === true
  }

  onLost(name: string): void {
    for (const segment of this.segments) if (segment.name === name) segment.isLost = true
  }

  /**
   * Deletes the last lost segment and all before it. Call it in a turn. Resolves to false, and does nothing, if the
   * records from number `from` on are neither in the remaining segments nor spare.
   * @param spare  returns the records that the remaining segments lack
   */
  async dropLost(from: number, spare: (end: number) => readonly LogEntry[] | undefined): Promise<boolean> {
    const needed = this.segments.map(segment => ({ ...segment }))
    const sizes = new Map((await this.#disk.list()).map(({ name, bytes }) => [name, bytes]))
    for (const { name, bytes } of needed) if ((sizes.get(name) ?? 0) < bytes) this.onLost(name)
    if (this.isAbandoned) return false
    const count = this.segments.findLastIndex(({ isLost }) => isLost) + 1
    const entries = spare(this.segments[count].first)
    if (entries === undefined) return false
    for (const segment of this.segments.slice(0, count)) {
      segment.isLost = true
      await removeIfPresent(this.#disk, segment.name)
    }
    const rewritten = entries.length > 0 ? [await this.#writeSegment(from, entries)] : []
    this.segments.splice(0, count, ...rewritten)
    return true
  }

  async #writeSegment(first: number, entries: readonly LogEntry[]): Promise<Segment> {
    const name = this.#nameOf(first)
    const { pieces, bytes } = encodeBlock(entries, first, first - 1, this.identity.salt)
    // An earlier attempt may have left the file.
    await removeIfPresent(this.#disk, name)
    const file = await createFile(this.#disk, name, 'segment', first, this.identity)
    await file
      .write(pieces, FILE_HEADER_BYTES)
      .then(() => file.sync())
      .finally(() => file.close())
    return { name, first, bytes: FILE_HEADER_BYTES + bytes }
  }

  #nameOf(first: number): string {
    return hasFormerName(this.#current.segment.name) ? formerName(first) : fileName('segment', first)
  }

  /**
   * Writes a block that begins with record `first`. If the disk is full, it rejects with the error of the system, and
   * the caller may try the same block again.
   * @param willSync  a call of `sync` follows
   */
  async write(block: EncodedBlock, first: number, willSync: boolean): Promise<void> {
    if (block !== this.#torn) await this.#chooseSegment(block, first)
    this.#torn = undefined
    const segment = this.segments.at(-1)!
    const check = willSync ? checkOf(this.#current, segment.bytes + block.bytes) : undefined
    try {
      await this.#current.file.write(block.pieces, segment.bytes, check)
    } catch (error) {
      this.#torn = block
      throw isFullError(error) ? error : logError(this.#disk, segment.name, error)
    }
    this.#lastHeaderAt = segment.bytes
    segment.bytes += block.bytes
  }

  /** Syncs everything that is written now. One call at a time. */
  async sync(): Promise<void> {
    const [current, headerAt] = [this.#current, this.#lastHeaderAt]
    try {
      for (const full of [...this.#full]) {
        await this.#syncFile(full)
        await full.file.close()
        this.#full.shift()
      }
      await this.#syncFile(current)
      current.syncedHeaderAt = headerAt
    } finally {
      this.#onSync?.()
    }
  }

  async #syncFile(open: OpenFile): Promise<void> {
    const check = checkOf(open)
    const loss = await naming(this.#disk, check.name, () => open.file.sync(check))
    if (loss !== undefined && !open.segment.isLost) this.onLossFound?.(check.name, loss)
  }

  /** Runs `act` while no segment is being created or renamed. */
  inTurn<T>(act: () => Promise<T>): Promise<T> {
    const done = this.#idle.then(act)
    this.#idle = Promise.allSettled([done])
    return done
  }

  /** Reads from a segment, which may get its new name meanwhile. */
  async read(segment: Segment, at: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    const { name } = segment
    try {
      return await this.#disk.read(name, at, length, into)
    } catch (error) {
      if (isGone(error) && hasFormerName(name)) await this.#idle
      if (segment.name === name) throw error
      return this.#disk.read(segment.name, at, length, into)
    }
  }

  /** Call this only when no other call is under way. */
  async close(): Promise<void> {
    for (const { file } of [...this.#full, this.#current]) await file.close()
  }

  async #chooseSegment(block: EncodedBlock, first: number): Promise<void> {
    const { bytes, first: begin } = this.segments.at(-1)!
    const isFull = bytes + block.bytes > this.#segmentBytes || (this.#isEnding && block.bytes > BLOCK_HEADER_BYTES)
    const isOutdated = this.#isOutdated && block.bytes > BLOCK_HEADER_BYTES
    if (this.isAbandoned || ((isFull || isOutdated) && first > begin)) await this.inTurn(() => this.#roll(first))
    else if (isOutdated) await this.inTurn(() => this.#rewriteHeader(first))
  }

  /** The current segment has no record yet, so it can begin again. */
  async #rewriteHeader(first: number): Promise<void> {
    const { segment, file } = this.#current
    const { name } = segment
    segment.bytes = FILE_HEADER_BYTES
    this.#lastHeaderAt = 0
    const emptied = await naming(this.#disk, name, () => this.#disk.open(name, FILE_HEADER_BYTES))
    try {
      await naming(this.#disk, name, () => emptied.sync())
      await file.write([encodeFileHeader({ ...this.identity, kind: 'segment', first })], 0)
      await naming(this.#disk, name, () => emptied.sync())
      this.#isOutdated = false
    } catch (error) {
      throw isFullError(error) ? error : logError(this.#disk, name, error)
    } finally {
      await emptied.close()
    }
  }

  async #roll(first: number): Promise<void> {
    if (this.#full.length >= FULL_MAX) {
      await new Promise<void>(resolve => {
        this.#onSync = resolve
      })
    }
    const name = this.#nameOf(first)
    // A lost segment without records begins again under its name.
    const isAgain = first === this.#current.segment.first
    if (isAgain) await removeIfPresent(this.#disk, name)
    const file = await createFile(this.#disk, name, 'segment', first, this.identity).catch(async error => {
      // The next attempt may follow the migration. Beside the new name, this one would look like a second log.
      if (isFullError(error) && hasFormerName(name)) await removeIfPresent(this.#disk, name)
      if (!isGone(error)) throw error
    })
    // The directory is gone. The open file keeps the member running, whose memory may hold the last copy of the data.
    if (file === undefined) return
    this.#isEnding = this.#isOutdated = false
    this.#lastHeaderAt = 0
    this.#full.push(this.#current)
    this.#current = { segment: { name, first, bytes: FILE_HEADER_BYTES }, file }
    if (isAgain) this.segments.pop()
    this.segments.push(this.#current.segment)
  }
}

/**
 * Creates a file and its header, which are on disk when it resolves. Rejects with the error of the system if the disk
 * is full.
 */
export async function createFile(
  disk: Disk,
  name: string,
  kind: FileKind,
  first: number,
  { group, salt, version }: LogIdentity,
): Promise<DiskFile> {
  // An earlier attempt on a full disk may have left a header, but nothing more.
  if (kind === 'segment' && (await disk.list()).some(entry => entry.name === name && entry.bytes > FILE_HEADER_BYTES))
    throw logError(disk, name, 'the file exists already, and is not part of this log')
  const file = await disk.open(name, 0)
  try {
    await file.write([encodeFileHeader({ kind, version, group, salt, first })], 0)
    await naming(disk, name, () => file.sync())
    await naming(disk, name, () => disk.sync())
    return file
  } catch (error) {
    await file.close()
    throw isFullError(error) ? error : logError(disk, name, error)
  }
}
