import type { MemberReport } from 'tutti'

/** Whether the member is part of a group that continues by itself. An older release says only why it cannot send. */
export const hasQuorum = ({ standing, place, waiting }: MemberReport): boolean =>
  standing?.hasQuorum ?? (place !== null && waiting?.reason !== 'no-quorum')

/** Names of the members of the view, as far as the report has room for them. */
export const viewOf = ({ name, place }: MemberReport): string[] => (place === null ? [] : [name, ...place.next])

/** Names of the members that others have in their views or wait for, and that do not answer. */
export function silentIn(reports: readonly MemberReport[]): string[] {
  const named = new Set(reports.flatMap(report => [...viewOf(report), ...(report.waiting?.members ?? [])]))
  for (const { name } of reports) named.delete(name)
  return [...named].sort()
}

/** The position of the member in the group's history, in words. */
export function historyText({ standing, version }: MemberReport): string {
  if (standing === null) return `unknown (tutti ${version})`
  if (standing.history === null) return 'nothing'
  const { view, index } = standing.history
  return view === 0 ? 'an outdated state' : `view ${view}, message ${index}`
}
