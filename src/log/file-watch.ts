import { CHECKED_BYTES, type Disk, type FileLoss, isGone, type StartTimer } from './disk.js'

const POLL_MS = 1_000

/** A file that the log needs, and the number of bytes that it has at least. */
export interface WatchedFile {
  readonly name: string
  readonly bytes: number
}

/** The start of a header, which is never all zeros. */
export interface HeaderPlace {
  readonly name: string
  readonly at: number
}

export interface WatchedLog {
  /** The last one is the segment that is being written. */
  files(): readonly WatchedFile[]
  /** The header that was written last. */
  lastHeader(): HeaderPlace
  onLost(name: string, loss: FileLoss): void
  onLockLost(error: unknown): void
}

/**
 * Notices that another program has deleted, replaced or truncated a file of the log. Writes to such a file succeed,
 * because they use its descriptor. A sync checks only its own segment, and a log may go without one for long. Each poll
 * reads a few bytes of the current segment and of one other file, by name.
 * It also checks the lock, so that an idle member does not wait for its next write to notice that loss.
 */
export class FileWatch {
  readonly #disk: Pick<Disk, 'read' | 'checkLock'>
  readonly #timer: StartTimer
  readonly #log: WatchedLog
  #polls = 0
  #polling = Promise.resolve()
  #cancel = (): void => {}
  #isClosed = false

  constructor(disk: Pick<Disk, 'read' | 'checkLock'>, timer: StartTimer, log: WatchedLog) {
    this.#disk = disk
    this.#timer = timer
    this.#log = log
    this.#pollLater()
  }

  /** Resolves when no read is under way. */
  close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    return this.#polling
  }

  #pollLater(): void {
    const header = this.#log.lastHeader()
    this.#cancel = this.#timer(POLL_MS, () => {
      this.#polling = this.#poll(header)
    })
  }

  /** @param header  was written before the last poll ended */
  async #poll(header: HeaderPlace): Promise<void> {
    try {
      await this.#disk.checkLock?.()
    } catch (error) {
      return this.#log.onLockLost(error)
    }
    const files = this.#log.files()
    // A cleanup of all files shows in the segment of `header`, unless a checkpoint has replaced that meanwhile. The
    // current segment may be younger than the cleanup, so this poll reads the checkpoint, which is the first file.
    const isReplaced = !files.some(({ name }) => name === header.name)
    const other = files.length > 1 ? [files[isReplaced ? 0 : this.#polls++ % (files.length - 1)]] : []
    for (const { name, bytes } of [files.at(-1)!, ...other]) await this.#check(name, bytes - 1, 1, () => true)
    // A write to a truncated file restores its size, and leaves zeros in place of the lost bytes.
    await this.#check(header.name, header.at, CHECKED_BYTES, bytes => bytes.some(byte => byte !== 0))
    if (!this.#isClosed) this.#pollLater()
  }

  async #check(name: string, at: number, length: number, isIntact: (bytes: Uint8Array) => boolean): Promise<void> {
    if (this.#isClosed) return
    // The log itself may have deleted or shortened the file meanwhile.
    const isNeeded = (): boolean => !this.#isClosed && this.#log.files().some(f => f.name === name && f.bytes > at)
    try {
      const bytes = await this.#disk.read(name, at, length)
      if ((bytes.length === length && isIntact(bytes)) || !isNeeded()) return
      this.#log.onLost(name, 'truncated or replaced')
    } catch (error) {
      // Other errors, such as a lack of descriptors, say nothing about the file. The next poll tries again.
      if (isGone(error) && isNeeded()) this.#log.onLost(name, 'deleted')
    }
  }
}
