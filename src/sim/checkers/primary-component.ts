import { type Checker, safety } from './checker.js'
import type { History } from './history.js'
import { composition, type Life, namesOf, type Stay } from './life.js'
import { isQuorum } from './quorum.js'

/**
 * Two views of one lineage compete if they have the same id or the same previous view. At most one of them is primary.
 * And a view has a successor only if a quorum of its voters can have agreed. The trace does not show the votes, so only
 * a voter that was never in the view, although its trace continues beyond it, counts as one that cannot have agreed.
 */
export const primaryComponent: Checker = safety('primary-component', (history, report) => {
  const byId = new Map<string, Seen>()
  const byOrigin = new Map<string, Seen>()
  const judged = new Set<string>()
  for (const life of history.lives) {
    for (const stay of life.stays.filter(({ primary }) => primary)) {
      const twin = rival(byId, stay.view, stay, life)
      if (twin !== undefined) report(life, `is in primary ${text(stay)}, but ${whereabouts(twin)}`)
      const { before } = stay
      if (before === undefined || !stay.isSuccessor) continue
      const other = twin ?? rival(byOrigin, before.view, stay, life)
      if (other !== undefined && other !== twin)
        report(life, `continued from view ${before.id} to primary ${text(stay)}, but ${whereabouts(other)}`)
      const move = `${composition(before)} ${composition(stay)}`
      if (judged.has(move)) continue
      judged.add(move)
      const able = ableVoters(before, stay, history)
      if (isQuorum(before.members.filter(isVoter), voter => able.includes(voter))) continue
      // A member with a seat takes part before it is a voter.
      const seated = able.length + before.members.filter(({ voter }) => !voter).length
      if (history.seats > 0 && able.length > 0 && 2 * seated > history.seats) continue
      const voters = namesOf(before.members.filter(isVoter))
      report(
        life,
        `continued from view ${before.id} to view ${stay.id}, but of its voters ${voters} only ${namesOf(able)} can have agreed`,
      )
    }
  }
})

interface Seen {
  readonly stay: Stay
  readonly life: Life
}

type Member = Stay['members'][number]

const isVoter = ({ voter }: Member): boolean => voter

/** A primary view that competes with this one. */
function rival(seen: Map<string, Seen>, place: string, stay: Stay, life: Life): Seen | undefined {
  const known = seen.get(place)
  if (known === undefined) seen.set(place, { stay, life })
  else if (known.stay.view !== stay.view || composition(known.stay) !== composition(stay)) return known
  return undefined
}

function ableVoters(before: Stay, { incarnations }: Stay, { byIncarnation }: History): Member[] {
  return before.members.filter(isVoter).filter(({ incarnation }) => {
    const life = byIncarnation.get(incarnation)
    return life === undefined || incarnations.has(incarnation) || !wasNeverIn(life, before)
  })
}

/** Whether a trace shows that a life was not in a view that lists it: the trace has earlier and later views. */
function wasNeverIn({ ordinal, fate, stays }: Life, { lineage, id, view }: Stay): boolean {
  if (stays.some(stay => stay.view === view)) return false
  // The application may not have seen the first views of the first life.
  const earlier = stays.findLastIndex(stay => stay.lineage === lineage && stay.id < id)
  if (earlier === -1 && ordinal === 0) return false
  return fate === 'excluded' || earlier < stays.length - 1
}

const text = ({ id, members }: Stay): string => `view ${id} of ${namesOf(members)}`

const whereabouts = ({ stay, life }: Seen): string =>
  `${life.process.id} is in primary ${text(stay)}, and delivered ${stay.deliveries.length} messages in it`
