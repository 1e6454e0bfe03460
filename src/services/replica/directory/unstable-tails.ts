import { branch, type Version } from '../version.js'

/**
 * The changes at the end of a view that not all members are known to have in the same order. Survivors deliver them
 * without a quorum. If a firewall has misled the survivors, the quorum has given the same numbers to other changes:
 *
 * 1. a takes b and c for dead, and delivers its own three changes. 2. b and c exclude a, and confirm one change.
 * 3. a returns. Its history is longer, so it would pass for a continuation of theirs, and replace it.
 *
 * So survivors move these changes into an epoch of their own. A tail must be as short as possible: the quorum's history
 * does not count as a continuation of it, even if it has the same changes.
 */
export class UnstableTails {
  /** By state: the number of changes before its tail. */
  readonly #stableCounts = new Map<string, number>()

  /** @param version  the version after the change */
  onUnstableChange(name: string, version: Version): void {
    if (!this.#stableCounts.has(name)) this.#stableCounts.set(name, version.count - 1)
  }

  /**
   * The version with which the survivors begin their lineage. It has the new epoch even if there is no tail here.
   * Another survivor may have seen a tail, and the two versions are the same only if both have that epoch.
   */
  separate(name: string, version: Version, lineage: string): Version {
    return version.count === 0 ? version : branch(version, lineage, this.#stableCounts.get(name) ?? version.count)
  }

  /** A view or a safe message has fixed the places of all earlier changes, in every state. */
  onStable(): void {
    if (this.#stableCounts.size > 0) this.#stableCounts.clear()
  }
}
