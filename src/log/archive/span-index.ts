import type { Position, TopicFilter } from '../../base/archive.js'
import { attempt } from '../../base/errors.js'
import type { LogEntry } from '../../base/ports.js'
import { tutti } from '../../wire/generated/control.js'
import { decodeView } from '../../wire/view-codec.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'
import { RECORD_TYPES } from '../record.js'
import type { Segment } from '../scan.js'
import { TIME_BYTES, timeIn } from '../time-record.js'
import { positionIn, type ReadState, type Span, viewIn } from './span.js'
import { type Times, upTo, withMark } from './times.js'
import { addMessages, emptyFilter } from './topic-filter.js'

const SPAN_BYTES = 1 << 20
/** Stands for the view of the messages with which a trimmed log begins, until the scan has ended. */
const FIRST_VIEW = new Uint8Array()
const EMPTY = new Uint8Array()

export interface SegmentSpan extends Span {
  readonly segment: Segment
  readonly topics: TopicFilter
}

/** Where a block lies. */
export interface BlockPlace {
  readonly segment: Segment
  readonly offset: number
  readonly bytes: number
}

/**
 * Divides the segments into spans while they are checked or written. Each span has the view at its beginning, so the
 * memory does not depend on the number of views. After a gap, or in a log that is void, the history begins again.
 */
export class SpanIndex {
  /** From the oldest to the newest. */
  spans: SegmentSpan[] = []
  /** Those from before the history began again. They may be the last copy of their messages. */
  retired: SegmentSpan[] = []
  times: Times = []
  /** As in `ReadState`. No record belongs to a span before both are known. */
  #index = -1
  #view: Uint8Array | undefined = FIRST_VIEW
  /** The span to which the next record belongs, if it lies in the same segment. */
  #open: SegmentSpan | undefined
  /** By the number of a staged cut: the state before it, to which its undoing returns. */
  readonly #replaced = new Map<number, ReadState>()
  #decoded: { readonly view: Uint8Array; readonly tag: number } | undefined

  /** Where the spans begin, or will begin. */
  get start(): Position | undefined {
    const [first] = this.spans
    const [view, index] = first === undefined ? [this.#view, this.#index] : [first.start.view, first.after]
    if (view === undefined || view === FIRST_VIEW || index < 0) return undefined
    if (this.#decoded?.view !== view) this.#decoded = { view, tag: positionIn(view, index).tag }
    return { tag: this.#decoded.tag, index }
  }

  /** The first segment follows a kept file that ends like this. */
  resume({ index, view, times }: ReadState): void {
    this.#begin(index, view)
    this.times = times
  }

  /** @param view  that of the messages before the first record of a view, if a checkpoint names it */
  onScanned(view: Uint8Array | undefined): void {
    const lacksView = ({ start }: Span): boolean => start.view === FIRST_VIEW
    this.retired = this.retired.filter(span => !lacksView(span))
    if (view === undefined) this.spans = this.spans.filter(span => !lacksView(span))
    else for (const span of this.spans.filter(lacksView)) span.start = { ...span.start, view }
    if (this.#view === FIRST_VIEW) this.#view = view
    this.#open = undefined
  }

  /** The port accepts any bytes as a record, so this does too. Only a record of messages has several pieces. */
  add(place: BlockPlace, number: number, { type, body: pieces }: LogEntry): void {
    const body = pieces[0] ?? EMPTY
    if (type === RECORD_TYPES.view) return this.#onView(place, number, Uint8Array.from(body))
    if (type === RECORD_TYPES.messages && body.length >= MESSAGES_HEAD_BYTES)
      return this.#onMessages(place, number, pieces)
    const span = this.#extend(place, number)
    const cut = type === RECORD_TYPES.cut ? attempt(() => tutti.CutRecord.decode(body)) : undefined
    if (cut !== undefined) this.#onCut(number, cut)
    else if (type === RECORD_TYPES.time && body.length === TIME_BYTES && span !== undefined) {
      const mark = upTo(timeIn(body), this.#index)
      this.times = withMark(this.times, mark)
      span.firstMs ||= mark.ms
    }
  }

  /** The spans of the oldest segment, and the state after its last record. Undefined if it has none. */
  of(segment: Segment): { readonly spans: readonly Span[]; readonly end: ReadState } | undefined {
    const spans = this.spans.filter(span => span.segment === segment)
    if (spans.length === 0) return undefined
    return { spans, end: this.spans[spans.length]?.start ?? this.#state }
  }

  /** That segment and all before it are gone. */
  release({ first }: Segment): void {
    this.spans = this.spans.filter(({ segment }) => segment.first > first)
    this.retired = this.retired.filter(({ segment }) => segment.first > first)
  }

  /** The segments before these are lost. */
  keepOnly(segments: readonly Segment[]): void {
    const lost = [...this.retired, ...this.spans].findLast(({ segment }) => !segments.includes(segment))
    if (lost !== undefined) this.release(lost.segment)
  }

  get #state(): ReadState {
    return { index: this.#index, view: this.#view!, times: this.times }
  }

  #onMessages(place: BlockPlace, number: number, pieces: LogEntry['body']): void {
    const { index, count } = messagesHead({ body: pieces[0] })
    if (index - 1 > this.#index) this.#begin(index - 1, this.#view)
    const span = this.#extend(place, number)
    this.#index = Math.max(this.#index, index + count - 1)
    if (span === undefined) return
    span.last = this.#index
    addMessages(span.topics, pieces)
  }

  #onView(place: BlockPlace, number: number, body: Uint8Array): void {
    const record = attempt(() => tutti.ViewRecord.decode(body))
    if (record === undefined || decodeView(record.view) === undefined) return this.#begin(-1, undefined)
    if (this.#view === undefined) this.#begin(record.index, body)
    else if (record.index > this.#index) {
      // A checkpoint has replaced the last messages of the view before. A cursor may lie right after them.
      const isBefore = this.#view !== FIRST_VIEW && viewIn(this.#view).index <= record.index
      this.#begin(record.index, isBefore ? this.#view : body)
    } else if (this.#view === FIRST_VIEW) {
      // The spans before this record may have to go.
      this.#open = undefined
      this.#view = body
    }
    this.#extend(place, number)
    this.#view = body
  }

  #onCut(number: number, { index, staged, undoes }: tutti.CutRecord): void {
    if (this.#replaced.has(undoes)) return this.resume(this.#replaced.get(undoes)!)
    if (staged && this.#index >= 0 && this.#view?.length) this.#replaced.set(number, this.#state)
    if (index === 0 || undoes > 0) return this.#begin(-1, undefined)
    const before = (times: Times): Times => times.map(mark => upTo(mark, index))
    this.#index = Math.min(this.#index, index)
    this.times = before(this.times)
    // Every segment keeps a span, so that the kept files have no gap.
    this.spans = this.spans.map(span => {
      const { after, start } = span
      return after > index ? { ...span, bytes: 0, after: index, start: { ...start, times: before(start.times) } } : span
    })
    for (const span of this.spans) span.last = Math.min(span.last, index)
    this.#open = undefined
  }

  #begin(index: number, view: Uint8Array | undefined): void {
    this.retired.push(...this.spans)
    this.spans = []
    this.times = []
    this.#index = index
    this.#view = view
    this.#open = undefined
  }

  /** Adds a record to the last span, or to a new one. */
  #extend({ segment, offset, bytes }: BlockPlace, number: number): SegmentSpan | undefined {
    const [index, view] = [this.#index, this.#view]
    if (index < 0 || view === undefined) return undefined
    let span = this.#open
    if (span?.segment !== segment || offset - span.offset >= SPAN_BYTES) {
      const contents = { after: index, last: index, start: this.#state, firstMs: 0, topics: emptyFilter() }
      span = { segment, offset, bytes, first: number, end: number, ...contents }
      this.spans.push(span)
      this.#open = span
    }
    span.bytes = offset + bytes - span.offset
    span.end = number + 1
    return span
  }
}
