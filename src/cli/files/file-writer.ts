import type { FileHandle } from 'node:fs/promises'
import { Writable } from 'node:stream'
import type { DiskWatchdog } from './disk-watchdog.js'

export const WRITE_BYTES = 524_288
const STEP_BYTES_MIN = 262_144
const STEP_BYTES_MAX = 67_108_864
/** One quick step proves little about the disk. */
const STEP_GROWTH_MAX = 4
const STEPS_PER_TIMEOUT = 8

type Done = (error?: Error) => void

/**
 * Writes a file, and finishes when it is on disk. It syncs in steps that take a fraction of the timeout. A single sync
 * at the end can take minutes on a slow disk behind a large cache, and would look like a hung disk.
 */
export class FileWriter extends Writable {
  readonly #disk: DiskWatchdog
  readonly #file: FileHandle
  readonly #stepMs: number
  #stepBytes = STEP_BYTES_MIN
  #unsyncedBytes = 0
  #lastBytesPerMs = Infinity
  /** The sync of the previous step, which runs while the current step is written. */
  #syncing = Promise.resolve()

  constructor(disk: DiskWatchdog, file: FileHandle, timeoutMs: number) {
    super({ highWaterMark: 2 * WRITE_BYTES })
    this.#disk = disk
    this.#file = file
    this.#stepMs = timeoutMs / STEPS_PER_TIMEOUT
  }

  override _writev(chunks: { chunk: Buffer }[], done: Done): void {
    this.#write(Buffer.concat(chunks.map(({ chunk }) => chunk))).then(() => done(), done)
  }

  override _final(done: Done): void {
    this.#syncing.then(() => this.#disk.watch(this.#file.sync())).then(() => done(), done)
  }

  async #write(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      if (this.#unsyncedBytes >= this.#stepBytes) {
        await this.#syncing
        this.#syncing = this.#sync(this.#unsyncedBytes)
        this.#syncing.catch(error => this.destroy(error))
        this.#unsyncedBytes = 0
      }
      const length = Math.min(STEP_BYTES_MIN, bytes.length - at)
      const { bytesWritten } = await this.#disk.watch(this.#file.write(bytes, at, length))
      at += bytesWritten
      this.#unsyncedBytes += bytesWritten
    }
  }

  async #sync(bytes: number): Promise<void> {
    const startMs = performance.now()
    await this.#disk.watch(this.#file.datasync())
    const bytesPerMs = bytes / (performance.now() - startMs)
    // A sync looks quick if the previous one has also flushed its bytes. So the slower of the two counts.
    const fittingBytes = Math.min(bytesPerMs, this.#lastBytesPerMs) * this.#stepMs
    this.#lastBytesPerMs = bytesPerMs
    this.#stepBytes = Math.max(STEP_BYTES_MIN, Math.min(STEP_BYTES_MAX, bytes * STEP_GROWTH_MAX, fittingBytes))
  }
}
