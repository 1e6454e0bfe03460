import type { SavedStates } from '../../log/checkpoint-state.js'
import { bytes, flag, listOf, MessageFormat, number, objectOf, text, tupleOf } from '../formats.js'
import type { ViewMark } from './divergence.js'

export const LOG_CHANNEL = 'tutti:history'

/** From a joiner. */
export type LogRequest =
  /**
   * The joiner needs the log after the last view and message of its own. Its newest checkpoint ends with message
   * `saved`. The view's tag is needed because a group that was restored from copies uses a view's id again.
   */
  | ['since', lineage: string, view: number, index: number, saved: number, tag: number]
  /** In place of 'since', if the joiner has an application: it has room for that many bytes of kept records. */
  | ['resume', lineage: string, view: number, index: number, saved: number, tag: number, roomBytes: number]
  /** The joiner has dropped messages that came while it received the log: those after index `after`, up to `upTo`. */
  | ['more', after: number, upTo: number]

/** A message between a joiner and the member that sends it the log. */
export type LogTransferMessage =
  | LogRequest
  /** Precedes 'begin' if the view of a 'since' is not among these, the sender's own. */
  | ['views', views: readonly ViewMark[]]
  /**
   * The joiner's messages up to index `common` are those of the group. Its log keeps those up to `kept`.
   * It comes again if kept records expire on their way.
   */
  | ['begin', common: number, kept: number]
  /**
   * The sender no longer has the records of the next messages, but it has the state after message `index`. The parts of
   * that state follow, with an 'end' of their own.
   */
  | ['state', states: SavedStates]
  | ['part', part: Uint8Array]
  | ['records', records: readonly [type: number, body: Uint8Array][]]
  | ['end']
  /** A piece of an encoded message that exceeds the group's limit; an empty one follows the last. */
  | ['fragment', piece: Uint8Array]
  /** The sender cannot send its log. */
  | ['failed', why: string]

export const FORMAT = new MessageFormat<LogTransferMessage>({
  since: [text, number, number, number, number],
  resume: [text, number, number, number, number, number],
  more: [number, number],
  views: [listOf(tupleOf(number, number))],
  begin: [number, number],
  state: [
    objectOf({
      index: number,
      lag: number,
      stateless: flag,
      replicas: listOf(objectOf({ name: text, index: number })),
    }),
  ],
  part: [bytes],
  records: [listOf(tupleOf(number, bytes))],
  end: [],
  fragment: [bytes],
  failed: [text],
})
