import type { TraceMember } from '../trace.js'
import { type Checker, type Report, safety } from './checker.js'
import type { History } from './history.js'
import { counted, type Life, type Stay, senderOf, shown } from './life.js'

/**
 * Two members that continue together from one view to the next have delivered the same messages in the first. The
 * members in the `transfer` of a view did come from the same previous view.
 */
export const viewSynchrony: Checker = safety('view-synchrony', (history, report) => {
  const first = new Map<string, Companion>()
  for (const life of history.lives) {
    for (const stay of life.stays) {
      const { before } = stay
      if (before === undefined || !stay.isShared) continue
      for (const peer of transferOf(stay)) {
        const objection = objectionTo(peer, stay, before, history)
        if (objection !== undefined)
          report(life, `has ${peer.name} in the transfer of view ${stay.id}, but ${peer.name} ${objection}`)
      }
      const delivered = counted(before.deliveries, item => `${senderOf(item)}\0${item.key}`)
      const move = `${before.view} ${stay.view}`
      const other = first.get(move)
      const own = { life, stay: before, delivered }
      if (other === undefined) first.set(move, own)
      else {
        judge(own, other, report)
        judge(other, own, report)
      }
    }
  }
})

/** A member that continued from a view, and its deliveries in it. */
interface Companion {
  readonly life: Life
  readonly stay: Stay
  readonly delivered: ReadonlyMap<string, number>
}

/** Reports a message that `one` lacks. */
function judge(one: Companion, other: Companion, report: Report): void {
  const { stay } = other
  const lacking = stay.deliveries.find(item => {
    const id = `${senderOf(item)}\0${item.key}`
    return (one.delivered.get(id) ?? 0) < (other.delivered.get(id) ?? 0)
  })
  if (lacking === undefined) return
  const what = `${shown(lacking.key)} from ${lacking.name}`
  report(one.life, `continued from view ${stay.id} without ${what}, which ${other.life.process.id} delivered in it`)
}

const transferOf = ({ isSuccessor, transfer, members }: Stay): TraceMember[] =>
  isSuccessor ? members.filter(({ name }) => transfer?.includes(name)) : []

/** Why a peer cannot have come to `stay` from the view `before`; undefined if its trace agrees. */
function objectionTo(
  { incarnation }: TraceMember,
  stay: Stay,
  before: Stay,
  { byIncarnation }: History,
): string | undefined {
  const cameFromElsewhere = `did not come from view ${before.id}`
  if (!before.incarnations.has(incarnation)) return cameFromElsewhere
  const there = byIncarnation.get(incarnation)?.stays.find(({ view }) => view === stay.view)
  if (there?.caughtUpTo !== undefined) {
    const { caughtUpTo } = there
    const lacking = before.deliveries.find(({ index = 0 }) => index > caughtUpTo)
    return lacking && `has not read ${shown(lacking.key)} from ${lacking.name} in its log`
  }
  // The application may not have seen the first views of its member.
  if (there?.before === undefined) return undefined
  // Nor does it see the first views after a lost merge, if it gets the state of a later one. Until then it has no vote.
  const wasWaiting = before.members.some(member => member.incarnation === incarnation && !member.voter)
  if (wasWaiting && there.before.lineage !== there.lineage && !there.isShared) return undefined
  return there.isShared && there.before.view === before.view ? undefined : cameFromElsewhere
}
