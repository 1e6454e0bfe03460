import type { MemberChange, ReportedChange, ViewCause } from '../types.js'
import type { tutti } from './generated/control.js'
import { MEMBERS_MAX } from './limits.js'

/** By number on the wire. */
const STARTS: readonly ViewCause['start'][] = [null, 'founded', 'continued']
const CHANGES: readonly MemberChange[] = ['unknown', 'graceful', 'excluded', 'joined', 'promoted', 'removed']

export function encodeChange({ start, members, ...numbers }: ReportedChange): tutti.ReportedChange.$Properties {
  const names = members.map(({ name }) => name)
  const changes = members.map(({ change }) => CHANGES.indexOf(change))
  return { ...numbers, start: STARTS.indexOf(start), names, changes }
}

/** Leaves out those that are malformed. A kind of change from a later release counts as omitted. */
export const decodeChanges = (all: readonly tutti.ReportedChange.$Properties[]): ReportedChange[] =>
  all.flatMap(({ view, size, ageMs, start, names, changes, omitted }) => {
    if (!view || !size || size > MEMBERS_MAX || !Number.isSafeInteger(ageMs ?? 0) || (ageMs ?? 0) < 0) return []
    const members = (names ?? []).flatMap((name, i) => {
      const change = CHANGES[changes?.[i] ?? -1]
      return change === undefined ? [] : { name, change }
    })
    const unread = (names?.length ?? 0) - members.length
    return {
      view,
      size,
      ageMs: ageMs ?? 0,
      start: STARTS[start ?? 0] ?? null,
      members,
      omitted: (omitted ?? 0) + unread,
    }
  })
