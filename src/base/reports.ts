import type { MemberReport, ReportedSeat } from './types.js'

/** Whether the member is part of a group that continues by itself. */
export const hasQuorum = ({ standing }: MemberReport): boolean => standing?.hasQuorum ?? false

export interface SeatInfo extends Pick<ReportedSeat, 'id' | 'name' | 'isFormer'> {
  /** 'receiving' means that its member is receiving the log, and 'waiting' that it has no view with a quorum. */
  readonly state: 'voting' | 'receiving' | 'waiting' | 'absent'
}

/** The seats as the member with the newest view knows them; none if the group has no seats. */
export function seatsIn(reports: readonly MemberReport[]): SeatInfo[] {
  const informant = bestInformed(reports)
  return (informant?.seats ?? []).map(({ id, name, isFormer, member }) => {
    const holder = reports.find(({ seat }) => seat === id)
    const isRunning = hasQuorum(informant!) && member !== 'absent'
    return { id, name: holder?.name ?? name, isFormer, state: isRunning ? member : holder ? 'waiting' : 'absent' }
  })
}

function bestInformed(reports: readonly MemberReport[]): MemberReport | undefined {
  const viewOf = ({ place, standing }: MemberReport): number => place?.view ?? standing?.history?.view ?? 0
  const byRank = (a: MemberReport, b: MemberReport): number =>
    Number(hasQuorum(b)) - Number(hasQuorum(a)) || viewOf(b) - viewOf(a)
  return reports.filter(({ seats }) => seats !== undefined).toSorted(byRank)[0]
}
