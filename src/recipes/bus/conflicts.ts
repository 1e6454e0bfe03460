import type { Group } from 'tutti'
import type { RetainedValue, RetainedValues } from '../../services/machines/topics.js'

/**
 * Finds the changes of retained values that would overwrite what another member has retained while their publisher was
 * separated from the group. No clock can tell which of the two is newer, so the value that the group has confirmed
 * stays.
 */
export class RetainedConflicts {
  readonly #group: Group
  readonly #values: () => RetainedValues | undefined
  /** The incarnations in which this member has sent changes. */
  readonly #incarnations = new Set<string>()

  /** @param values  returns this member's copy, even if it is outdated */
  constructor(group: Group, values: () => RetainedValues | undefined) {
    this.#group = group
    this.#values = values
  }

  /** Notes what this member knows of the topic. Returns a function that finds the conflicting value, if any. */
  watch(topic: string): () => RetainedValue | undefined {
    const group = this.#group
    const { view, self, signal } = group
    const copy = this.#values()
    const known = copy?.get(topic)
    return () => {
      const { incarnation } = group.view === view ? self : group.self
      this.#incarnations.add(incarnation)
      // A survivor that a firewall has misled returns to its lineage as the same incarnation, but with a new signal.
      const hasStayed = incarnation === self.incarnation && group.view.lineage === view.lineage
      if (hasStayed && group.signal === signal) return undefined
      const current = this.#values()!.get(topic)
      if (current === undefined || this.#incarnations.has(current.from.incarnation)) return undefined
      // Without a copy, only the value of a member that has gone is taken to be old.
      const isNews =
        copy === undefined
          ? group.view.members.some(member => member.incarnation === current.from.incarnation)
          : !current.equals(known)
      return isNews ? current : undefined
    }
  }
}
