import type { View } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import type { Execution } from './checkers.js'

/**
 * Finds the executions of a replica that belong to a *fork*: a side that has continued beside the rest of the group.
 * That happens with `partition: 'continue'`, and when a rejecting firewall has misled the members. A fork closes the
 * last common view by itself, so it also owns the executions between the loss of its quorum and its first view.
 * A fork stays one if it wins the merge, and the replicas that join it become part of it. With `servers`, misled
 * members commit nothing, so their fork ends with the last common view.
 */
export class ForkTracker {
  readonly #trace: readonly TraceLine[]
  readonly #hasServers: boolean
  #view: View
  /** The lineage of the fork that this replica is in, if any. */
  #fork: string | undefined
  #sinceQuorumLoss: Execution[] | undefined

  /** @param trace  shows in which views a firewall has misled a member */
  constructor(group: Group, trace: readonly TraceLine[], hasServers: boolean) {
    this.#trace = trace
    this.#hasServers = hasServers
    this.#view = group.view
    this.#fork = this.#forkOf(group.view)
    group.on('quorum', hasQuorum => {
      if (!hasQuorum) this.#sinceQuorumLoss ??= []
      // A fork's own quorum can be reported before the last requests of the common view, and before its first view.
      else if (group.view.lineage === this.#view.lineage) this.#sinceQuorumLoss = undefined
    })
    group.on('view', view => this.#onView(view))
  }

  /** Sets the execution's `fork`, now or when the next view shows it. */
  mark(execution: Execution): Execution {
    execution.fork = this.#fork
    this.#sinceQuorumLoss?.push(execution)
    return execution
  }

  #onView(view: View): void {
    const { lineage, id, primary } = view
    this.#fork = this.#forkOf(view)
    if (lineage !== this.#view.lineage && (!primary || id === misledStartOf(lineage, this.#trace)))
      for (const execution of this.#sinceQuorumLoss ?? []) execution.fork = lineage
    this.#view = view
    this.#sinceQuorumLoss = undefined
  }

  /** The answer depends on the lineage alone, so its first members and those who join it later are compared. */
  #forkOf({ lineage, primary }: View): string | undefined {
    const isMisled = !this.#hasServers && misledStartOf(lineage, this.#trace) !== undefined
    return !primary || isMisled ? lineage : undefined
  }
}

/** Returns the id of the lineage's first view, if that follows a view in which a firewall has misled a member. */
function misledStartOf(lineage: string, trace: readonly TraceLine[]): number | undefined {
  const events = trace.filter(line => 'event' in line)
  const views = events.filter(line => line.event === 'view')
  const start = views.find(view => view.lineage === lineage)?.id
  const isMisled = (first: (typeof views)[number], place: number): boolean => {
    if (first.lineage !== lineage || first.id !== start) return false
    const before = views.slice(0, place).findLast(({ process }) => process === first.process)
    if (before?.id !== start - 1) return false
    return events.some(line => line.event === 'misled' && line.lineage === before.lineage && line.view === before.id)
  }
  return views.some(isMisled) ? start : undefined
}
