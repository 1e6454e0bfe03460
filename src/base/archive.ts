import type { AgreedView } from './agreed-view.js'

/**
 * A place in a group's history: after the message `index`, in the view with that tag. The index alone would not do,
 * because a restore or a re-form gives it to another message.
 */
export interface Position {
  readonly tag: number
  readonly index: number
}

/** The messages up to `index` were logged no later than `ms`, a time of day. */
export interface TimeMark {
  readonly ms: number
  readonly index: number
}

/** A view, and the index of the last message before it. */
export interface ArchivedView {
  readonly view: AgreedView
  readonly index: number
}

export type ArchiveEntry =
  | ({ readonly type: 'view' } & ArchivedView)
  | ({ readonly type: 'time' } & TimeMark)
  /** The body of a record of messages, of which those after the index `after` and up to `last` count. */
  | {
      readonly type: 'messages'
      readonly view: AgreedView
      readonly body: Uint8Array
      readonly after: number
      readonly last: number
    }

/**
 * About 1 MiB of a history: the messages after the index `after` and up to `last`, with their views and times. It may
 * lack messages that nobody can read.
 */
export interface Passage {
  readonly after: number
  readonly last: number
  /** The view at its beginning. */
  readonly first: ArchivedView
  /** The time marks before its beginning that still matter (log/archive/times.ts). */
  readonly times: readonly TimeMark[]
  readonly entries: readonly ArchiveEntry[]
}

/** Tells which channels and topics a passage may have (log/archive/topic-filter.ts). */
export type TopicFilter = Uint8Array

/** Whether a reader needs the entries of a passage. A passage without `topics` may have any message. */
export type IsNeeded = (passage: { readonly last: number; readonly topics?: TopicFilter | undefined }) => boolean

/** A passage in memory of its own, and in the form in which it is stored and sent. */
export interface Excerpt extends Omit<Passage, 'entries'> {
  readonly records: readonly { readonly type: number; readonly body: Uint8Array }[]
}

/** Whether anybody can read a message of the record with that body. */
export type IsReadable = (messages: Uint8Array) => boolean

/** Why a history does not reach further back. `lost`: no server has the earlier messages. */
export const CAUSES = ['age', 'size', 'full', 'lost'] as const
export type Cause = (typeof CAUSES)[number]

export interface KeepLimits {
  readonly keepMs: number
  readonly bytesMax: number
}

/** How far back the history of a log reaches. */
export interface Extent {
  /** The log has every message with a higher index. */
  readonly index: number
  /** Like `index`, but also counts the parts that lie before a gap. */
  readonly earliest: number
  /** About when the message after `index` was logged, as a time of day. Undefined if the log does not tell. */
  readonly sinceMs: number | undefined
  /** The size of the files that stay only for the history. */
  readonly keptBytes: number
  /** Undefined if the log begins with the first message, or lacks a part of its retention. */
  readonly cause: Cause | undefined
}

/** Why a history has become shorter than `keepMs`. */
export type Shortening =
  | { readonly cause: 'size'; readonly bytesMax: number }
  | { readonly cause: 'full' }
  | { readonly cause: 'failure'; readonly error: unknown }

/** How long a log keeps the messages that a checkpoint has replaced. */
export interface Retention {
  readonly keepMs: number
  /** Undefined: the default, which depends on the volume. */
  readonly keepBytes: number | undefined
  readonly isReadable: IsReadable
  timeOfDay(): number
  onShortened(shortening: Shortening): void
}

/**
 * The unbroken end of a log's history, including the part that checkpoints have replaced. It has the records that are
 * written. A reader holds nothing up, so the beginning can expire between any two calls.
 */
export interface LogArchive {
  /** Undefined while the log has no view. */
  readonly extent: Extent | undefined
  /** Resolves when `extent` includes the files of earlier runs. */
  opened(): Promise<KeepLimits>
  has(position: Position): Promise<boolean>
  /** The last view that began no later than after that message. */
  viewAt(index: number): Promise<AgreedView | undefined>
  /** An index up to which all messages are older than that time. Undefined if a newer message may be gone. */
  indexAtTime(ms: number, nowMs: number): Promise<number | undefined>
  /** The index up to which no message has a higher token. Undefined if a message with a higher one may be gone. */
  indexAtToken(token: number): Promise<number | undefined>
  /** The size of the kept files that have messages after that index. */
  keptBytesAfter(index: number): Promise<number>
  /**
   * Begins with the passage that has the message after that index, or with the oldest one. Passages may be missing
   * at the beginning and in the middle, if they have expired. The bodies of a passage are valid until the next one
   * is requested.
   * @param isNeeded  may be called one passage ahead. A passage that is not needed is not read, and has no entries
   */
  read(index: number, isNeeded?: IsNeeded): AsyncIterable<Passage>
  /** The last messages up to that position, at least one. They may come from a part that lies before a gap. */
  before(position: Position, isReadable: IsReadable): Promise<Excerpt | undefined>
  /**
   * Adds earlier messages, newest first, until the history has reached its limits. If `before` has none sooner,
   * resolves to the position at which the history begins.
   */
  extend(before: (position: Position) => Promise<Excerpt | undefined>): Promise<Position | undefined>
  /** Notes why nothing precedes that position, and deletes the parts that lie before a gap. */
  settle(position: Position, cause: Cause): Promise<void>
}
