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

type LastView = Pick<Stay, 'lineage' | 'id' | 'view' | 'members'>

const lifeOf = ({ lives }: TracedProcess): Life => lives[lives.length - 1]
/** The view in which the member has ended, whether or not its application has read that. */
const lastViewOf = (process: TracedProcess): LastView | undefined => process.unreadView ?? lifeOf(process).stays.at(-1)
const incarnationOf = (process: TracedProcess): string => (process.unreadView ?? lifeOf(process)).incarnation

/** @param live  the live processes of one group */
function judge(live: readonly TracedProcess[], report: Report): void {
  const staying = live.filter(({ isLeaving }) => !isLeaving)
  const leaving = new Set(live.filter(({ isLeaving }) => isLeaving).map(incarnationOf))
  const able = live.flatMap(process => lastViewOf(process) ?? []).filter(last => canGoOn(last, live))
  // The expected view is the one with the most members among those that have a quorum.
  const sizes = able.map(({ view }) => able.filter(last => last.view === view).length)
  const whole = able[sizes.indexOf(Math.max(...sizes))]
  if (whole === undefined) return
  const expected = new Map(staying.map(process => [incarnationOf(process), process.name]))
  const present = new Set(whole.members.map(({ incarnation }) => incarnation))
  const strange = whole.members.filter(({ incarnation }) => !expected.has(incarnation) && !leaving.has(incarnation))
  const missing = [...expected].flatMap(([incarnation, name]) => (present.has(incarnation) ? [] : name))
  for (const process of staying) {
    const last = lastViewOf(process)
    if (last === undefined) {
      // An application that does not read views has none in a trace of real processes.
      if (!present.has(incarnationOf(process))) report(process.id, 'ended in no view')
    } else if (last.view !== whole.view) {
      report(process.id, `ended in ${text(last)}, while others are in ${text(whole)}`)
    } else {
      if (strange.length > 0) report(process.id, `ended in ${text(last)}, although ${namesOf(strange)} is not alive`)
      if (missing.length > 0) report(process.id, `ended in ${text(last)}, without ${missing.join(' ')}`)
    }
  }
}

/** Whether the live voters that are still in this view are a quorum of it. */
function canGoOn({ members, view }: LastView, live: readonly TracedProcess[]): boolean {
  // A member without a view in its trace counts as a member of every view that lists it.
  const isThere = (process: TracedProcess): boolean => (lastViewOf(process)?.view ?? view) === view
  const there = new Set(live.filter(isThere).map(incarnationOf))
  return isQuorum(
    members.filter(({ voter }) => voter),
    ({ incarnation }) => there.has(incarnation),
  )
}

const text = ({ lineage, id, members }: LastView): string =>
  `view ${id} of ${namesOf(members)} (lineage ${lineage.slice(-6)})`
