import type { Extent, LogArchive, Passage, Position } from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import { type Disk, isDamage, isUnreadable } from '../disk.js'
import { ReusedMemory } from '../reused-memory.js'
import type { Segment } from '../scan.js'
import type { Keeper } from './keeper.js'
import { damagedKept, type KeptFile, keptPath } from './kept-file.js'
import { passageOf, type Span, viewIn, viewsOf } from './span.js'
import type { SegmentSpan, SpanIndex } from './span-index.js'

/** The log, as its archive sees it. */
export interface ArchivedLog {
  readonly disk: Disk
  readonly salt: number
  readSegment(segment: Segment, at: number, length: number, into: Uint8Array): Promise<Uint8Array>
  /** Returns the error for a segment that the log needs and cannot read. @param error  undefined: it is damaged */
  onUnreadable(segment: Segment, offset: number, error?: unknown): unknown
}

/** A span, and the file that has it now. */
type Found =
  { readonly span: SegmentSpan; readonly file?: undefined } | { readonly span: Span; readonly file: KeptFile }

/** The outcome of reading a span. */
interface Blocks {
  readonly found: Found
  /** As it was when the read began. */
  readonly span: Span
  readonly memory: Buffer
  readonly bytes?: Uint8Array
  readonly failure?: unknown
}

/** Reads the history in the kept files and the segments. A search reads the index of only a few files. */
export class ArchiveReader implements LogArchive {
  readonly #log: ArchivedLog
  readonly #index: SpanIndex
  readonly #keeper: Keeper
  readonly #memory = new ReusedMemory()

  constructor(log: ArchivedLog, index: SpanIndex, keeper: Keeper) {
    this.#log = log
    this.#index = index
    this.#keeper = keeper
  }

  get extent(): Extent | undefined {
    return this.#keeper.extent
  }

  async opened(): Promise<{ readonly bytesMax: number }> {
    await this.#keeper.listed
    return { bytesMax: this.#keeper.bytesMax }
  }

  async has({ tag, index }: Position): Promise<boolean> {
    // A page ends with a span, so most positions need no read.
    const { span } = (await this.#findLast(({ after }) => after <= index)) ?? {}
    if (span === undefined) return false
    const first = span.after === index ? viewIn(span.start.view) : undefined
    if (first?.view.tag === tag && first.index <= index) return true
    for await (const passage of this.read(index - 1)) {
      if (passage.after > index) break
      const views = passage.last < index ? [] : viewsOf(passage)
      if (views.some(each => each.view.tag === tag && each.index <= index && index <= each.last)) return true
      if (passage.last > index) break
    }
    return false
  }

  async indexAtTime(ms: number): Promise<number | undefined> {
    const [span, passage] = (await this.#readLast(({ start }) => start.time.ms < ms)) ?? []
    const mark = passage?.entries.findLast(entry => entry.type === 'time' && entry.ms < ms) ?? span?.start.time
    return this.#ifKept((mark as Span['start']['time'] | undefined)?.index ?? 0)
  }

  async indexAtToken(token: number): Promise<number | undefined> {
    const isBefore = ({ start, after }: Span): boolean => viewIn(start.view).view.tokenBase + after <= token
    const [, passage] = (await this.#readLast(isBefore)) ?? []
    if (passage === undefined) return this.#ifKept(0)
    for (const { view, index, last } of viewsOf(passage))
      if (view.tokenBase + last > token) return Math.max(index, passage.after, token - view.tokenBase)
    return passage.last
  }

  async keptBytesAfter(index: number): Promise<number> {
    const found = await this.#findLast(({ after }) => after <= index)
    const upTo = found === undefined ? 0 : (found.file?.upTo ?? Number.POSITIVE_INFINITY)
    return this.#keeper.files.reduce((sum, file) => (file.upTo >= upTo ? sum + file.bytes : sum), 0)
  }

  async *read(index: number): AsyncGenerator<Passage> {
    const read = async (number: number): Promise<Blocks | undefined> => {
      const found = await this.#findFrom(number)
      return found && this.#readBlocks(found)
    }
    let next = (await this.#findLast(({ after }) => after <= index))?.span.first ?? 0
    let ahead: Promise<Blocks | undefined> | undefined
    for (let count = 0; ; count++) {
      const blocks = await (ahead ?? read(next))
      if (blocks === undefined) return
      // Many readers want only one passage. If a reader never gets to the next one, its error is no matter.
      ahead = count > 0 ? read(blocks.span.first + 1) : undefined
      ahead?.catch(NOTHING)
      try {
        const passage = await this.#passageIn(blocks)
        if (passage === undefined) ahead = undefined
        else {
          next = blocks.span.first + 1
          yield passage
        }
      } finally {
        this.#memory.give(blocks.memory)
      }
    }
  }

  #ifKept(index: number): number | undefined {
    return index >= (this.extent?.index ?? Number.POSITIVE_INFINITY) ? index : undefined
  }

  /** The bodies in the passage are no longer valid. */
  async #readLast(isBefore: (span: Span) => boolean): Promise<[Span, Passage] | undefined> {
    for (;;) {
      const found = await this.#findLast(isBefore)
      if (found === undefined) return undefined
      const blocks = await this.#readBlocks(found)
      const passage = await this.#passageIn(blocks).finally(() => this.#memory.give(blocks.memory))
      if (passage !== undefined) return [found.span, passage]
    }
  }

  /** @param isBefore  true for all spans up to some point, and false for the rest */
  async #findLast(isBefore: (span: Span) => boolean): Promise<Found | undefined> {
    await this.#keeper.listed
    const span = this.#index.spans.findLast(isBefore)
    if (span !== undefined) return { span }
    const { files } = this.#keeper
    let found: Found | undefined
    for (let [low, high] = [0, files.length]; low < high;) {
      const middle = (low + high) >>> 1
      const spans = await this.#spansOf(files[middle])
      const last = spans?.findLast(isBefore)
      if (last !== undefined) found = { span: last, file: files[middle] }
      if (spans === undefined || last !== undefined) low = middle + 1
      else high = middle
    }
    return found
  }

  /** The first span that begins with that record or a later one. */
  async #findFrom(number: number): Promise<Found | undefined> {
    const isDue = ({ first }: Span): boolean => first >= number
    for (let upToMin = number; ;) {
      const file = this.#keeper.files.find(({ upTo }) => upTo >= upToMin)
      if (file === undefined) {
        const span = this.#index.spans.find(isDue)
        return span && { span }
      }
      const span = (await this.#spansOf(file))?.find(isDue)
      if (span !== undefined) return { span, file }
      upToMin = file.upTo + 1
    }
  }

  /** Undefined if the file is no longer part of the history. */
  async #spansOf(file: KeptFile): Promise<readonly Span[] | undefined> {
    try {
      return (await this.#keeper.kept.indexOf(file)).spans
    } catch (error) {
      return this.#giveUp(file, error)
    }
  }

  async #readBlocks(found: Found): Promise<Blocks> {
    const log = this.#log
    // The last span grows during the read.
    const span = { ...found.span }
    const memory = this.#memory.take(span.bytes)
    const reading =
      found.file === undefined
        ? log.readSegment(found.span.segment, span.offset, span.bytes, memory)
        : log.disk.read(keptPath(found.file.upTo), span.offset, span.bytes, memory)
    return reading.then(
      bytes => ({ found, span, memory, bytes }),
      failure => ({ found, span, memory, failure }),
    )
  }

  /** Undefined if the span has moved or expired. */
  async #passageIn({ found, span, bytes, failure }: Blocks): Promise<Passage | undefined> {
    const log = this.#log
    const passage = bytes && passageOf(span, bytes, log.salt)
    if (passage !== undefined) return passage
    if (found.file !== undefined) return this.#giveUp(found.file, failure ?? damagedKept(log.disk, found.file))
    await this.#keeper.idle
    if (this.#index.spans.includes(found.span)) throw log.onUnreadable(found.span.segment, span.offset, failure)
    return undefined
  }

  /** An error that may pass, such as EMFILE, must not shorten the history. */
  async #giveUp(file: KeptFile, error: unknown): Promise<undefined> {
    if (!isDamage(error) && !isUnreadable(error)) throw error
    await this.#keeper.onUnreadable(file, error)
    return undefined
  }
}
