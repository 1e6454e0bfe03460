import { listed } from './prose.js'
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

/** Returns a text such as "cello was excluded; oboe joined". */
export function causeText({ start, members, omitted }: ViewCause): string {
  const parts = Object.entries(VERBS).flatMap(([kind, [one, several]]) => {
    const names = members.filter(({ change }) => change === kind).map(({ name }) => name)
    if (names.length === 0) return []
    if (kind === 'joined' && start === 'founded') return `${listed(names)} created the group`
    return `${listed(names)} ${names.length > 1 ? several : one}`
  })
  if (start === 'continued') parts.push('the remaining members continue the group')
  if (omitted > 0) parts.push(`${omitted} ${parts.length > 0 ? 'more ' : ''}member${omitted > 1 ? 's' : ''} changed`)
  return parts.join('; ') || "a member's role or a setting changed"
}
