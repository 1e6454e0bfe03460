import { invariant } from '../base/errors.js'
import type { LogEntry, LogHandler } from '../base/ports.js'
import type { BlockPlace } from './archive/span-index.js'
import { encodeBlock } from './block.js'
import { DamagedLogs } from './damaged-logs.js'
import { BACKLOG_BYTES, type InRoom, logError, type StartTimer } from './disk.js'
import { DiskReserve } from './disk-reserve.js'
import type { SegmentFiles } from './segment-files.js'
import type { TimedDisk } from './timed-disk.js'

/**
 * When a member syncs its log besides the syncs that are requested. 'always': after each block. 'interval': every 200
 * ms. 'never': only when a segment is full.
 */
export type SyncLevel = 'always' | 'interval' | 'never'

export interface WriterSettings {
  readonly sync: SyncLevel
  /**
   * Room that the log keeps on its disk, so that votes can still be written when the disk is full. A multiple of 64
   * KiB. Default: 8 MiB.
   */
  readonly reserveBytes?: number
}

const RESERVE_BYTES = 8_388_608
const INTERVAL_MS = 200
/** How long a finished sync waits for a block in which it can be recorded. After that, an empty block records it. */
const MARK_MS = 50
/** Entries that wait for the same write go into one block up to this size. */
const BLOCK_BYTES_MAX = 1_048_576

/** The archive of a log, as its writer sees it. */
export interface WriterArchive {
  readonly fit: InRoom
  /** @param first  the number of the first entry */
  onBlock(place: BlockPlace, first: number, entries: readonly LogEntry[]): void
}

interface Append {
  readonly entries: readonly LogEntry[]
  readonly bytes: number
  readonly sync: boolean
}

/**
 * Writes records in blocks, one write and one sync at a time. Records that arrive during a write go into the next
 * block, and one sync covers everything that was written before it (group commit).
 */
export class LogWriter {
  readonly room: DiskReserve
  readonly damagedLogs: DamagedLogs
  /** Makes room with the files that the log can do without, but does not wait for room. */
  readonly inRoom: InRoom
  readonly #archive: WriterArchive | undefined
  readonly #disk: TimedDisk
  readonly #files: SegmentFiles
  readonly #timer: StartTimer
  readonly #level: SyncLevel
  readonly #salt: number
  #handler: LogHandler | undefined
  #queue: Append[] = []
  /**
   * Numbers of the last records that were appended, written and synced, and of the last one that a block records as
   * synced.
   */
  #last: number
  #written: number
  #synced: number
  #marked = 0
  #isMarkDue = false
  #isSyncDue = false
  /** The loops that write and sync, and the promises that end with them. */
  #isWriting = false
  #isSyncing = false
  #writing = Promise.resolve()
  #syncing = Promise.resolve()
  #cancelInterval: (() => void) | undefined
  #cancelMark = () => {}
  #syncWaits: { readonly upTo: number; readonly resolve: () => void; readonly reject: (error: Error) => void }[] = []
  #failure: Error | undefined
  #isClosed = false

  /** @param last  number of the last record in the log, which is synced */
  constructor(
    disk: TimedDisk,
    files: SegmentFiles,
    timer: StartTimer,
    { sync, reserveBytes }: WriterSettings,
    salt: number,
    last: number,
    archive?: WriterArchive,
  ) {
    this.#archive = archive
    this.#disk = disk
    this.#files = files
    this.#timer = timer
    this.#level = sync
    this.#salt = salt
    this.#last = last
    this.#written = last
    this.#synced = last
    this.damagedLogs = new DamagedLogs(disk)
    this.inRoom = write => this.damagedLogs.fit(archive === undefined ? write : () => archive.fit(write))
    const onFull = (isFull: boolean): void => this.#handler?.full(isFull)
    this.room = new DiskReserve(disk, timer, reserveBytes ?? RESERVE_BYTES, this.inRoom, onFull)
  }

  get last(): number {
    return this.#last
  }

  get written(): number {
    return this.#written
  }

  start(handler: LogHandler): void {
    this.#handler = handler
    this.#disk.onStall = ms => handler.stalled?.(ms)
    this.damagedLogs.handler = handler.damagedLogs
    if (handler.stalled !== undefined) this.room.retriesMax = Number.POSITIVE_INFINITY
    else if (handler.failsWhenFull) this.room.retriesMax = 0
    this.room.start().catch(error => this.fail(error))
    // With this block after it, a damaged last block does not look like a torn write at the next start.
    this.#markSoon()
  }

  append(entries: readonly LogEntry[], sync: boolean): number {
    this.#last += entries.length
    if (this.#failure !== undefined || this.#isClosed || (entries.length === 0 && !sync)) return this.#last
    this.#queue.push({ entries, bytes: bytesOf(entries), sync: sync || this.#level === 'always' })
    this.#write()
    return this.#last
  }

  /** Resolves when every record up to `upTo` is on disk. */
  syncTo(upTo: number): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    if (upTo <= this.#synced) return Promise.resolve()
    const done = new Promise<void>((resolve, reject) => this.#syncWaits.push({ upTo, resolve, reject }))
    this.#sync()
    return done
  }

  /**
   * The current segment is lost, so a block begins a new one at once. It also shows the next start that records are
   * missing before it.
   */
  abandonSegment(): void {
    this.#isMarkDue = true
    this.#write()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancelInterval?.()
    await this.room.close()
    while (this.#isWriting) await this.#writing
    this.#sync()
    while (this.#isSyncing) await this.#syncing
    this.#cancelMark()
    if (this.#marked < this.#synced) {
      this.#isMarkDue = true
      this.#write()
      await this.#writing
    }
    await this.#files.close()
    this.#handler = undefined
  }

  #write(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#writing = this.#writeAll()
  }

  async #writeAll(): Promise<void> {
    try {
      while (this.#failure === undefined && (this.#queue.length > 0 || this.#isMarkDue)) await this.#writeBlock()
    } catch (error) {
      this.fail(error)
    }
    this.#isWriting = false
  }

  async #writeBlock(): Promise<void> {
    const hasBacklog = this.#queue.reduce((sum, { bytes }) => sum + bytes, 0) >= BACKLOG_BYTES
    // A short block shares its trip to the disk with its sync, which cannot begin before the last one has ended. Even
    // without that one, the turn ends first, and may ask for a sync.
    if (this.#disk.isSerial && !hasBacklog) await this.#syncing
    if (this.#failure !== undefined) return
    const { entries, sync } = this.#take()
    // A request for a sync needs no block of its own.
    if (entries.length === 0 && !this.#isMarkDue) return this.#sync()
    const first = this.#written + 1
    const marked = this.#synced
    const block = encodeBlock(entries, first, marked, this.#salt)
    this.#isMarkDue = false
    await this.room.fit(() => this.#files.write(block, first, sync && !hasBacklog))
    this.#archive?.onBlock(this.#files.lastBlock, first, entries)
    this.#marked = marked
    this.#written += entries.length
    this.#checkOrder()
    if (entries.length > 0) this.#handler?.written(this.#written)
    if (sync || this.#files.isSyncDue || this.#syncWaits.length > 0) this.#sync()
    else if (entries.length > 0 && this.#level === 'interval') this.#syncSoon()
  }

  /** Takes the entries of the next block from the queue. */
  #take(): { entries: readonly LogEntry[]; sync: boolean } {
    let count = 0
    for (let bytes = 0; count < this.#queue.length; count++) {
      bytes += this.#queue[count].bytes
      if (count > 0 && bytes > BLOCK_BYTES_MAX) break
    }
    const appends = this.#queue.splice(0, count)
    const entries = count === 1 ? appends[0].entries : appends.flatMap(append => append.entries)
    return { entries, sync: appends.some(append => append.sync) }
  }

  #sync(): void {
    this.#isSyncDue = true
    if (this.#isSyncing) return
    this.#isSyncing = true
    this.#syncing = this.#syncAll()
  }

  async #syncAll(): Promise<void> {
    try {
      while (this.#isSyncDue && this.#failure === undefined) {
        this.#isSyncDue = false
        const upTo = this.#written
        if (upTo === this.#synced && !this.#files.isSyncDue) continue
        await this.#files.sync()
        if (upTo > this.#synced) this.#onSynced(upTo)
      }
    } catch (error) {
      this.fail(error)
    }
    this.#isSyncing = false
  }

  #onSynced(upTo: number): void {
    if (this.#failure !== undefined) return
    this.#synced = upTo
    this.#checkOrder()
    this.#handler?.synced(upTo)
    for (const { resolve } of this.#syncWaits.filter(wait => wait.upTo <= upTo)) resolve()
    this.#syncWaits = this.#syncWaits.filter(wait => wait.upTo > upTo)
    this.#markSoon()
  }

  #checkOrder(): void {
    invariant(this.#marked <= this.#synced, 'a block marks only synced records')
    invariant(this.#synced <= this.#written && this.#written <= this.#last, 'synced <= written <= last')
  }

  #syncSoon(): void {
    this.#cancelInterval ??= this.#timer(INTERVAL_MS, () => {
      this.#cancelInterval = undefined
      this.#sync()
    })
  }

  #markSoon(): void {
    this.#cancelMark()
    if (this.#isClosed) return
    this.#cancelMark = this.#timer(MARK_MS, () => {
      if (this.#marked === this.#synced) return
      this.#isMarkDue = true
      this.#write()
    })
  }

  /**
   * The system may have dropped data that it could not write, and a later sync would succeed without it. So nothing is
   * retried.
   */
  fail(cause: unknown): void {
    if (this.#failure !== undefined) return
    const error = logError(this.#disk, this.#files.segments.at(-1)!.name, cause)
    this.#failure = error
    this.#queue = []
    for (const { reject } of this.#syncWaits.splice(0)) reject(error)
    this.#cancelInterval?.()
    this.#handler?.failed(error)
  }
}

function bytesOf(entries: readonly LogEntry[]): number {
  let bytes = 0
  for (const { body } of entries) for (const piece of body) bytes += piece.length
  return bytes
}
