import type { MemberChange, ViewCause } from './types.js'

/** What happened, for one member and for several. */
const VERBS: Readonly<Record<MemberChange, readonly [one: string, several: string]>> = {
  excluded: ['was excluded', 'were excluded'],
  unknown: ['is gone', 'are gone'],
  removed: ['was removed', 'were removed'],
  graceful: ['left gracefully', 'left gracefully'],
  joined: ['joined', 'joined'],
  promoted: ['became a voter', 'became voters'],
}

const listed = (names: readonly string[]): string =>
  names.length > 1 ? `${names.slice(0, -1).join(', ')} and ${names.at(-1)}` : names[0]

/** Returns a text such as "cello was excluded; oboe joined". */
export function causeText({ start, members, omitted }: ViewCause): string {
  const parts = Object.entries(VERBS).flatMap(([kind, [one, several]]) => {
    const names = members.filter(({ change }) => change === kind).map(({ name }) => name)
    if (names.length === 0) return []
    if (kind === 'joined' && start === 'founded') return `${listed(names)} founded the group`
    return `${listed(names)} ${names.length > 1 ? several : one}`
  })
  if (start === 'continued') parts.push('the group continues in a new lineage')
  if (omitted > 0) parts.push(`${omitted} ${parts.length > 0 ? 'more ' : ''}member${omitted > 1 ? 's' : ''} changed`)
  return parts.join('; ') || "a member's role or a setting changed"
}
