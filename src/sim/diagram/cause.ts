import type { DepartureReason, Member, ViewChange } from '../../types.js'

/** Why a view follows the last one, in a few words. @param self  the member that installs it */
export function causeOf({ joined, departures, stayed, promoted }: ViewChange, self: string): string {
  if (stayed.length === 0) return `${self} joins`
  const left = (why: DepartureReason): Member[] =>
    departures.filter(({ reason }) => reason === why).map(({ member }) => member)
  return [
    ...clause(left('excluded'), 'is excluded', 'are excluded'),
    ...clause(left('graceful'), 'leaves', 'leave'),
    ...clause(left('unknown'), 'is gone', 'are gone'),
    ...clause(joined, 'joins', 'join'),
    ...clause(promoted, 'has caught up', 'have caught up'),
  ].join(', ')
}

function clause(members: readonly Member[], singular: string, plural: string): string[] {
  if (members.length === 0) return []
  const subject = members.length > 2 ? `${members.length} members` : members.map(({ name }) => name).join(' and ')
  return [`${subject} ${members.length === 1 ? singular : plural}`]
}
