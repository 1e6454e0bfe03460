import type { MemberReport } from 'tutti'
import { table } from '../columns.js'
import { historyText, silentIn } from './reports.js'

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
