import type { Cause, Excerpt, Extent, KeepLimits, Position, Retention, TimeMark } from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import { type Disk, type InRoom, isDamage, isFullError, isUnreadable, removeIfPresent } from '../disk.js'
import type { Segment } from '../scan.js'
import { type ArchivedLog, excerptsOf, stubOf } from './condense.js'
import { bytesOf, startOf } from './excerpt.js'
import { copyName, type KeptFile, type KeptIndex, keep, keptName, sinceMsOf, writeKept } from './kept-file.js'
import { KeptFiles, sizeOf } from './kept-files.js'
import { isSamePosition, marksOf } from './span.js'
import type { SpanIndex } from './span-index.js'
import { trustedMark } from './times.js'

/** The default of `log.keepBytes` is the smaller one of this size, and this share of the room on the volume. */
const KEEP_BYTES = 2 ** 30
const ROOM_SHARE = 1 / 4

/**
 * Decides which files stay for the history, and for how long. The log needs none of them. So any failure only shortens
 * the history, and they give way to every write that finds the disk full.
 *
 * The history has the files that lead to the segments without a gap. The others are *detached*. They stay until that
 * gap is filled, or until it is known that nobody can fill it.
 */
export class Keeper {
  readonly kept: KeptFiles
  /** Resolves when `files` has those of earlier runs. */
  listed = Promise.resolve()
  readonly #log: ArchivedLog
  readonly #disk: Disk
  readonly #index: SpanIndex
  /** Undefined for a tool, which leaves the kept files alone. */
  #retention: Retention | undefined
  /** The limit of the size of all kept files. */
  #bytesMax = 0
  #state: 'unlisted' | 'listed' | 'closed' = 'unlisted'
  #idle: Promise<unknown> = Promise.resolve()
  /** How often files have given way. */
  #clearings = 0

  constructor(log: ArchivedLog, index: SpanIndex) {
    this.#log = log
    this.#disk = log.disk
    this.#index = index
    this.kept = new KeptFiles(log.disk)
  }

  /** Resolves when the changes so far are done. */
  get idle(): Promise<unknown> {
    return this.#idle
  }

  /** The kept files that are part of the history. */
  get files(): readonly KeptFile[] {
    const { start } = this.#index
    return start === undefined ? [] : this.kept.leadingTo(start)
  }

  /** Where the history begins. */
  get start(): Position | undefined {
    return this.files[0]?.from ?? this.#index.start
  }

  get extent(): Extent | undefined {
    const { start, files } = this
    if (start === undefined) return undefined
    const sinceMs = files.find(file => file.sinceMs > 0)?.sinceMs ?? (sinceMsOf(this.#index.spans) || undefined)
    const cause = start.index === 0 ? undefined : (this.#nothingKept ?? this.kept.causeAt(start))
    const retired = this.#index.retired.filter(({ after, last }) => last > after)
    const firsts = [...this.kept.all.map(({ from }) => from.index), ...retired.map(({ after }) => after)]
    const earliest = firsts.reduce((a, b) => Math.min(a, b), start.index)
    return { index: start.index, earliest, sinceMs, keptBytes: sizeOf(this.kept.all), cause }
  }

  /** Whether another file like those of the history would exceed the limit. */
  get isAtSizeLimit(): boolean {
    const roomBytes = this.#bytesMax - sizeOf(this.files)
    return this.files.some(({ bytes }) => bytes > roomBytes)
  }

  get limits(): KeepLimits {
    return { keepMs: this.#retention?.keepMs ?? 0, bytesMax: this.#bytesMax }
  }

  get retention(): Retention {
    return this.#retention!
  }

  /** Finds the files of earlier runs in the background, so that a start does not wait for them. */
  open(retention: Retention): void {
    this.#retention = retention
    this.listed = this.#change(NOTHING)
  }

  /** For a tool that only reads. It deletes nothing, not even a damaged file. */
  async openToRead(): Promise<void> {
    await this.kept.list()
  }

  /** Resolves when no change is under way. Later ones do nothing, because the directory may have another owner. */
  close(): Promise<unknown> {
    this.#idle = this.#idle.then(() => {
      this.#state = 'closed'
    })
    return this.#idle
  }

  /** Keeps what is needed of a segment that a checkpoint has replaced. @param upTo  its last record */
  async release(segment: Segment, upTo: number): Promise<void> {
    const remove = (): Promise<void> => {
      this.#index.release(segment)
      return removeIfPresent(this.#disk, segment.name)
    }
    if (this.#retention !== undefined) {
      if (this.#index.retired.length > 0) await this.#change(() => this.#copyRetired(segment))
      await this.#change(async () => {
        await this.#measure()
        const cause = await this.#keep(segment, upTo)
        const removal = remove()
        if (cause !== undefined) this.#onShortened(cause)
        await removal
      })
    }
    await remove()
  }

  /** Repeats a write that finds the disk full, for as long as kept files can make room. */
  readonly fit: InRoom = write =>
    this.#inRoom(write, async clearings => {
      // Two writes can fail together, and one clearing may be enough for both.
      await this.#change(async () => void (clearings === this.#clearings && (await this.#makeRoom())))
      return clearings !== this.#clearings
    })

  /** A kept file cannot be read, so the history begins after it until the file is replaced. */
  async onUnreadable(file: KeptFile, error: unknown): Promise<void> {
    if (this.#state === 'closed') throw error
    if (this.#retention === undefined) return this.kept.drop([file])
    await this.#change(() => this.#dropUnreadable(file, error))
  }

  /** The limit that the history has reached, or else the size that it may grow by. Undefined after a failure. */
  async room(): Promise<Cause | number | undefined> {
    let room: Cause | number | undefined
    await this.#change(async () => {
      await this.#measure()
      const { index = 0, cause } = this.extent ?? {}
      const bytes = sizeOf(this.files)
      // Fetching must not fill the disk again.
      const isStillFull = cause === 'full' && (await this.#disk.freeBytes()) < 2 * (this.#bytesMax - bytes)
      // Only whole files expire. Fetching a part of the last one again would be of no use.
      if (isStillFull || (cause === 'size' && bytes >= this.#bytesMax / 2)) room = cause
      else room = this.#nothingKept ?? ((await this.#judgeAge(index, this.files)) ? 'age' : this.#bytesMax - bytes)
    })
    return room
  }

  /** Adds a file. Resolves to false if it could not be written. @param excerpts  see `writeKept` */
  async prepend(excerpts: readonly Excerpt[]): Promise<boolean> {
    let isWritten = false
    await this.#change(async () => {
      await this.#writeCopy(excerpts).catch(error => {
        if (isFullError(error)) this.#setCause('full')
        throw error
      })
      isWritten = true
    })
    return isWritten
  }

  /** See `LogArchive.settle`. @param cause  undefined at the first message */
  settle(position: Position, cause: Cause | undefined): Promise<void> {
    return this.#change(() => {
      const { start } = this
      if (start === undefined || !isSamePosition(start, position)) return
      if (cause !== undefined) this.#setCause(cause)
      this.kept.drop(this.#detached)
      this.#index.retired = []
    })
  }

  get #nothingKept(): Cause | undefined {
    const { keepMs, keepBytes } = this.#retention ?? {}
    return keepMs === 0 ? 'age' : keepBytes === 0 ? 'size' : undefined
  }

  get #detached(): KeptFile[] {
    const files = new Set(this.files)
    return this.kept.all.filter(file => !files.has(file))
  }

  /** Resolves to 'size' if there is no room for the segment. */
  async #keep(segment: Segment, upTo: number): Promise<'size' | undefined> {
    const index = this.#index.of(segment)
    if (index === undefined || this.#nothingKept !== undefined) return undefined
    const stub = await stubOf(this.#log, segment, index, this.#retention!.isReadable, this.files.at(-1), this.kept)
    if ((stub === undefined ? segment.bytes : bytesOf(stub.excerpt)) > this.#bytesMax) return 'size'
    const { identity } = this.#log
    const write = (): Promise<KeptFile> =>
      stub === undefined
        ? keep(this.#disk, segment, upTo, index, identity.salt)
        : writeKept(this.#disk, keptName(upTo, 'stub'), [stub.excerpt], identity, index.end)
    const file = await this.#inRoom(write, () => this.#makeRoom())
    // No reader may run between these steps.
    this.kept.add(file)
    this.kept.drop(stub?.replaced ?? [])
    this.#index.release(segment)
    return undefined
  }

  async #copyRetired(segment: Segment): Promise<void> {
    const spans = this.#index.retired.filter(span => span.segment === segment)
    if (this.#nothingKept !== undefined) return
    for await (const run of excerptsOf(this.#log, spans, this.#retention!.isReadable)) await this.#writeCopy(run)
  }

  async #writeCopy(excerpts: readonly Excerpt[]): Promise<void> {
    const name = copyName(startOf(excerpts[0]).index, excerpts.at(-1)!.last)
    this.kept.add(await writeKept(this.#disk, name, excerpts, this.#log.identity))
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

  /** Deletes the older half of the files. Resolves to false if there are none. */
  async #makeRoom(): Promise<boolean> {
    const files = [...this.#detached, ...this.files]
    this.kept.drop(files.slice(0, Math.ceil(files.length / 2)))
    if (!(await this.kept.free())) return false
    this.#clearings++
    this.#onShortened('full')
    return true
  }

  #setCause(cause: Cause): void {
    const { start } = this
    if (start !== undefined && this.#nothingKept === undefined) this.kept.setCause(start, cause)
  }

  #onShortened(cause: 'size' | 'full'): void {
    this.#setCause(cause)
    this.#retention!.onShortened(cause === 'full' ? { cause } : { cause, bytesMax: this.#bytesMax })
  }

  #dropUnreadable(file: KeptFile, error: unknown): void {
    if (!this.kept.all.includes(file)) return
    this.kept.drop([file])
    this.#retention!.onShortened({ cause: 'failure', error })
  }

  /** Runs `act` after the earlier changes, and then applies the limits. Never rejects. */
  #change(act: () => Promise<void> | void): Promise<void> {
    const report = (error: unknown): void => {
      if (isFullError(error)) this.#onShortened('full')
      else this.#retention!.onShortened({ cause: 'failure', error })
    }
    const done = this.#idle.then(async () => {
      if (this.#state === 'closed') return
      await this.#list().then(act).catch(report)
      await this.#expire().catch(report)
    })
    this.#idle = done.catch(NOTHING)
    return done
  }

  /** After a failure, the next change tries again. Otherwise the files of earlier runs would never be deleted. */
  async #list(): Promise<void> {
    if (this.#state === 'listed') return
    const errors = await this.kept.list()
    await this.#measure()
    this.#state = 'listed'
    for (const error of errors) this.#retention!.onShortened({ cause: 'failure', error })
  }

  /** Other programs on the volume cannot make kept files give way, so the default leaves most of the room to them. */
  async #measure(): Promise<void> {
    const { keepMs, keepBytes } = this.#retention!
    const roomBytes = async (): Promise<number> => (await this.#disk.freeBytes()) + sizeOf(this.kept.all)
    if (keepMs > 0) this.#bytesMax = keepBytes ?? Math.min(KEEP_BYTES, Math.floor(ROOM_SHARE * (await roomBytes())))
  }

  async #expire(): Promise<void> {
    const { kept } = this
    if (this.#state !== 'listed') return
    const isTooLarge = (): boolean => sizeOf(kept.all) > this.#bytesMax
    for (const file of this.#detached) if (isTooLarge()) kept.drop([file])
    while (this.files.length > 0) {
      const [file] = this.files
      const isOld = await this.#judgeAge(file.to.index, this.files)
      if (!isOld && !isTooLarge()) break
      // The history may have begun again meanwhile.
      if (this.files[0] !== file) continue
      kept.drop([file])
      if (isOld) this.#setCause('age')
      else if (this.#nothingKept === undefined) this.#onShortened('size')
    }
    await kept.store()
  }

  /** Whether the messages up to that index are older than `keepMs`. A later file usually has the record that tells. */
  async #judgeAge(last: number, files: readonly KeptFile[]): Promise<boolean> {
    const { keepMs, timeOfDay } = this.#retention!
    const nowMs = timeOfDay()
    const verdictOf = ({ spans, end }: { spans: KeptIndex['spans']; end: Pick<KeptIndex['end'], 'times'> }) => {
      const marks = [...spans.flatMap(span => marksOf(span, nowMs)), trustedMark(end.times, nowMs) ?? []].flat()
      const mark = marks.find(({ ms, index }: TimeMark) => index >= last || ms >= nowMs - keepMs)
      return mark && mark.ms < nowMs - keepMs
    }
    for (const file of files) {
      try {
        const verdict = verdictOf(await this.kept.indexOf(file))
        if (verdict !== undefined) return verdict
      } catch (error) {
        if (!isDamage(error) && !isUnreadable(error)) throw error
        this.#dropUnreadable(file, error)
        return false
      }
    }
    return verdictOf({ spans: this.#index.spans, end: this.#index }) ?? false
  }
}
