import { type InRoom, isFullError, naming, type StartTimer } from './disk.js'
import type { TimedDisk } from './timed-disk.js'

const RESERVE_NAME = 'reserve'
const ZEROS = new Uint8Array(65_536)
const RETRY_MS = 1_000

/** Handles a full disk: gives up the reserve, tries again, and recreates the reserve once there is room. */
export class DiskReserve {
  /** How often a write is tried, once every RETRY_MS, if the disk is still full after the reserve has been given up. */
  retriesMax = 30
  readonly #disk: TimedDisk
  readonly #timer: StartTimer
  readonly #reserveBytes: number
  readonly #inRoom: InRoom
  readonly #onChange: (isFull: boolean) => void
  #isFull = false
  #hasReserve = false
  /** The number of writes that wait for disk space. That space must not go to the reserve. */
  #waiting = 0
  #isClosed = false
  /** Cancels the next attempt to recreate the reserve. */
  #cancel = () => {}
  #refilling = Promise.resolve()

  /**
   * @param reserveBytes  a multiple of 64 KiB
   * @param inRoom  makes room in other ways, before the disk counts as full
   */
  constructor(
    disk: TimedDisk,
    timer: StartTimer,
    reserveBytes: number,
    inRoom: InRoom,
    onChange: (isFull: boolean) => void,
  ) {
    this.#disk = disk
    this.#timer = timer
    this.#reserveBytes = reserveBytes
    this.#inRoom = inRoom
    this.#onChange = onChange
  }

  /** Creates the reserve, or uses the one that exists. */
  async start(): Promise<void> {
    const entries = await this.#disk.list()
    this.#hasReserve = entries.some(({ name, bytes }) => name === RESERVE_NAME && bytes === this.#reserveBytes)
    if (!this.#hasReserve) await this.#refill()
    if (!this.#hasReserve) this.#becomeFull()
  }

  /** Another program may have deleted the reserve. */
  async restore(): Promise<void> {
    if (!this.#isFull && !this.#isClosed) await this.start()
  }

  /**
   * Repeats `write` until it finds room. Rejects with its error if that takes too long, and at once with any other
   * error.
   * @param isNeeded  false ends the wait
   */
  async fit<T>(write: () => Promise<T>, isNeeded = (): boolean => true): Promise<T> {
    try {
      return await this.#inRoom(write)
    } catch (error) {
      this.#waiting++
      return await this.#disk.time(this.#retry(write, error, isNeeded)).finally(() => this.#waiting--)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel()
    await this.#refilling
  }

  /** @param failure  the error of the first attempt */
  async #retry<T>(write: () => Promise<T>, failure: unknown, isNeeded: () => boolean): Promise<T> {
    for (let attempts = 0, error = failure; ;) {
      if (!isFullError(error)) throw error
      this.#becomeFull()
      await this.#refilling
      if (this.#hasReserve) {
        this.#hasReserve = false
        await this.#disk.remove(RESERVE_NAME)
      } else if (this.#isClosed || !isNeeded() || ++attempts > this.retriesMax) throw error
      else await new Promise<void>(resolve => void this.#timer(RETRY_MS, resolve))
      try {
        return await this.#inRoom(write)
      } catch (next) {
        error = next
      }
    }
  }

  #becomeFull(): void {
    if (this.#isFull || this.#isClosed) return
    this.#isFull = true
    this.#onChange(true)
    this.#refillLater()
  }

  #refillLater(): void {
    this.#cancel = this.#timer(RETRY_MS, () => {
      this.#refilling = this.#waiting > 0 ? Promise.resolve() : this.#refill()
      void this.#refilling.then(() => {
        if (this.#isClosed) return
        if (!this.#hasReserve) return this.#refillLater()
        this.#isFull = false
        this.#onChange(false)
      })
    })
  }

  async #refill(): Promise<void> {
    try {
      const file = await this.#inRoom(() => this.#disk.open(RESERVE_NAME, 0))
      try {
        await this.#inRoom(() => file.write(Array(this.#reserveBytes / ZEROS.length).fill(ZEROS), 0))
        this.#hasReserve = true
      } finally {
        await file.close()
      }
    } catch {
      // The disk is still full, or has a fault that the next write of a record will report.
      await naming(this.#disk, RESERVE_NAME, () => this.#disk.remove(RESERVE_NAME)).catch(() => {})
    }
  }
}
