import type { LogEntry, LogRecord } from '../ports.js'
import { toHex } from '../wire/bytes.js'
import type { tutti } from '../wire/generated/control.js'
import { decodeSeatId } from '../wire/seats.js'
import { type AgreedView, compareVotes, decodeView } from '../wire/view-codec.js'
import { firstMessagesOf, messagesHead } from './messages-record.js'
import { decodeRecord, encodeRecord, typeOf } from './record.js'
import { RecordIndex } from './record-index.js'

/**
 * Views that stay in memory after their records are gone. They tell a member that returns that its messages were not
 * orphans.
 */
const TRIMMED_VIEWS_MAX = 256

/** A view in the log. */
export interface LoggedView {
  readonly view: AgreedView
  /** Index of the last message before the view. */
  readonly index: number
  /** Number of its record. */
  readonly number: number
}

/** Messages before record `number` with an index above `index` do not count. */
export interface Cut {
  readonly number: number
  readonly index: number
}

/** A replacement of the whole log that has begun, and what the log knew before it. */
interface Staged extends Pick<PersistentState, 'index' | 'from' | 'saved' | 'applicationIndex'> {
  /** Number of its cut. */
  readonly number: number
}

/** What a member knows from its log: the last view, the last message, and its vote on the next view. */
export class PersistentState {
  /** From the oldest to the newest. */
  readonly views: LoggedView[] = []
  readonly cuts: Cut[] = []
  /**
   * The incarnations of this member in its last view, and later ones that have voted. The member answers for all of
   * them.
   */
  readonly lives = new Set<string>()
  /** The log has every message with a higher index. Older ones may be gone, and then a checkpoint replaces them. */
  from = 0
  /**
   * Index of the last message that is part of the newest checkpoint. If the group does not have that message, the whole
   * log is void.
   */
  saved = 0
  /** No message to the group itself, as opposed to a channel, has a higher index in this log. */
  applicationIndex = 0
  readonly records = new RecordIndex()
  /** The log may lack messages and votes, so it does not count in its group. It can only begin a new history. */
  isSalvaged = false
  /** A member of a Byzantine group wrote the log, so nothing else here applies. */
  isByzantine = false
  /** The highest ballot of a restart that this member has promised. */
  promised = 0
  /** This member's vote for the newest view, or null. */
  vote: { readonly ballot: number; readonly value: AgreedView } | null = null

  /** The random number of this log, to which a seat can belong: the first incarnation that has written it. */
  seat: string | undefined
  /** The record of `undo`, until the log has it. No other record may come first. */
  dueUndo: LogEntry | undefined

  #index = 0
  /** By tag of a channel: the index of its last message. */
  readonly #channelIndexes = new Map<number, number>()
  #lastNumber = 0
  #staged: Staged | undefined
  /** The records of replacements that were interrupted, by their first and last number. */
  readonly #undone: (readonly [first: number, last: number])[] = []
  /** Number of the record of the last view that this member has installed itself. */
  #installedAt = 0

  /** Index of the last message. */
  get index(): number {
    return Math.max(this.#index, this.from)
  }

  /**
   * The view and the message after which a group continues that is re-formed from this log. That undoes an unfinished
   * replacement. The checkpoint of a damaged log can be ahead of its records, and its states would skip new changes.
   */
  get reformBase(): { readonly view: AgreedView | undefined; readonly index: number } {
    const { index, saved } = this.#staged ?? this
    const end = this.#staged?.number ?? Number.POSITIVE_INFINITY
    return { view: this.views.findLast(({ number }) => number < end)?.view, index: Math.max(index, saved) }
  }

  /** Index of the last message that is not of the channel with that tag, or 0 if the log shows none. */
  indexOutside(tag: number): number {
    return [...this.#channelIndexes].reduce((max, [channel, last]) => (channel === tag ? max : Math.max(max, last)), 0)
  }

  /** The views since the log was last void. The log has no gap between them. */
  get validViews(): LoggedView[] {
    const voidUpTo = this.cuts.findLast(({ index }) => index === 0)?.number ?? 0
    return this.views.filter(({ number }) => number >= voidUpTo)
  }

  /** Whether the group lacks the message `index` of the checkpoint with that number. */
  isCut(number: number, index: number): boolean {
    return this.isUndone(number) || this.#lastUncut(number) < index
  }

  /**
   * The records without the messages that the group lacks. Each member divides the messages into records in its own
   * way, so a cut can lie within a record (R20).
   * @param upTo  cuts after this record do not count
   */
  *uncut(records: readonly LogRecord[], upTo?: number): Generator<LogRecord> {
    for (const record of records) {
      if (this.isUndone(record.number)) continue
      if (typeOf(record) === 'messages') {
        const { index, count } = messagesHead(record)
        const kept = this.#lastUncut(record.number, upTo) - index + 1
        if (kept > 0) yield kept < count ? firstMessagesOf(record, kept) : record
      } else yield record
    }
  }

  /** The highest index that counts in the record with that number. */
  #lastUncut(number: number, upTo = Number.POSITIVE_INFINITY): number {
    let last = Number.POSITIVE_INFINITY
    for (const cut of this.cuts) if (cut.number > number && cut.number <= upTo) last = Math.min(last, cut.index)
    return last
  }

  /** Whether the record, or the checkpoint with that number, belongs to a replacement that was interrupted. */
  isUndone(number: number): boolean {
    return this.#undone.some(([first, last]) => number >= first && number <= last)
  }

  /** Abandons an unfinished replacement, so that the log is as it was before. */
  undo(): void {
    if (this.#staged === undefined) return
    const { number, index } = this.#staged
    this.dueUndo = encodeRecord('cut', { index, undoes: number })
    this.#index = index
    this.#undo(number, this.#lastNumber + 1)
  }

  get last(): LoggedView | undefined {
    return this.views.at(-1)
  }

  takeAll(records: readonly LogRecord[]): void {
    for (const record of records) this.take(record)
  }

  /**
   * Takes the next record of the log.
   * @param bodyBytes  the size of the body, if `record` has only its beginning
   */
  take(record: LogRecord, bodyBytes = record.body.length): void {
    this.#lastNumber = record.number
    this.#apply(record)
    this.records.add(record.number, this.index, bodyBytes)
    if (typeOf(record) === 'cut') this.records.mark()
  }

  /** A checkpoint has replaced the records up to number `upTo`, and the messages up to index `from`. */
  trim(upTo: number, from: number): void {
    this.from = from
    const first = this.views.findLastIndex(({ number, index }) => number <= upTo && index <= from)
    this.views.splice(0, Math.max(0, first - TRIMMED_VIEWS_MAX))
  }

  #apply(record: LogRecord): void {
    this.isByzantine ||= typeOf(record) === 'byzantine'
    this.isSalvaged = typeOf(record) === 'lost'
    if (typeOf(record) === 'messages') {
      const { index, count, channel } = messagesHead(record)
      this.#index = index + count - 1
      this.#channelIndexes.set(channel, this.#index)
      if (channel === 0) this.applicationIndex = this.#index
      return
    }
    const decoded = decodeRecord(record)
    if (decoded?.type === 'view') this.#installed(decoded.body, decoded.number)
    else if (decoded?.type === 'vote') this.voted(decoded.body)
    else if (decoded?.type === 'cut') this.#cut(decoded.body, decoded.number)
  }

  #cut({ index, staged, undoes }: tutti.CutRecord.$Properties, number: number): void {
    const { from, saved, applicationIndex } = this
    if (staged) this.#staged = { number, index: this.index, from, saved, applicationIndex }
    this.#index = index ?? 0
    this.dueUndo = undefined
    if (undoes) return this.#undo(undoes, number)
    if (this.#index === 0) this.from = this.saved = 0
    this.applicationIndex = Math.min(this.applicationIndex, this.#index)
    for (const [channel, last] of this.#channelIndexes) if (last > this.#index) this.#channelIndexes.delete(channel)
    this.cuts.push({ number, index: this.#index })
  }

  /** If the staged cut is trimmed already, a later checkpoint knows the rest. */
  #undo(first: number, last: number): void {
    this.#undone.push([first, last - 1])
    for (const list of [this.views, this.cuts]) while ((list.at(-1)?.number ?? 0) >= first) list.pop()
    this.records.forgetFrom(first)
    if (this.#staged === undefined) return
    const { from, saved, applicationIndex } = this.#staged
    Object.assign(this, { from, saved, applicationIndex })
    this.#staged = undefined
  }

  voted({ promised, ballot, next, incarnation, seat }: tutti.VoteRecord.$Properties): void {
    this.seat ??= decodeSeatId(seat)
    // The view for which the member votes may contain this incarnation. It must answer for that view after a crash.
    if (incarnation?.length === 8) this.lives.add(toHex(incarnation))
    this.promised = Math.max(this.promised, promised ?? 0)
    const value = decodeView(next)
    if (value === undefined) return
    // The vote may decide that era.
    if (value.seats !== undefined) this.promised = Math.max(this.promised, value.era)
    const vote = { ballot: ballot ?? 0, value }
    if (this.vote === null || compareVotes(vote, this.vote) >= 0) this.vote = vote
  }

  /** The part of the log before a checkpoint may be gone. @param upTo  the last record that the checkpoint covers */
  begin(header: tutti.CheckpointHeader.$Properties, upTo: number): void {
    const { index, lag, view, vote, lives } = header
    this.from = (index ?? 0) - (lag ?? 0)
    this.saved = lastIndexIn(header)
    const isNewer = this.#installedAt <= upTo
    if (isNewer) for (const own of lives ?? []) this.lives.add(toHex(own))
    this.voted({ ...vote, next: isNewer || this.#isOfLastLineage(vote?.next) ? vote?.next : null })
    // The first messages of the log belong to this view.
    const isKnown = this.views.some(({ number, index }) => number <= upTo && index <= this.from)
    const first = view == null || isKnown ? undefined : loggedView(view, 0)
    if (first !== undefined) this.views.unshift(first)
  }

  #isOfLastLineage(view: tutti.View.$Properties | null | undefined): boolean {
    return decodeView(view)?.lineage === this.last?.view.lineage
  }

  #installed(record: tutti.ViewRecord.$Properties, number: number): void {
    const { incarnation } = record
    const installed = loggedView(record, number)
    if (installed === undefined) return
    this.views.push(installed)
    // Only views of one lineage can be compared. An old vote would otherwise hide those in a lineage that the group has
    // re-formed.
    if (this.vote?.value.lineage !== installed.view.lineage) this.vote = null
    this.#index = installed.index
    // The view comes from the log of another member.
    if (incarnation?.length !== 8) return
    this.#installedAt = number
    this.#staged = undefined
    this.seat ??= decodeSeatId(record.seat)
    const { members } = installed.view
    for (const own of this.lives) if (!members.some(member => member.incarnation === own)) this.lives.delete(own)
    this.lives.add(toHex(incarnation))
  }
}

/** Index of the last message that is part of any state in a checkpoint. */
export const lastIndexIn = ({ index, replicas }: tutti.CheckpointHeader.$Properties): number =>
  Math.max(index ?? 0, ...(replicas ?? []).map(replica => replica.index ?? 0))

function loggedView({ view, index }: tutti.ViewRecord.$Properties, number: number): LoggedView | undefined {
  const agreed = decodeView(view)
  return agreed && { view: agreed, index: index ?? 0, number }
}
