import type { AgreedView, ViewDecision } from '../../wire/view-codec.js'
import type { InstalledView } from './installed-view.js'

/**
 * A member that loses its view keeps its copies of the group's state. They are *stale* if the group may have confirmed
 * changes that they lack. That is harmless while the group lives, because it replaces those copies. But the group may
 * have to continue from one:
 *
 * 1. b votes for a transaction, and stalls.
 * 2. a excludes b, commits the transaction, and restarts without a log.
 * 3. b has the only copy, in which the transaction is undecided. If b aborted it, the outcome would be split.
 *
 * So whenever a stint ends, membership tells the services whether their copies may be stale. They are, unless one of
 * the cases below rules that out. A log says so in `AgreedView.staleAt`, because every replay must know it too. See
 * docs/internals/membership.md, "Stale copies".
 */

/**
 * Whether the group may have confirmed something that this member has not delivered.
 * @param installed  the view that this member loses
 * @param decision  the decision that ends the view, if this member knows it
 */
export function mayBeStale(installed: InstalledView, decision: ViewDecision | null, nowMs: number): boolean {
  const { view, streams, quorumLoss } = installed
  // The quorum was killed. It has confirmed only messages that this member holds.
  if (decision === null) return !(quorumLoss.isLastView(nowMs) && streams.hasDelivered())
  return !(isLastDecision(view, decision) && streams.hasDelivered(decision.cut))
}

/** Whether the lineage ends in a merge, or only members stay that are about to leave. */
export function isLastDecision({ members }: AgreedView, { graceful = [], next }: ViewDecision): boolean {
  const leavers = graceful.map(rank => members[rank]?.incarnation)
  return next?.members.every(({ incarnation }) => leavers.includes(incarnation)) ?? true
}
