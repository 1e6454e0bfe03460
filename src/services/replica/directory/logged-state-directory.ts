import type { View } from '../../../base/types.js'
import type { DirectoryReport, Holder, ReplicaStatus, Tombstone } from '../messages.js'
import { type Version, versionAt } from '../version.js'
import { Directory, type DirectoryEntry } from './directory.js'

/**
 * The directory of a group with logs. The log decides what a state is (log-source.ts), so this directory only tells who
 * can send a snapshot, and who reads the log for the others.
 *
 * No state depends on a copy in memory. So there are neither absent holders nor tombstones, and a state has an entry
 * only while a member has it open.
 */
export class LoggedStateDirectory extends Directory {
  readonly tombstones: readonly Tombstone[] = []

  constructor(view: View, reports: ReadonlyMap<string, DirectoryReport>) {
    super(view, reports)
    for (const { incarnation } of view.members) {
      const { known, hasStayed } = reports.get(incarnation)!
      if (hasStayed) for (const state of known) this.merge(state, hasStayed)
    }
    for (const { incarnation } of view.members)
      for (const status of reports.get(incarnation)!.statuses)
        this.setStatus(this.entryOf(status.name), incarnation, status)
    for (const entry of this.byName.values()) this.review(entry)
  }

  /** Whether another voter is loading the state, or has sought it first and so reads it from its log. */
  awaitsOtherVoter(name: string, seeker: string): boolean {
    const statuses = [...this.byName.get(name)!.statuses]
    const own = statuses.findIndex(([incarnation]) => incarnation === seeker)
    return statuses.some(
      ([other, { role }], at) =>
        (role === 'receiving' || (role === 'seeking' && at < own)) &&
        this.view.members.some(({ incarnation, voter }) => voter && incarnation === other),
    )
  }

  /** The state has had a change that this directory may not have counted. */
  advance(name: string, version: Version): void {
    const entry = this.byName.get(name)
    if (entry !== undefined && version.count > entry.version.count) entry.version = version
  }

  awaited(): readonly Holder[] {
    return []
  }

  forget(): void {}

  acceptLoss(): void {}

  protected newEntry(blank: DirectoryEntry): DirectoryEntry {
    return blank
  }

  protected holdersToRemember(): Holder[] {
    return []
  }

  protected versionAfter(_entry: DirectoryEntry, index: number): Version {
    return versionAt(this.view.lineage, index)
  }

  protected review({ name, statuses }: DirectoryEntry): void {
    if (statuses.size === 0) this.byName.delete(name)
  }

  /** A member that has read the state from its log may be the first to know its version. */
  protected override setStatus(entry: DirectoryEntry, incarnation: string, status: ReplicaStatus): void {
    super.setStatus(entry, incarnation, status)
    if (status.role === 'holding' && status.version !== null) this.advance(entry.name, status.version)
  }
}
