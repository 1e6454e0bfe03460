import { TuttiError } from '../base/errors.js'
import type { LogPort } from '../base/ports.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import {
  CHECKED_BYTES,
  type Disk,
  type DiskEntry,
  type DiskFile,
  type FileCheck,
  type FileLoss,
  type StartTimer,
} from '../log/disk.js'
import { type LogSettings, openLog } from '../log/disk-log.js'
import type { SeededRandom } from './random.js'
import { SimFile } from './sim-file.js'

export interface SimDiskOptions {
  /** A timer on simulated time, for example one built on `sim.at`. */
  readonly timer: StartTimer
  readonly random: SeededRandom
  /** The range of durations of a write or any other call, and of a sync. Defaults: [0.02, 0.2] and [0.5, 10]. */
  readonly callMs?: readonly [min: number, max: number]
  readonly syncMs?: readonly [min: number, max: number]
}

const OPTIONS = new Set(['timer', 'random', 'callMs', 'syncMs'])
const LOG_SETTINGS = new Set([
  'group',
  'isByzantine',
  'salt',
  'segmentBytes',
  'visit',
  'sync',
  'reserveBytes',
  'toleratesDamage',
])

const RESERVE_BYTES = 65_536
/** Small segments, so that a checkpoint makes some of them unnecessary. */
const SEGMENT_BYTES = 4_096

type Files = ReadonlyMap<string, SimFile>

/**
 * The disk of a simulated host, which holds the log of one member and outlives its processes. The log runs the
 * production code, and each of its steps takes simulated time, so a crash can happen between any two of them.
 */
export class SimDisk {
  /** The capacity for all files together. A write beyond it fails with ENOSPC. */
  bytesMax = Number.POSITIVE_INFINITY
  /** Each call takes this much longer, as on an overloaded disk. */
  delayMs = 0
  /** @internal Each sync takes this much longer. */
  syncDelayMs = 0
  /** Makes writes or syncs fail with EIO. */
  failing: 'write' | 'sync' | undefined
  /** Makes new writes or syncs hang forever. It is cleared when the process ends. */
  stalling: 'write' | 'sync' | undefined
  readonly #options: SimDiskOptions
  #files: Files = new Map()
  /** The directory at its last sync, and after each change since then. */
  #directories: Files[] = [this.#files]
  /** Number of changes of the directory that are on disk. */
  #synced = 0
  #mount: Mount | undefined
  #isHung = false

  constructor(options: SimDiskOptions) {
    rejectUnknownOptions('SimDisk', options, OPTIONS)
    this.#options = options
  }

  get isHung(): boolean {
    return this.#isHung
  }

  /**
   * Blocks all calls until `resume`, as a detached volume does. That includes calls in progress, and those of later
   * processes.
   */
  hang(): void {
    this.#isHung = true
  }

  /** Ends `hang`, and lets the waiting calls continue. */
  resume(): void {
    this.#isHung = false
    this.#mount?.resume()
  }

  /**
   * Opens the log, as `openFileLog` does for a real directory. To save time, its reserve is only 64 KiB, and its
   * segments are 4 KiB.
   */
  async open(settings: LogSettings): Promise<LogPort> {
    rejectUnknownOptions('disk.open', settings, LOG_SETTINGS)
    const mount = this.mount()
    try {
      return await openLog(mount, mount.timer, {
        reserveBytes: RESERVE_BYTES,
        segmentBytes: SEGMENT_BYTES,
        ...settings,
      })
    } catch (error) {
      await mount.release()
      throw error
    }
  }

  /**
   * Ends the process that uses the disk. Everything that was written survives, and perhaps part of a write in progress.
   */
  crash(): void {
    this.#mount?.stop(this.#options.random)
    this.stalling = undefined
    this.#mount = undefined
  }

  /**
   * Like `crash`, but the host also loses power. Everything that was synced survives, and a random part of the rest.
   */
  cut(): void {
    this.crash()
    const { random } = this.#options
    this.#files = random.pick(this.#directories)
    this.#directories = [this.#files]
    for (const file of this.#files.values()) file.cut(random)
  }

  /** The files, by name. */
  get files(): Files {
    return this.#files
  }

  /** Changes the directory. */
  link(change: (files: Map<string, SimFile>) => void): void {
    const files = new Map(this.#files)
    change(files)
    this.#files = files
    this.#directories.push(files)
  }

  /** Marks the first `changes` changes of the directory as being on disk. */
  sync(changes: number): void {
    this.#directories.splice(0, Math.max(0, changes - this.#synced))
    this.#synced = Math.max(this.#synced, changes)
  }

  /** Number of all changes of the directory so far. */
  get changes(): number {
    return this.#synced + this.#directories.length - 1
  }

  /** @internal Locks the directory until the result is released. */
  mount(): Mount {
    if (this.#mount !== undefined) throw new TuttiError('ERR_TUTTI_LOG_LOCKED', 'Another member uses the log.')
    this.#mount = new Mount(this, this.#options)
    return this.#mount
  }

  /** @internal */
  unmount(mount: Mount): void {
    if (this.#mount === mount) this.#mount = undefined
  }
}

interface Write {
  readonly file: SimFile
  readonly pieces: readonly Uint8Array[]
  readonly at: number
}

/** The disk as one process sees it. After the end of the process, none of its calls returns. */
class Mount implements Disk {
  readonly path = 'simulated'
  readonly #disk: SimDisk
  readonly #options: SimDiskOptions
  readonly #writes = new Set<Write>()
  /** Calls that wait for a hung disk. */
  readonly #hung: (() => void)[] = []
  #isStopped = false

  constructor(disk: SimDisk, options: SimDiskOptions) {
    this.#disk = disk
    this.#options = options
  }

  readonly timer: StartTimer = (ms, fire) =>
    this.#options.timer(ms, () => {
      if (!this.#isStopped) fire()
    })

  stop(random: SeededRandom): void {
    this.#isStopped = true
    for (const { file, pieces, at } of this.#writes) {
      const bytes = Buffer.concat(pieces)
      file.write(bytes.subarray(0, random.below(bytes.length + 1)), at)
    }
  }

  resume(): void {
    for (const begin of this.#hung.splice(0)) begin()
  }

  list(folder?: string): Promise<readonly DiskEntry[]> {
    const prefix = folder === undefined ? '' : `${folder}/`
    return this.#call(() =>
      [...this.#disk.files]
        .filter(([path]) => path.startsWith(prefix))
        .map(([path, { length }]) => ({ name: path.slice(prefix.length), bytes: length })),
    )
  }

  /** A folder exists for as long as it has files, and those are in the order of their arrival. */
  folders(): Promise<readonly string[]> {
    return this.#call(() => [...new Set([...this.#disk.files.keys()].flatMap(path => path.split('/').slice(0, -1)))])
  }

  read(name: string, at: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    return this.#call(() => {
      const bytes = this.#file(name).read(at, length)
      into?.set(bytes)
      return into?.subarray(0, bytes.length) ?? bytes
    })
  }

  open(name: string, bytes: number): Promise<DiskFile> {
    return this.#call(() => {
      if (!this.#disk.files.has(name)) this.#disk.link(files => files.set(name, new SimFile()))
      const file = this.#file(name)
      file.truncate(bytes)
      return {
        write: (pieces, at) => this.#write({ file, pieces, at }),
        sync: check => this.#sync(file, () => check && this.#lossOf(file, check)),
        close: () => this.#call(() => {}),
      }
    })
  }

  rename(from: string, to: string): Promise<void> {
    return this.#call(() => {
      const file = this.#file(from)
      this.#disk.link(files => {
        files.delete(from)
        files.set(to, file)
      })
    })
  }

  remove(name: string): Promise<void> {
    return this.#call(() => {
      this.#file(name)
      this.#disk.link(files => files.delete(name))
    })
  }

  async removeFolder(folder: string, files: readonly string[]): Promise<void> {
    for (const name of files) await this.remove(`${folder}/${name}`)
  }

  size(name: string): Promise<number> {
    return this.#call(() => this.#file(name).length)
  }

  async freeBytes(): Promise<number> {
    return Math.max(0, this.#roomBytes)
  }

  sync(): Promise<void> {
    return this.#sync(this.#disk, () => {})
  }

  async release(): Promise<void> {
    this.#disk.unmount(this)
  }

  get #roomBytes(): number {
    const { bytesMax, files } = this.#disk
    return bytesMax < Infinity ? files.values().reduce((room, { length }) => room - length, bytesMax) : bytesMax
  }

  async #write(write: Write): Promise<void> {
    if (this.#disk.stalling === 'write') return never()
    this.#writes.add(write)
    try {
      await this.#call(() => {
        if (this.#disk.failing === 'write') throw failure('EIO')
        const { file, pieces, at } = write
        // The bytes are read only now, so that a caller that reuses them too early damages its log.
        const bytes = Buffer.concat(pieces)
        const room = this.#roomBytes + file.length - at
        file.write(bytes.subarray(0, Math.max(0, room)), at)
        if (bytes.length > room) throw failure('ENOSPC')
      })
    } finally {
      this.#writes.delete(write)
    }
  }

  /** A sync covers only the changes that were made before it began. */
  #sync<T>(subject: Pick<SimFile, 'changes' | 'sync'>, outcome: () => T): Promise<T> {
    if (this.#disk.stalling === 'sync') return never()
    const { changes } = subject
    const { syncDelayMs } = this.#disk
    const { syncMs = [0.5, 10] } = this.#options
    return this.#call(() => {
      if (this.#disk.failing === 'sync') throw failure('EIO')
      subject.sync(changes)
      return outcome()
    }, [syncMs[0] + syncDelayMs, syncMs[1] + syncDelayMs])
  }

  #lossOf(file: SimFile, { name, bytes, headerAt }: FileCheck): FileLoss | undefined {
    const named = this.#disk.files.get(name)
    if (named === undefined) return 'deleted'
    const isWhole = named.length >= bytes && !file.isBlank(headerAt, CHECKED_BYTES)
    return isWhole ? undefined : 'truncated or replaced'
  }

  #file(name: string): SimFile {
    const file = this.#disk.files.get(name)
    if (file === undefined) throw failure('ENOENT')
    return file
  }

  #call<T>(act: () => T, ms = this.#options.callMs ?? ([0.02, 0.2] as const)): Promise<T> {
    return new Promise((resolve, reject) => {
      const begin = () => void this.timer(this.#options.random.between(ms[0], ms[1]) + this.#disk.delayMs, end)
      const end = () => {
        if (this.#disk.isHung) return void this.#hung.push(begin)
        try {
          resolve(act())
        } catch (error) {
          reject(error)
        }
      }
      begin()
    })
  }
}

const never = () => new Promise<never>(() => {})
const failure = (code: string): Error => Object.assign(new Error(`${code}: simulated`), { code })
