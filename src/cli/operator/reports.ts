import { type MemberReport, TuttiError } from 'tutti'
import { hasQuorum } from '../../base/reports.js'
import { table } from '../columns.js'

/**
 * @throws TuttiError if the members run several groups with logs. Whichever has a quorum, it is not the group that the
 *   operator means
 */
export function checkOneGroup(group: string, reports: readonly MemberReport[]): void {
  const logged = reports.filter(report => hasQuorum(report) && report.standing?.history?.isLogged)
  const other = logged.find(({ place }) => place?.lineage !== logged[0].place?.lineage)
  if (other === undefined) return
  const problem = `${logged[0].name} and ${other.name} run separate groups named ${group}, as after a restore on both`
  const remedy =
    'keep one, stop the members of the other, run `tutti log DIR --adopt` for their logs, and start them again'
  throw new TuttiError('ERR_TUTTI_LINEAGE', `${problem}: ${remedy}`)
}

/** Names of the members of the view, as far as the report has room for them. */
export const viewOf = ({ name, place }: MemberReport): string[] => (place === null ? [] : [name, ...place.next])

/** Names of the members that others have in their views or wait for, and that do not answer. */
export function silentIn(reports: readonly MemberReport[]): string[] {
  const named = new Set(reports.flatMap(report => [...viewOf(report), ...(report.waiting?.members ?? [])]))
  for (const { name } of reports) named.delete(name)
  return [...named].sort()
}

/** The position of the member in the group's history, in words. */
export function historyText({ standing }: MemberReport): string {
  if (standing?.history == null) return 'nothing'
  const { view, index } = standing.history
  return view === 0 ? 'an outdated state' : `view ${view}, message ${index}`
}

/** The processes that have answered, what each has and waits for, and the members that are silent. */
export function memberTable(reports: readonly MemberReport[]): string[] {
  const rows = reports.map(report => {
    const { name, endpoint, place, waiting, standing } = report
    const host = endpoint.address.includes(':') ? `[${endpoint.address}]` : endpoint.address
    return [
      standing?.isWitness ? `${name} (witness)` : name,
      `${host}:${endpoint.port}`,
      `${place?.view ?? '-'}`,
      historyText(report),
      waiting?.members.join(', ') || (waiting?.reason ?? '-'),
    ]
  })
  const silent = silentIn(reports).map(name => [name, 'no answer', '-', '-', '-'])
  return table([['MEMBER', 'ADDRESS', 'VIEW', 'HAS', 'WAITS FOR'], ...rows, ...silent])
}
