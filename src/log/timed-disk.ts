import type { Disk, DiskEntry, DiskFile, StartTimer } from './disk.js'

const POLL_MS = 250

/**
 * A disk that tells how long its oldest call has been under way. It times single calls, because a queue of them takes
 * long on any busy disk. It counts polls, so that a pause of the process does not look like one of the disk.
 */
export class TimedDisk implements Disk {
  /** Called at each poll while a call is late, and with 0 once no call is late. */
  onStall: (ms: number) => void = () => {}
  readonly #disk: Disk
  readonly #timer: StartTimer
  /** From the oldest to the newest, each with the number of the first poll after its start. */
  readonly #calls = new Set<{ readonly poll: number }>()
  #polls = 0
  #stalledMs = 0
  #cancelPoll: (() => void) | undefined

  constructor(disk: Disk, timer: StartTimer) {
    this.#disk = disk
    this.#timer = timer
  }

  get path(): string {
    return this.#disk.path
  }

  get isSerial(): boolean | undefined {
    return this.#disk.isSerial
  }

  list(folder?: string): Promise<readonly DiskEntry[]> {
    return this.time(this.#disk.list(folder))
  }

  folders(): Promise<readonly string[]> {
    return this.time(this.#disk.folders())
  }

  read(name: string, at: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    // It may wait behind the application's jobs, which says nothing about the disk.
    if (into !== undefined) return this.#disk.read(name, at, length, into)
    return this.time(this.#disk.read(name, at, length))
  }

  async open(name: string, bytes: number): Promise<DiskFile> {
    const file = await this.time(this.#disk.open(name, bytes))
    return {
      write: (pieces, at, check) => this.time(file.write(pieces, at, check)),
      sync: check => this.time(file.sync(check)),
      close: () => this.time(file.close()),
    }
  }

  rename(from: string, to: string): Promise<void> {
    return this.time(this.#disk.rename(from, to))
  }

  remove(name: string): Promise<void> {
    return this.time(this.#disk.remove(name))
  }

  removeFolder(folder: string, files: readonly string[]): Promise<void> {
    return this.time(this.#disk.removeFolder(folder, files))
  }

  size(name: string): Promise<number> {
    return this.time(this.#disk.size(name))
  }

  freeBytes(): Promise<number> {
    return this.time(this.#disk.freeBytes())
  }

  sync(): Promise<void> {
    return this.time(this.#disk.sync())
  }

  async release(): Promise<void> {
    try {
      await this.time(this.#disk.release())
    } finally {
      this.onStall = () => {}
      this.#cancelPoll?.()
    }
  }

  /** Counts the wait for `result` as a call. */
  time<T>(result: Promise<T>): Promise<T> {
    const call = { poll: this.#polls + 1 }
    const end = (): void => {
      this.#calls.delete(call)
      if (this.#stalledMs > 0) this.#report()
    }
    this.#calls.add(call)
    this.#pollSoon()
    result.then(end, end)
    return result
  }

  #pollSoon(): void {
    this.#cancelPoll ??= this.#timer(POLL_MS, () => {
      this.#cancelPoll = undefined
      this.#polls++
      this.#report()
      if (this.#calls.size > 0) this.#pollSoon()
    })
  }

  #report(): void {
    const [oldest] = this.#calls
    const stalledMs = Math.max(0, this.#polls - (oldest?.poll ?? this.#polls)) * POLL_MS
    if (stalledMs === this.#stalledMs) return
    this.#stalledMs = stalledMs
    this.onStall(stalledMs)
  }
}
