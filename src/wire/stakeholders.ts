import { absentFrom } from './roster.js'
import { type AgreedView, headcount } from './view-codec.js'

/**
 * A new lineage commits nothing until every process that could hold data is in it. With `servers`, these *stakeholders*
 * are all the servers: a process without a log cannot know what it has confirmed before a restart, so a majority of
 * such processes proves nothing. Without `servers`, they are the processes on this host (runtime/neighbours.ts).
 *
 * The lineage then continues the history that was confirmed last. See docs/internals/membership.md, "Stakeholders".
 */

type Terms = Pick<AgreedView, 'logged' | 'continues' | 'servers' | 'isQuorumMinStated'>

/** Whether the group has no logs, and has not chosen to risk its data for the sake of availability. */
export const guardsLineage = (view: Terms): boolean => !view.logged && !view.continues && !view.isQuorumMinStated

/** The number of servers that a new lineage needs; 0: a quorum is enough. */
export const stakeholdersOf = (view: Terms): number => (guardsLineage(view) ? (view.servers ?? 0) : 0)

/**
 * Whether a new lineage awaits every name of the roster. A forgotten process with one of these names then has no quorum
 * left, so nobody needs to know that it is dead.
 */
export const awaitsNames = (view: Terms & Pick<AgreedView, 'roster'>): boolean =>
  view.roster !== undefined && stakeholdersOf(view) > 0

/** The number of servers among the members. A guest stands in for none. */
export const serverCount = ({ members }: Pick<AgreedView, 'members'>): number =>
  headcount({ members: members.filter(({ isGuest }) => !isGuest) })

/** Whether a server that a new lineage needs is missing. With a roster, no other name stands in for it. */
export const lacksStakeholders = (view: Terms & Pick<AgreedView, 'members' | 'roster'>): boolean =>
  stakeholdersOf(view) > 0 &&
  (serverCount(view) < stakeholdersOf(view) || absentFrom(view.roster, view.members).length > 0)

/** Whether the lineage is provisional, and stays so until it has all servers. */
export const awaitsStakeholders = (view: AgreedView): boolean => view.expect > 0 && stakeholdersOf(view) > 0

/** Whether such a lineage has its servers, and only waits until they have exchanged what they hold. */
export const hasStakeholders = (view: AgreedView): boolean =>
  awaitsStakeholders(view) && headcount(view) >= view.expect && !lacksStakeholders(view)

/** Makes a view provisional if it lacks a server, because that server may have newer data. */
export const withStakeholders = (view: AgreedView): AgreedView =>
  lacksStakeholders(view) ? { ...view, expect: Math.max(view.expect, stakeholdersOf(view)) } : view
