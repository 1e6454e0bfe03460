import type { Position } from '../../base/archive.js'
import { TuttiError } from '../../base/errors.js'
import { listed } from '../../base/prose.js'
import type { Start } from './messages.js'

/** The part of a cursor that follows the index. */
export const suffixOf = (tag: number): string => `-${tag.toString(16).padStart(8, '0')}`

export const cursorOf = ({ tag, index }: Position): string => index + suffixOf(tag)

/** Undefined if the text is no cursor. A file or a column of fixed width may have added white space. */
export function positionOf(cursor: string): Position | undefined {
  const [, index, tag] = /^(\d{1,15})-([\da-f]{8})$/.exec(cursor.trim()) ?? []
  return index === undefined ? undefined : { tag: Number.parseInt(tag, 16), index: Number(index) }
}

/** All of these servers lack the start. */
export function cursorError(start: Start, isExpired: boolean, servers: readonly string[]): TuttiError {
  const subject =
    start[0] === 'after' ? `the cursor ${cursorOf({ tag: start[1], index: start[2] })}` : 'the time of `from`'
  const problem = isExpired
    ? `the logs of ${listed(servers.toSorted())} do not reach back to ${subject}. ` +
      'To keep more messages, raise log.keepMs and log.keepBytes there'
    : `${subject} is not part of this group's history: it is another group's, or this one was restored or re-formed`
  return new TuttiError('ERR_TUTTI_CURSOR', `${problem}. To continue with a gap, subscribe with from: 'start'`)
}
