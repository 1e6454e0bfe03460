import type { TimeMark } from '../../base/archive.js'
import { attempt } from '../../base/errors.js'
import type { LogRecord } from '../../base/ports.js'
import { tutti } from '../../wire/generated/control.js'
import { decodeView } from '../../wire/view-codec.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'
import { RECORD_TYPES } from '../record.js'
import type { Segment } from '../scan.js'
import { TIME_BYTES, timeIn } from '../time-record.js'
import { type ReadState, type Span, timeAfter } from './span.js'

const SPAN_BYTES = 1 << 20
/** Stands for the view of the messages with which a trimmed log begins. */
const UNKNOWN_VIEW = new Uint8Array()
const NO_TIME: TimeMark = { ms: 0, index: 0 }

export interface SegmentSpan extends Span {
  readonly segment: Segment
}

/** Where a block lies. */
export interface BlockPlace {
  readonly segment: Segment
  readonly offset: number
  readonly bytes: number
}

/** An unbroken history, as far as the segments have it. */
interface Line {
  spans: SegmentSpan[]
  /** The index up to which the kept files have its earlier messages. Undefined if they belong to another line. */
  keptUpTo: number | undefined
  /** As in `ReadState`, but -1 before the first message or view. */
  index: number
  view: Uint8Array
  time: TimeMark
}

const newLine = (view: Uint8Array = UNKNOWN_VIEW, index = -1): Line => ({
  spans: [],
  keptUpTo: undefined,
  index,
  view,
  time: NO_TIME,
})

/**
 * Divides the segments into spans while they are checked or written. Each span has the view at its beginning, so the
 * memory does not depend on the number of views. A gap or a void log begins a new line, and the old one is forgotten.
 */
export class SpanIndex {
  #line = newLine()
  /** The line before a staged cut, which may still be undone. */
  #former: Line | undefined
  /** The span to which the next record belongs, if it lies in the same segment. */
  #open: SegmentSpan | undefined

  /** From the oldest to the newest. */
  get spans(): readonly SegmentSpan[] {
    return this.#line.spans
  }

  get time(): TimeMark {
    return this.#line.time
  }

  /** Whether the first span follows the last kept file. */
  get followsKept(): boolean {
    return this.#line.keptUpTo !== undefined
  }

  /** Whether an unfinished replacement may bring back the spans that followed the kept files. */
  get isStaged(): boolean {
    return this.#former !== undefined
  }

  /** The first segment follows a kept file that ends like this. */
  resume(state: ReadState, keptUpTo: number): void {
    this.#line = { spans: [], keptUpTo, ...state }
  }

  /** @param view  that of the messages before the first record of a view, if a checkpoint names it */
  onScanned(view: Uint8Array | undefined): void {
    for (const line of [this.#line, this.#former ?? newLine()]) {
      const isKnown = ({ start }: Span): boolean => start.view !== UNKNOWN_VIEW
      if (view === undefined) line.spans = line.spans.filter(isKnown)
      else {
        for (const span of line.spans) if (!isKnown(span)) span.start = { ...span.start, view }
        if (line.view === UNKNOWN_VIEW) line.view = view
      }
    }
    this.#open = undefined
  }

  /**
   * The port accepts any bytes as a record, so this does too.
   * @param body  its beginning is enough for a record of messages
   */
  add(place: BlockPlace, { number, type, body }: LogRecord): void {
    if (type === RECORD_TYPES.messages && body.length >= MESSAGES_HEAD_BYTES) {
      const { index, count } = messagesHead({ body })
      if (index - 1 > this.#line.index) this.#begin(newLine(this.#line.view, index - 1))
      const span = this.#extend(place, number)
      if (span !== undefined) span.last = this.#line.index = Math.max(this.#line.index, index + count - 1)
    } else if (type === RECORD_TYPES.view) this.#onView(place, number, Uint8Array.from(body))
    else {
      const span = this.#extend(place, number)
      const cut = type === RECORD_TYPES.cut ? attempt(() => tutti.CutRecord.decode(body)) : undefined
      if (cut !== undefined) this.#onCut(cut)
      else if (type === RECORD_TYPES.time && body.length === TIME_BYTES && span !== undefined) {
        const line = this.#line
        line.time = timeAfter(line.time, timeIn(body), line.index)
        span.firstMs ||= line.time.ms
      }
    }
  }

  /** The spans of the oldest segment, and the state after its last record. */
  of(segment: Segment): { readonly spans: readonly Span[]; readonly end: ReadState } {
    const { spans, index, view, time } = this.#line
    const own = spans.filter(span => span.segment === segment)
    return { spans: own, end: spans[own.length]?.start ?? { index, view, time } }
  }

  /** That segment and all before it are gone. @param isKept  it is the last kept file now */
  release({ first }: Segment, isKept: boolean): void {
    const line = this.#line
    const gone = line.spans.findLast(({ segment }) => segment.first <= first)
    line.spans = line.spans.filter(({ segment }) => segment.first > first)
    line.keptUpTo = isKept ? gone?.last : undefined
    this.#former = undefined
  }

  /** The segments before these are lost. */
  keepOnly(segments: readonly Segment[]): void {
    const lost = this.#line.spans.findLast(({ segment }) => !segments.includes(segment))
    if (lost !== undefined) this.release(lost.segment, false)
  }

  #onView(place: BlockPlace, number: number, body: Uint8Array): void {
    const record = attempt(() => tutti.ViewRecord.decode(body))
    if (record === undefined || decodeView(record.view) === undefined) return this.#begin(newLine())
    const { index, incarnation } = record
    if (index > this.#line.index) this.#begin(newLine(body, index))
    // The spans before it may have to go.
    else if (this.#line.view === UNKNOWN_VIEW) {
      this.#open = undefined
      this.#line.view = body
    }
    this.#extend(place, number)
    this.#line.view = body
    // This member has installed the view itself, which ends a replacement.
    if (incarnation.length > 0) this.#former = undefined
  }

  #onCut({ index, staged, undoes }: tutti.CutRecord): void {
    const [line, former] = [this.#line, this.#former]
    if (undoes > 0) {
      this.#former = undefined
      // Every segment of a line has a span, so that its kept files have no gap.
      former?.spans.push(...line.spans.map(span => emptied(span, former.index, former)))
      return this.#begin(former ?? newLine())
    }
    if (staged) this.#former = line
    if (index === 0 || index < (line.keptUpTo ?? line.spans[0]?.after ?? 0))
      return this.#begin(newLine(index === 0 ? UNKNOWN_VIEW : line.view))
    line.index = Math.min(line.index, index)
    line.time = { ms: line.time.ms, index: Math.min(line.time.index, index) }
    line.spans = line.spans.map(span => (span.after > index ? emptied(span, index, span.start) : span))
    for (const span of line.spans) span.last = Math.min(span.last, index)
    this.#open = undefined
  }

  #begin(line: Line): void {
    this.#line = line
    this.#open = undefined
  }

  /** Adds a record to the last span, or to a new one. No span precedes the first message or view. */
  #extend({ segment, offset, bytes }: BlockPlace, number: number): Span | undefined {
    const { spans, index, view, time } = this.#line
    if (index < 0) return undefined
    let span = this.#open
    if (span?.segment !== segment || offset - span.offset >= SPAN_BYTES) {
      const start = { index, view, time }
      span = { segment, offset, bytes, first: number, end: number, after: index, last: index, start, firstMs: 0 }
      spans.push(span)
      this.#open = span
    }
    span.bytes = offset + bytes - span.offset
    span.end = number + 1
    return span
  }
}

/** A span whose records do not count. The history has that index there. */
const emptied = (span: SegmentSpan, index: number, { view, time }: Omit<ReadState, 'index'>): SegmentSpan => ({
  ...span,
  bytes: 0,
  after: index,
  last: index,
  start: { index: span.start.index, view, time: { ms: time.ms, index: Math.min(time.index, index) } },
})
