import type { View } from '../../../base/types.js'
import type { Group } from '../../../group/group.js'
import type { TraceLine } from '../../trace.js'
import type { Execution } from './checkers.js'

/**
 * Finds the executions of a replica that belong to a *fork*: a side that has continued beside the rest of the group.
 * That happens with `partition: 'continue'`, and when a rejecting firewall has misled the members. A fork closes the
 * last common view by itself, so it also owns the executions between the loss of its quorum and its first view.
 */
export class ForkTracker {
  readonly #trace: readonly TraceLine[]
  #view: View
  /** The lineage of the fork that this replica is in, if any. */
  #fork: string | undefined
  #sinceQuorumLoss: Execution[] | undefined

  /** @param trace  shows in which views a firewall has misled a member */
  constructor(group: Group, trace: readonly TraceLine[]) {
    this.#trace = trace
    this.#view = group.view
    group.on('quorum', hasQuorum => {
      if (!hasQuorum) this.#sinceQuorumLoss ??= []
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
    if (view.lineage !== this.#view.lineage) {
      this.#fork = !view.primary || this.#isMisledTo(view) ? view.lineage : undefined
      if (this.#fork !== undefined) for (const execution of this.#sinceQuorumLoss ?? []) execution.fork = this.#fork
    }
    this.#view = view
    this.#sinceQuorumLoss = undefined
  }

  #isMisledTo(next: View): boolean {
    const { lineage, id } = this.#view
    const isMisled = (line: TraceLine): boolean =>
      'event' in line && line.event === 'misled' && line.lineage === lineage && line.view === id
    return next.id === id + 1 && this.#trace.some(isMisled)
  }
}
