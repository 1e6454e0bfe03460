// Schedule C4 is described in docs/internals/schedules.md.

import { type Checker, liveness } from './checker.js'
import { type Life, namesOf, type Stay } from './life.js'
import { isQuorum } from './quorum.js'

/**
 * A group does not stay blocked while a quorum of its newest view is alive. A voter that is still in an earlier view
 * counts: the members that know the decision must send it to that voter (C4). With seats, a majority of their number
 * must be alive too.
 */
export const unblocking: Checker = liveness('unblocking', ({ lives, seats }, report) => {
  const places = lives.flatMap(life => {
    const stay = life.stays.at(-1)
    return life.fate === 'live' && stay?.end === 'open' ? [{ life, stay }] : []
  })
  for (const { life, stay } of places) {
    const lineage = places.filter(place => place.stay.lineage === stay.lineage)
    if (life.blockedBy.size === 0 || 2 * lineage.length <= seats) continue
    const newest = lineage.map(place => place.stay).reduce((a, b) => (b.id > a.id ? b : a))
    if (isAlive(newest, new Set(lineage.map(place => place.life.incarnation)))) report(life, what(life, newest))
  }
})

const isAlive = ({ members }: Stay, alive: ReadonlySet<string>): boolean =>
  isQuorum(
    members.filter(({ voter }) => voter),
    ({ incarnation }) => alive.has(incarnation),
  )

const what = ({ blockedBy }: Life, { id, members }: Stay): string =>
  `stays blocked (${[...blockedBy].join(', ')}), though a quorum of view ${id} of ${namesOf(members)} is alive`
