import type { Extent, Retention } from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import { type Disk, type InRoom, isDamage, isFullError, isUnreadable, removeIfPresent } from '../disk.js'
import type { Segment } from '../scan.js'
import type { KeptFile } from './kept-file.js'
import { KeptFiles } from './kept-files.js'
import type { Span } from './span.js'
import type { SpanIndex } from './span-index.js'

/** The default of `log.keepBytes` is the smaller one of this size, and this share of the volume. */
const KEEP_BYTES = 2 ** 30
const VOLUME_SHARE = 1 / 4

/**
 * Decides which released segments stay as kept files, and for how long. The log needs none of them. So any failure only
 * shortens the history, and they give way to every write that finds the disk full.
 */
export class Keeper {
  readonly kept: KeptFiles
  /** The limit of `kept.bytes`. */
  bytesMax = 0
  /** Resolves when `files` has those of earlier runs. */
  listed = Promise.resolve()
  readonly #disk: Disk
  readonly #index: SpanIndex
  /** Undefined for a tool, which leaves the kept files alone. */
  #retention: Retention | undefined
  /** The spans of the oldest kept file, or for a moment those of an older one that is gone. */
  #oldest: readonly Span[] = []
  /** Until the files of earlier runs are listed: the record with which they must end. */
  #unlistedUpTo: number | undefined
  #idle: Promise<unknown> = Promise.resolve()
  /** How often files have given way. */
  #clearings = 0

  constructor(disk: Disk, salt: number, index: SpanIndex) {
    this.#disk = disk
    this.#index = index
    this.kept = new KeptFiles(disk, salt)
  }

  /** Resolves when the changes so far are done. */
  get idle(): Promise<unknown> {
    return this.#idle
  }

  /** The kept files that are part of the history. */
  get files(): readonly KeptFile[] {
    return this.#index.followsKept ? this.kept.files : []
  }

  get extent(): Extent | undefined {
    const spans = [...(this.files.length > 0 ? this.#oldest : []), ...this.#index.spans.slice(0, 2)]
    if (spans.length === 0) return undefined
    const sinceMs = spans[0].firstMs || spans[0].start.time.ms || spans.find(({ firstMs }) => firstMs > 0)?.firstMs
    return { index: spans[0].after, sinceMs, keptBytes: this.kept.bytes }
  }

  /**
   * Finds the files of earlier runs in the background, so that a start does not wait for them.
   * @param first  the first record of the oldest segment
   */
  start(retention: Retention, first: number): void {
    this.#retention = retention
    this.#unlistedUpTo = first - 1
    this.listed = this.#change(async () => {})
  }

  /** Moves a segment that a checkpoint has replaced to the kept files, or deletes it. @param upTo  its last record */
  async release(segment: Segment, upTo: number): Promise<void> {
    let isKept = false
    if (this.#retention !== undefined) {
      await this.#change(async () => {
        await this.#measure()
        const index = this.#index.of(segment)
        if (index === undefined || segment.bytes > this.bytesMax) return this.#onTooLarge(segment)
        if (!this.#index.followsKept) this.kept.drop(this.kept.files.length)
        const onMoved = (): void => {
          isKept = true
          this.#index.release(segment, true)
          if (this.kept.files.length === 1) this.#oldest = index.spans
        }
        await this.#inRoom(
          () => this.kept.add(segment, upTo, index, onMoved),
          () => this.#makeRoom(),
        )
      })
    }
    if (isKept) return
    this.#index.release(segment, false)
    await removeIfPresent(this.#disk, segment.name)
    if (this.#retention !== undefined) await this.#change(async () => {})
  }

  /** Repeats a write that finds the disk full, for as long as kept files can make room. */
  readonly fit: InRoom = write =>
    this.#inRoom(write, async clearings => {
      // Two writes can fail together, and one clearing may be enough for both.
      await this.#change(async () => void (clearings === this.#clearings && (await this.#makeRoom())))
      return clearings !== this.#clearings
    })

  /** A kept file cannot be read, so the history begins after it. */
  onUnreadable(file: KeptFile, error: unknown): Promise<void> {
    return this.#change(async () => this.#dropUnreadable(file, error))
  }

  async #inRoom<T>(write: () => Promise<T>, makeRoom: (clearings: number) => Promise<boolean>): Promise<T> {
    for (;;) {
      const clearings = this.#clearings
      try {
        return await write()
      } catch (error) {
        if (!isFullError(error) || this.#retention === undefined || !(await makeRoom(clearings))) throw error
      }
    }
  }

  async #makeRoom(): Promise<boolean> {
    if (!(await this.kept.makeRoom())) return false
    this.#clearings++
    this.#retention!.onShortened({ cause: 'full' })
    return true
  }

  #onTooLarge({ bytes }: Segment): void {
    if (bytes > this.bytesMax && this.bytesMax > 0)
      this.#retention!.onShortened({ cause: 'size', bytesMax: this.bytesMax })
  }

  #dropUnreadable(file: KeptFile, error: unknown): void {
    const count = this.kept.files.indexOf(file) + 1
    this.kept.drop(count)
    if (count > 0) this.#retention!.onShortened({ cause: 'failure', error })
  }

  /** Runs `act` after the earlier changes, and then applies the limits. Never rejects. */
  #change(act: () => Promise<void>): Promise<void> {
    const report = (error: unknown): void =>
      this.#retention!.onShortened(isFullError(error) ? { cause: 'full' } : { cause: 'failure', error })
    const done = this.#idle
      .then(() => this.#list())
      .then(act)
      .catch(report)
      .then(() => this.#expire())
      .catch(report)
    this.#idle = done.catch(NOTHING)
    return done
  }

  /** After a failure, the next change tries again. Otherwise the files of earlier runs would never be deleted. */
  async #list(): Promise<void> {
    const upTo = this.#unlistedUpTo
    if (upTo === undefined) return
    await this.#measure()
    await this.kept.list()
    this.#unlistedUpTo = undefined
    const last = this.kept.files.at(-1)
    if (last?.upTo === upTo) await this.kept.indexOf(last)
    else this.kept.drop(this.kept.files.length)
  }

  async #measure(): Promise<void> {
    const { keepMs, keepBytes } = this.#retention!
    if (keepMs > 0) this.bytesMax = keepBytes ?? Math.min(KEEP_BYTES, VOLUME_SHARE * (await this.#disk.volumeBytes()))
  }

  async #expire(): Promise<void> {
    const { kept } = this
    if (!this.#index.followsKept) kept.drop(kept.files.length)
    while (kept.files.length > 0) {
      const [file] = kept.files
      try {
        this.#oldest = (await kept.indexOf(file)).spans
        const isOld = await this.#isOldestExpired()
        if (!isOld && kept.bytes <= this.bytesMax) break
        if (!isOld && this.bytesMax > 0) this.#retention!.onShortened({ cause: 'size', bytesMax: this.bytesMax })
        kept.drop(1)
      } catch (error) {
        if (!isDamage(error) && !isUnreadable(error)) throw error
        this.#dropUnreadable(file, error)
      }
    }
    await kept.deleteDropped()
  }

  /** The time record that covers the last message of a file usually lies in a later one. */
  async #isOldestExpired(): Promise<boolean> {
    const { keepMs, timeOfDay } = this.#retention!
    const oldestMs = timeOfDay() - keepMs
    const [file, ...later] = this.kept.files
    const { spans, end } = await this.kept.indexOf(file)
    const { last } = spans.at(-1)!
    const verdictOf = (marks: readonly Span['start']['time'][]): boolean | undefined => {
      const mark = marks.find(({ ms, index }) => index >= last || ms >= oldestMs)
      return mark && mark.ms < oldestMs
    }
    let verdict = verdictOf([end.time])
    for (let i = 0; verdict === undefined && i < later.length; i++) {
      const next = await this.kept.indexOf(later[i])
      verdict = verdictOf([...next.spans.map(({ start }) => start.time), next.end.time])
    }
    return verdict ?? verdictOf([...this.#index.spans.map(({ start }) => start.time), this.#index.time]) ?? false
  }
}
