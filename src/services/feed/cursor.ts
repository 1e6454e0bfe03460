import type { Cause, Position } from '../../base/archive.js'
import { TuttiError } from '../../base/errors.js'
import { listed } from '../../base/prose.js'
import type { Start } from './messages.js'
import type { StartVerdict } from './refusals.js'

/** The part of a cursor that follows the index. */
export const suffixOf = (tag: number): string => `-${tag.toString(16).padStart(8, '0')}`

export const cursorOf = ({ tag, index }: Position): string => index + suffixOf(tag)

/** Undefined if the text is no cursor. A file or a column of fixed width may have added white space. */
export function positionOf(cursor: string): Position | undefined {
  const [, index, tag] = /^(\d{1,15})-([\da-f]{8})$/.exec(cursor.trim()) ?? []
  return index === undefined ? undefined : { tag: Number.parseInt(tag, 16), index: Number(index) }
}

const CAUSES: Readonly<Record<Cause, string>> = {
  age: 'Those messages were older than log.keepMs. To keep more, raise it at the servers',
  size: 'The history has reached log.keepBytes. To keep more, raise it at the servers',
  full: 'Those messages had to make room on a full disk. To keep more, enlarge the volumes of the servers',
  lost: 'No server has those messages: their files were lost, or the group began from a backup without them',
}
/** A server of the previous release gives no cause. */
const LIMITS = 'To keep more messages, raise log.keepMs and log.keepBytes there'

/** All servers lack the start. */
export function cursorError(start: Start, verdict: Exclude<StartVerdict, { is: 'open' }>): TuttiError {
  const subject =
    start[0] === 'after' ? `the cursor ${cursorOf({ tag: start[1], index: start[2] })}` : 'the time of `from`'
  return new TuttiError('ERR_TUTTI_CURSOR', textOf(subject, verdict))
}

function textOf(subject: string, verdict: Exclude<StartVerdict, { is: 'open' }>): string {
  if (verdict.is === 'gone') {
    const { cause } = verdict.longest
    const problem = `the logs of ${listed(verdict.servers)} do not reach back to ${subject}`
    return `${problem}. ${cause ? CAUSES[cause] : LIMITS}. To continue with a gap, subscribe with from: 'start'`
  }
  const problem = `${subject} is not part of this group's history: it is another group's, or this one was restored or re-formed`
  if (verdict.shared === undefined)
    return `${problem}. To begin again, subscribe with from: 'start'. That repeats the messages that both histories have`
  const shared = cursorOf(verdict.shared)
  return `${problem}. In that case, the messages after ${shared} are lost. To continue there, subscribe with from: '${shared}'`
}
