import type {
  Cause,
  Excerpt,
  Extent,
  IsNeeded,
  IsReadable,
  KeepLimits,
  LogArchive,
  Passage,
  Position,
} from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { isDamage, isUnreadable } from '../disk.js'
import { ReusedMemory } from '../reused-memory.js'
import type { Segment } from '../scan.js'
import type { ArchivedLog } from './condense.js'
import { cutAt, endOf, excerptOf, joined, startOf } from './excerpt.js'
import { extend } from './extend.js'
import type { Keeper } from './keeper.js'
import { damagedKept, type KeptFile, keptPath } from './kept-file.js'
import { isSamePosition, marksOf, passageOf, type Span, viewIn, viewsOf } from './span.js'
import type { SegmentSpan, SpanIndex } from './span-index.js'
import { trustedMark } from './times.js'

interface ReadLog extends ArchivedLog {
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
  readonly memory?: Buffer
  readonly bytes?: Uint8Array
  readonly failure?: unknown
}

/** The span may grow, and the next read must continue where the filter was asked. */
const unread = (found: Found): Blocks => ({ found, span: { ...found.span, bytes: 0 }, bytes: new Uint8Array() })

/** Reads the history in the kept files and the segments. A search reads the index of only a few files. */
export class ArchiveReader implements LogArchive {
  readonly #log: ReadLog
  readonly #index: SpanIndex
  readonly #keeper: Keeper
  readonly #memory = new ReusedMemory()

  constructor(log: ReadLog, index: SpanIndex, keeper: Keeper) {
    this.#log = log
    this.#index = index
    this.#keeper = keeper
  }

  get extent(): Extent | undefined {
    return this.#keeper.extent
  }

  async opened(): Promise<KeepLimits> {
    await this.#keeper.listed
    return this.#keeper.limits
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

  async viewAt(index: number): Promise<AgreedView | undefined> {
    const passage = await this.#readLast(({ after }) => after <= index)
    return passage && viewsOf(passage).findLast(each => each.index <= index)?.view
  }

  async indexAtTime(ms: number, nowMs: number): Promise<number | undefined> {
    const isBefore = (span: Span): boolean | undefined => {
      const [mark] = marksOf(span, nowMs)
      return span.after <= (this.extent?.index ?? 0) || (mark && mark.ms < ms)
    }
    const { times = [], entries = [] } = (await this.#readLast(isBefore)) ?? {}
    let mark = trustedMark(times, nowMs)
    for (const entry of entries) {
      if (entry.type !== 'time' || entry.ms > nowMs || entry.ms < (mark?.ms ?? 0)) continue
      if (entry.ms >= ms) break
      mark = entry
    }
    return this.#ifKept(mark !== undefined && mark.ms < ms ? mark.index : 0)
  }

  async indexAtToken(token: number): Promise<number | undefined> {
    const isBefore = ({ start, after }: Span): boolean => viewIn(start.view).view.tokenBase + after <= token
    const passage = await this.#readLast(isBefore)
    if (passage === undefined) return this.#ifKept(0)
    for (const { view, index, last } of viewsOf(passage))
      if (view.tokenBase + last > token) return Math.max(index, passage.after, token - view.tokenBase)
    return passage.last
  }

  async keptBytesAfter(index: number): Promise<number> {
    await this.#keeper.listed
    return this.#keeper.files.reduce((sum, { to, bytes }) => (to.index > index ? sum + bytes : sum), 0)
  }

  async *read(index: number, isNeeded: IsNeeded = () => true): AsyncGenerator<Passage> {
    let before: Span | undefined
    const read = async (span: Span | undefined): Promise<Blocks | undefined> => {
      const found = await (span === undefined ? this.#findFirst(index) : this.#findNext(span))
      return found && (isNeeded(found.span) ? this.#readBlocks(found) : unread(found))
    }
    let ahead: Promise<Blocks | undefined> | undefined
    for (let count = 0; ; count++) {
      const blocks = await (ahead ?? read(before))
      if (blocks === undefined) return
      // Many readers want only one passage. If a reader never gets to the next one, its error is no matter.
      ahead = count > 0 ? read(blocks.span) : undefined
      ahead?.catch(NOTHING)
      try {
        const passage = await this.#passageIn(blocks)
        if (passage === undefined) ahead = undefined
        else {
          before = blocks.span
          yield passage
        }
      } finally {
        if (blocks.memory !== undefined) this.#memory.give(blocks.memory)
      }
    }
  }

  /** Two logs with the same position have the same past. So any span that has it will do, wherever it comes from. */
  async before(position: Position, isReadable: IsReadable): Promise<Excerpt | undefined> {
    const cut = (passage: Passage): readonly [Excerpt?, boolean?] => {
      const [part, isThere] = cutAt(passage, position) ?? []
      return [part && excerptOf(part, isReadable), isThere]
    }
    search: for (;;) {
      /** The excerpts that end with the message, but in an earlier view. */
      const open: Excerpt[] = []
      for (const found of await this.#findAll(position.index)) {
        const result = await this.#use(found, cut)
        if (result === undefined) continue search
        const [part, isThere] = result
        if (part === undefined) continue
        const earlier = open.find(each => isSamePosition(endOf(each), startOf(part)))
        const excerpt = part.after < part.last ? part : earlier && joined(earlier, part)
        if (excerpt !== undefined && isThere) return excerpt
        if (excerpt !== undefined) open.push(excerpt)
      }
      return undefined
    }
  }

  extend(before: (position: Position) => Promise<Excerpt | undefined>): Promise<Position | undefined> {
    const { isReadable } = this.#keeper.retention
    return extend(this.#keeper, async position => (await this.before(position, isReadable)) ?? before(position))
  }

  settle(position: Position, cause: Cause): Promise<void> {
    return this.#keeper.settle(position, cause)
  }

  #ifKept(index: number): number | undefined {
    return index >= (this.extent?.index ?? Number.POSITIVE_INFINITY) ? index : undefined
  }

  /** The bodies in the passage are no longer valid. */
  async #readLast(isBefore: (span: Span) => boolean | undefined): Promise<Passage | undefined> {
    for (;;) {
      const found = await this.#findLast(isBefore)
      if (found === undefined) return undefined
      const passage = await this.#use(found, passage => passage)
      if (passage !== undefined) return passage
    }
  }

  /** Resolves to undefined if the span has moved or expired. The bodies in the passage are valid only during `act`. */
  async #use<T>(found: Found, act: (passage: Passage) => T): Promise<T | undefined> {
    const blocks = await this.#readBlocks(found)
    try {
      const passage = await this.#passageIn(blocks)
      return passage && act(passage)
    } finally {
      this.#memory.give(blocks.memory)
    }
  }

  /** @param isBefore  true for all spans up to some point, and false for the rest, as far as it can tell */
  async #findLast(isBefore: (span: Span) => boolean | undefined): Promise<Found | undefined> {
    await this.#keeper.listed
    const span = this.#index.spans.findLast(isBefore)
    if (span !== undefined) return { span }
    const { files } = this.#keeper
    let found: Found | undefined
    for (let [low, high] = [0, files.length]; low < high;) {
      const middle = (low + high) >>> 1
      let at = middle
      let spans = await this.#spansOf(files[at])
      while (spans?.every(span => isBefore(span) === undefined) && at + 1 < high)
        spans = await this.#spansOf(files[++at])
      const last = spans?.findLast(isBefore)
      if (last !== undefined) found = { span: last, file: files[at] }
      if (spans === undefined || last !== undefined) low = at + 1
      else high = middle
    }
    return found
  }

  /** The span that has the message after that index, or the oldest one. */
  async #findFirst(index: number): Promise<Found | undefined> {
    return (await this.#findLast(({ after }) => after <= index)) ?? this.#find(0, () => true)
  }

  /** A stub may have replaced the span meanwhile. The next one then overlaps it. */
  #findNext({ after, last, first }: Span): Promise<Found | undefined> {
    return this.#find(last, span => span.last > last || (span.after === last && (after < last || span.first > first)))
  }

  /** The first span that is due, of those that reach to that index. */
  async #find(index: number, isDue: (span: Span) => boolean): Promise<Found | undefined> {
    for (const passed = new Set<KeptFile>(); ;) {
      const file = this.#keeper.files.find(file => file.to.index >= index && !passed.has(file))
      if (file === undefined) {
        const span = this.#index.spans.find(isDue)
        return span && { span }
      }
      const span = (await this.#spansOf(file))?.find(isDue)
      if (span !== undefined) return { span, file }
      passed.add(file)
    }
  }

  /** The spans that have that message, and then those that begin after it. Detached and retired ones count too. */
  async #findAll(index: number): Promise<Found[]> {
    await this.#keeper.listed
    const isThere = ({ after, last }: Span): boolean => after <= index && index <= last
    const inSegments = [...this.#index.retired, ...this.#index.spans].filter(isThere).map(span => ({ span }))
    const found: Found[] = []
    for (const file of this.#keeper.kept.all.filter(({ from, to }) => from.index <= index && index <= to.index))
      for (const span of (await this.#spansOf(file))?.filter(isThere) ?? []) found.push({ span, file })
    return [...found, ...inSegments].sort((a, b) => Number(b.span.after < index) - Number(a.span.after < index))
  }

  /** Undefined if the file is no longer part of the history. */
  async #spansOf(file: KeptFile): Promise<readonly Span[] | undefined> {
    try {
      return (await this.#keeper.kept.indexOf(file)).spans
    } catch (error) {
      return this.#giveUp(file, error)
    }
  }

  async #readBlocks(found: Found): Promise<Blocks & { readonly memory: Buffer }> {
    const log = this.#log
    // The last span grows during the read.
    const span = { ...found.span }
    const memory = this.#memory.take(span.bytes)
    const reading =
      found.file === undefined
        ? log.readSegment(found.span.segment, span.offset, span.bytes, memory)
        : log.disk.read(keptPath(found.file.name), span.offset, span.bytes, memory)
    return reading.then(
      bytes => ({ found, span, memory, bytes }),
      failure => ({ found, span, memory, failure }),
    )
  }

  /** Undefined if the span has moved or expired. */
  async #passageIn({ found, span, bytes, failure }: Blocks): Promise<Passage | undefined> {
    const log = this.#log
    const passage = bytes && passageOf(span, bytes, found.file?.salt ?? log.identity.salt)
    if (passage !== undefined) return passage
    if (found.file !== undefined) return this.#giveUp(found.file, failure ?? damagedKept(log.disk, found.file))
    await this.#keeper.idle
    if (this.#index.spans.includes(found.span)) throw log.onUnreadable(found.span.segment, span.offset, failure)
    this.#index.retired = this.#index.retired.filter(other => other !== found.span)
    return undefined
  }

  /** An error that may pass, such as EMFILE, must not shorten the history. */
  async #giveUp(file: KeptFile, error: unknown): Promise<undefined> {
    if (!isDamage(error) && !isUnreadable(error)) throw error
    await this.#keeper.onUnreadable(file, error)
    return undefined
  }
}
