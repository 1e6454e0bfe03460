import { type MemberReport, TuttiError } from 'tutti'
import { hasQuorum, type SeatInfo, seatsIn } from '../../base/reports.js'
import { table } from '../columns.js'
import type { Operator } from './operator.js'
import { removeMember } from './removal.js'
import { checkOneGroup } from './reports.js'

const STATES = { voting: 'votes', receiving: 'receives the log', waiting: 'waits for a quorum', absent: 'absent' }

export function seatTable(seats: readonly SeatInfo[]): string[] {
  const rows = seats.map(({ id, name, state, isFormer }) => [
    id,
    name,
    isFormer ? `${STATES[state]}, being removed` : STATES[state],
  ])
  return table([['SEAT', 'MEMBER', 'STATE'], ...rows])
}

/**
 * Takes a seat away from its log. If its member is still running, that is removed first.
 * @param which  the id of the seat, or the name of its member
 */
export async function removeSeat(operator: Operator, which: string, timeoutMs: number): Promise<SeatInfo> {
  const { group } = operator
  const isOver = operator.deadline(timeoutMs)
  let reports = await operator.find(reports => coordinatorIn(reports) !== undefined)
  const seat = seatNamed(requireSeats(group, reports), which, group)
  if (!reports.some(hasQuorum)) {
    const remedy = `start the missing members, or run \`tutti reform ${group}\``
    throw new TuttiError('ERR_TUTTI_QUORUM', `${group} has no quorum that could remove a seat: ${remedy}`)
  }
  if (seat.state !== 'absent') await removeMember(operator, seat.name, timeoutMs)
  const isDone = (reports: readonly MemberReport[]): boolean =>
    reports.some(hasQuorum) && !seatsIn(reports).some(({ id }) => id === seat.id)
  for (;;) {
    // An instruction holds for one view only, so it is repeated.
    const coordinator = coordinatorIn(reports)
    const outcome = coordinator && (await operator.instruct(coordinator, { action: 'unseat', name: seat.id }))
    if (outcome === 'needed') {
      const remedy = 'start another server, which takes the seat, or lower `servers`'
      throw new TuttiError(
        'ERR_TUTTI_QUORUM',
        `${group} would have too few seats without the seat of ${seat.name}: ${remedy}`,
      )
    }
    reports = await operator.survey(isDone)
    if (isDone(reports)) return seat
    if (isOver())
      throw new TuttiError('ERR_TUTTI_ABORTED', `${seat.name} still has its seat after ${timeoutMs / 1_000} s`)
  }
}

const coordinatorIn = (reports: readonly MemberReport[]): MemberReport | undefined =>
  reports.find(report => hasQuorum(report) && report.place?.rank === 0)

function seatNamed(seats: readonly SeatInfo[], which: string, group: string): SeatInfo {
  const found = seats.filter(({ id, name }) => id === which || name === which)
  if (found.length === 1) return found[0]
  const problem =
    found.length === 0 ? `${group} has no seat '${which}'` : `several seats of ${group} are named '${which}'`
  throw new TuttiError('ERR_TUTTI_NOT_MEMBER', `${problem}: pass an id from \`tutti state ${group} --seats\``)
}

/** Like `seatsIn`. @throws TuttiError if the group has no seats */
export function requireSeats(group: string, reports: readonly MemberReport[]): SeatInfo[] {
  const seats = seatsIn(reports)
  if (seats.length > 0) return seats
  checkOneGroup(group, reports)
  const problem = reports.some(({ standing }) => standing?.history?.isLogged)
    ? 'has logs, but no seats: they need the option `servers`, and a majority of that many servers in the group'
    : 'has no seats: they need logs, the option `servers`, and all those servers at the first start'
  throw new TuttiError('ERR_TUTTI_OPTION', `${group} ${problem}`)
}
