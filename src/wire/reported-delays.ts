// The parts of a report that say who is slow: the member's own readers, and the sequencer.
import type { MemberReport, SlowSequencer, UnreadStats } from '../base/types.js'
import type { tutti } from './generated/control.js'

/** By number on the wire. */
const KINDS: readonly UnreadStats['kind'][] = ['subscription', 'loop', 'watcher']
const CAUSES: readonly SlowSequencer['cause'][] = ['stalls', 'distance']

const READERS_MAX = 3
const SUBJECT_CHARS_MAX = 80

export function shortened(subject: string): string {
  const chars = [...subject]
  return chars.length > SUBJECT_CHARS_MAX ? `${chars.slice(0, SUBJECT_CHARS_MAX - 3).join('')}...` : subject
}

/** The part of `Stats.unread` that a report has. */
export function reportedUnread(unread: readonly UnreadStats[] = []): Pick<MemberReport, 'unread'> {
  const first = unread.slice(0, READERS_MAX).map(reader => ({ ...reader, subject: shortened(reader.subject) }))
  return first.length > 0 ? { unread: first } : {}
}

export const encodeReader = (reader: UnreadStats): tutti.ReportedReader.$Properties => ({
  ...reader,
  kind: KINDS.indexOf(reader.kind),
})

export const encodeSequencer = (sequencer: SlowSequencer): tutti.ReportedSequencer.$Properties => ({
  ...sequencer,
  cause: CAUSES.indexOf(sequencer.cause),
})

export const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0

/** Leaves out what is malformed, or of a kind that a later release has added. */
export function decodeDelays(surveyed: tutti.Surveyed.$Properties): Pick<MemberReport, 'unread' | 'slowSequencer'> {
  const unread = (surveyed.unread ?? []).flatMap(reader => {
    const [kind, messages, behindMs] = [KINDS[reader.kind ?? 0], reader.messages ?? 0, reader.behindMs ?? 0]
    const isValid = kind !== undefined && isCount(messages) && isCount(behindMs)
    return isValid ? { kind, subject: reader.subject ?? '', messages, behindMs } : []
  })
  const { name, cause: number, ms } = surveyed.slowSequencer ?? {}
  const cause = CAUSES[number ?? 0]
  return { ...reportedUnread(unread), ...(name && cause && { slowSequencer: { name, cause, ms: ms ?? 0 } }) }
}
