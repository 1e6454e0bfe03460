import { type Checker, liveness, type Report } from './checker.js'
import { type Life, namesOf, type Stay, type TracedProcess } from './life.js'
import { isQuorum } from './quorum.js'

/**
 * After the network has healed, one view has all live members that do not want to leave, and no others. This does not
 * apply if the quorum is lost for good: if no view has a quorum of voters that are still in it, or too few live for a
 * majority of the seats.
 */
export const membershipPrecision: Checker = liveness('membership-precision', ({ processes, seats }, report) => {
  const groups = new Map<string, TracedProcess[]>()
  for (const process of processes) {
    const isLive = process.isNamed && lifeOf(process).fate === 'live'
    if (isLive) groups.set(process.group, [...(groups.get(process.group) ?? []), process])
  }
  for (const live of groups.values()) if (2 * live.length > seats) judge(live, report)
})

const lifeOf = ({ lives }: TracedProcess): Life => lives[lives.length - 1]
const stayOf = (process: TracedProcess): Stay | undefined =>
  process.unreadView ? undefined : lifeOf(process).stays.at(-1)
/** The view in which the member has ended, whether or not its application has read that. */
const lastViewOf = (process: TracedProcess): Pick<Stay, 'lineage' | 'id' | 'view'> | undefined =>
  process.unreadView ?? stayOf(process)
const incarnationOf = (process: TracedProcess): string => (process.unreadView ?? lifeOf(process)).incarnation

/** @param live  the live processes of one group */
function judge(live: readonly TracedProcess[], report: Report): void {
  const staying = live.filter(({ isLeaving }) => !isLeaving)
  const leaving = new Set(live.filter(({ isLeaving }) => isLeaving).map(incarnationOf))
  const stays = live.map(stayOf).filter(stay => stay !== undefined)
  const able = stays.filter(stay => canGoOn(stay, live))
  // The expected view is the one with the most members among those that have a quorum.
  const sizes = able.map(({ view }) => able.filter(stay => stay.view === view).length)
  const whole = able[sizes.indexOf(Math.max(...sizes))]
  if (whole === undefined) return
  const expected = new Map(staying.map(process => [incarnationOf(process), process.name]))
  for (const process of staying) {
    const [stay, last] = [stayOf(process), lastViewOf(process)]
    if (last === undefined) {
      // An application that does not read views has none in a trace of real processes.
      if (!whole.incarnations.has(incarnationOf(process))) report(process.id, 'ended in no view')
    } else if (last.view !== whole.view) {
      report(process.id, `ended in ${text(last)}, while others are in ${text(whole)}`)
    } else if (stay !== undefined) {
      const strange = stay.members.filter(({ incarnation }) => !expected.has(incarnation) && !leaving.has(incarnation))
      const missing = [...expected].filter(([incarnation]) => !stay.incarnations.has(incarnation))
      if (strange.length > 0) report(process.id, `ended in ${text(stay)}, although ${namesOf(strange)} is not alive`)
      if (missing.length > 0)
        report(process.id, `ended in ${text(stay)}, without ${missing.map(([, name]) => name).join(' ')}`)
    }
  }
}

/** Whether the live voters that are still in this view are a quorum of it. */
function canGoOn({ members, view }: Stay, live: readonly TracedProcess[]): boolean {
  // A member without a view in its trace counts as a member of every view that lists it.
  const isThere = (process: TracedProcess): boolean => (lastViewOf(process)?.view ?? view) === view
  const there = new Set(live.filter(isThere).map(incarnationOf))
  return isQuorum(
    members.filter(({ voter }) => voter),
    ({ incarnation }) => there.has(incarnation),
  )
}

const text = ({ lineage, id, members }: Pick<Stay, 'lineage' | 'id'> & Partial<Stay>): string =>
  `view ${id}${members ? ` of ${namesOf(members)}` : ''} (lineage ${lineage.slice(-6)})`
