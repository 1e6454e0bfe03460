import { evictOldest } from '../../../base/recent.js'
import type { View } from '../../../base/types.js'
import type {
  DirectoryReport,
  Holder,
  KnownState,
  Notice,
  ReplicaStatus,
  SavedDirectory,
  Tombstone,
} from '../messages.js'
import { branch, commonCount, isSameVersion, UNCHANGED, type Version } from '../version.js'
import { Directory, type DirectoryEntry } from './directory.js'
import { isMap } from './kept-maps.js'

/** Hosts that never return accumulate, so only those with the newest copies are remembered. */
const ABSENT_MAX = 32
/** Every report repeats the tombstones, so only the newest ones are kept. */
const TOMBSTONES_MAX = 64

export interface ElectedEntry extends DirectoryEntry {
  /** Holders outside the view that may be alive. */
  absent: readonly Holder[]
  /** Number of changes that the last elected copy lacked. */
  lostCount: number
  /** The group had given the state up, and a former holder has brought it back in this view. */
  isRevived: boolean
}

/**
 * The directory of a group without logs. It decides which history of a state the group continues, and from which copy.
 * `ElectedSource` acts on that decision. All members must decide alike, so nothing here may depend on a clock or on
 * the member that computes it.
 *
 * The reports may tell different histories of one state. The constructor reconciles them in four steps:
 *
 * 1. It merges the members' last directories, beginning with the members that have stayed. The first history wins
 *    unless a later one extends it, so a joiner cannot undo what this group has confirmed. Every history extends a
 *    state without changes, so a group that has only opened a state does take a joiner's history. A lineage that
 *    awaits its stakeholders has confirmed nothing, so it begins with the history that was confirmed last. Otherwise
 *    one unconfirmed change of a stale survivor would outweigh all that the group has committed without it.
 * 2. A state that still has no changes takes the version of a copy that a member brings along. The exception is an
 *    unused copy of a map that the group has ended while its server was excluded (kept-maps.ts).
 * 3. The versions are now final. A member that has known another version no longer counts as a holder.
 * 4. The holders are now final. For each state without one, a copy is elected, unless a better one may be alive
 *    outside the view.
 */
export class ElectedDirectory extends Directory<ElectedEntry> {
  /** The unused copies that have been given up, and that their members must delete. Its reader empties the list. */
  readonly givenUp: { readonly name: string; readonly incarnation: string }[] = []
  readonly #keepsMaps: boolean
  #tombstones = new Map<string, Version>()

  constructor(view: View, reports: ReadonlyMap<string, DirectoryReport>, keepsMaps: boolean) {
    super(view, reports)
    this.#keepsMaps = keepsMaps
    const bySeniority = view.members.map(({ incarnation }) => reports.get(incarnation)!)
    const stayed = bySeniority.filter(({ hasStayed }) => hasStayed)
    // An excluded member knows nothing that those who stayed lack, except changes beyond the cut.
    const hasNews = ({ hasStayed, lineage }: DirectoryReport): boolean =>
      !hasStayed && (lineage !== view.lineage || stayed.length === 0)
    const histories = [...stayed, ...bySeniority.filter(hasNews)]
    if (bySeniority.every(({ confirmed }) => confirmed !== undefined))
      histories.sort((a, b) => b.confirmed! - a.confirmed!)
    for (const { known, tombstones = [], hasStayed } of histories) {
      for (const [name, version] of tombstones) this.#addTombstone(name, version)
      for (const state of known) this.merge(state, hasStayed)
    }
    const isKnown = ({ lineage }: DirectoryReport): boolean => lineage === view.lineage && stayed.length > 0
    const entering = bySeniority.map((report, rank) =>
      isKnown(report) && !report.hasStayed ? this.#withoutEndedMaps(view.members[rank].incarnation, report) : report,
    )
    for (const report of entering) for (const status of report.statuses) this.#offer(status, isKnown(report))
    for (const [rank, report] of entering.entries()) this.#enrol(view.members[rank].incarnation, report)
    for (const entry of this.byName.values()) {
      entry.absent = this.#stillAbsent(entry.absent)
      this.review(entry)
    }
  }

  get tombstones(): Tombstone[] {
    return [...this.#tombstones]
  }

  override restore(saved: SavedDirectory): void {
    super.restore(saved)
    this.#tombstones = new Map(saved.tombstones)
  }

  awaited(name: string): readonly Holder[] {
    const entry = this.byName.get(name)
    if (entry === undefined || isHeld(entry)) return []
    const best = bestCopy(entry)?.common ?? 0
    return entry.absent.filter(({ count }) => count > best)
  }

  /** The absent holders of a state that the group has closed, if all their copies are outdated. */
  outdated(name: string): readonly Holder[] {
    const entry = this.byName.get(name)
    if (!entry?.isClosed || isHeld(entry)) return []
    return entry.absent.every(({ count }) => count < entry.version.count) ? entry.absent : []
  }

  forget(process: string): void {
    for (const entry of this.byName.values()) {
      entry.absent = entry.absent.filter(holder => holder.process !== process)
      this.review(entry)
    }
  }

  acceptLoss(name: string): void {
    const entry = this.byName.get(name)
    if (entry === undefined) return
    entry.absent = []
    this.review(entry)
  }

  override take(from: string, notice: Notice): void {
    if (notice[0] === 'release') this.#release(from, notice[2])
    else if (notice[0] === 'empty') this.#endEmpty(from, notice[2], notice[3])
    else super.take(from, notice)
  }

  /** Whether that is a kept map which no member uses, not even an absent one. */
  isAbandoned(name: string): boolean {
    const entry = this.byName.get(name)
    if (entry === undefined || !this.#keepsMaps || !isMap(name)) return false
    return !isUsed(entry) && entry.absent.every(({ isUnused }) => isUnused)
  }

  #endEmpty(incarnation: string, name: string, count: number): void {
    const entry = this.byName.get(name)
    if (entry?.version.count !== count || !this.holds(name, incarnation) || !this.isAbandoned(name)) return
    this.#giveUp(entry)
    this.review(entry)
  }

  #release(incarnation: string, name: string): void {
    const entry = this.byName.get(name)
    const status = entry?.statuses.get(incarnation)
    if (entry === undefined || status === undefined || !this.#keepsMaps || !isMap(name)) return
    entry.statuses.set(incarnation, { ...status, isUnused: true })
    if (!isUsed(entry)) this.#giveUp(entry)
    this.review(entry)
  }

  protected newEntry(blank: DirectoryEntry): ElectedEntry {
    return { absent: [], lostCount: 0, isRevived: false, ...blank }
  }

  protected holdersToRemember({ version, statuses, absent }: ElectedEntry): Holder[] {
    const present = this.view.members.flatMap(({ name, incarnation, endpoint }) => {
      const status = statuses.get(incarnation)
      if (status === undefined) return []
      const count = status.role === 'seeking' ? commonCount(status.version ?? UNCHANGED, version) : version.count
      const use = this.#isUnusedMap(status) && { isUnused: true as const }
      return { process: this.reports.get(incarnation)!.process, incarnation, name, endpoint, count, ...use }
    })
    return [...present, ...absent]
  }

  protected versionAfter({ version, isBranching }: ElectedEntry, index: number): Version {
    const { lineage, id } = this.view
    const { epochs } = isBranching ? branch(version, `${lineage} ${id} ${index}`, version.count) : version
    return { epochs, count: version.count + 1 }
  }

  protected review(entry: ElectedEntry): void {
    const { name } = entry
    if (this.#keepsMaps && entry.version.count === 0 && isMap(name) && !isUsed(entry)) this.#giveUp(entry)
    if (entry.statuses.size === 0 && entry.absent.length === 0) {
      this.byName.delete(name)
      if (!entry.isClosed) this.#addTombstone(name, entry.version)
    }
    if (isHeld(entry)) this.#tombstones.delete(name)
    else if (this.awaited(name).length === 0) this.#elect(entry)
  }

  /** Also collects the holders. Of a holder's changes, only those in the winning history count. */
  protected override merge(state: KnownState, hasStayed: boolean): void {
    super.merge(state, hasStayed)
    const { name, version, holders } = state
    const entry = this.entryOf(name)
    const common = commonCount(version, entry.version)
    entry.absent = [...entry.absent, ...holders.map(holder => ({ ...holder, count: Math.min(holder.count, common) }))]
  }

  #isUnusedMap({ name, isUnused }: ReplicaStatus): boolean {
    return this.#keepsMaps && isUnused === true && isMap(name)
  }

  /** Ends a map that no member uses. An absent holder still counts if its application had the map open. */
  #giveUp(entry: ElectedEntry): void {
    for (const incarnation of entry.statuses.keys()) this.givenUp.push({ name: entry.name, incarnation })
    entry.statuses.clear()
    entry.absent = entry.absent.filter(({ isUnused }) => !isUnused)
    entry.isClosed = true
  }

  #withoutEndedMaps(incarnation: string, report: DirectoryReport): DirectoryReport {
    const hasEnded = (status: ReplicaStatus): boolean =>
      this.#isUnusedMap(status) && (this.byName.get(status.name)?.version.count ?? 0) === 0
    for (const { name } of report.statuses.filter(hasEnded)) this.givenUp.push({ name, incarnation })
    return { ...report, statuses: report.statuses.filter(status => !hasEnded(status)) }
  }

  /**
   * Adopts the version of a member's copy if the group's state has no changes.
   * @param isReturning  the member is back after an exclusion, so the group had given that copy up
   */
  #offer({ name, role, version }: ReplicaStatus, isReturning: boolean): void {
    const entry = this.entryOf(name)
    if (role !== 'seeking' || version === null || entry.version.count > 0) return
    entry.version = version
    entry.isRevived = isReturning && version.count > 0
  }

  /** Enters a member's statuses. It is demoted to 'seeking' where the merge has changed the state's version. */
  #enrol(incarnation: string, { known, statuses }: DirectoryReport): void {
    const versions = new Map(known.map(({ name, version }) => [name, version]))
    for (const status of statuses) {
      const entry = this.entryOf(status.name)
      const isCurrent = isSameVersion(versions.get(status.name) ?? null, entry.version)
      this.setStatus(entry, incarnation, isCurrent ? status : { ...status, role: 'seeking' })
    }
  }

  /** The holders that are not in the view. A member with a holder's name or endpoint has replaced its process. */
  #stillAbsent(holders: readonly Holder[]): Holder[] {
    const seen = new Set([...this.reports.values()].map(({ process }) => process))
    const isSucceeded = ({ name, endpoint: { address, port } }: Holder): boolean =>
      this.view.members.some(
        member => member.name === name || (member.endpoint.address === address && member.endpoint.port === port),
      )
    return holders
      .toSorted((a, b) => b.count - a.count)
      .filter(holder => holder.count > 0 && !seen.has(holder.process) && seen.add(holder.process))
      .filter(holder => !isSucceeded(holder))
      .slice(0, ABSENT_MAX)
  }

  /** Remembers a state that is gone, so that the member that opens it next can report the loss. */
  #addTombstone(name: string, version: Version): void {
    if (version.count === 0) return
    evictOldest(this.#tombstones.set(name, version), TOMBSTONES_MAX)
  }

  /** Makes the best copy in the view the holder, and notes how many changes it lacks. */
  #elect(entry: ElectedEntry): void {
    const { name } = entry
    const best = bestCopy(entry)
    if (best === undefined) return
    const buried = this.#tombstones.get(name) ?? UNCHANGED
    const buriedCount = buried.count - commonCount(buried, best.status.version ?? UNCHANGED)
    this.#tombstones.delete(name)
    entry.lostCount = Math.max(entry.version.count - best.common, buriedCount)
    entry.isBranching = true
    entry.isClosed = false
    entry.version = best.status.version ?? UNCHANGED
    entry.statuses.set(best.incarnation, { ...best.status, role: 'holding' })
  }
}

/** A receiver may have the whole snapshot already, even if its provider has left. */
const isHeld = ({ statuses }: DirectoryEntry): boolean => [...statuses.values()].some(({ role }) => role !== 'seeking')

const isUsed = ({ statuses }: DirectoryEntry): boolean => [...statuses.values()].some(({ isUnused }) => !isUnused)

interface Candidate {
  readonly incarnation: string
  readonly status: ReplicaStatus
  /** Number of the state's changes that its copy has. */
  readonly common: number
}

/** The current copy; failing that, the one with the most changes of the state's history, and then the longest. */
function bestCopy({ statuses, version }: DirectoryEntry): Candidate | undefined {
  const isCurrent = ({ status }: Candidate): number => Number(isSameVersion(status.version, version))
  const length = ({ status }: Candidate): number => status.version?.count ?? -1
  return [...statuses]
    .map(([incarnation, status]) => ({
      incarnation,
      status,
      common: commonCount(status.version ?? UNCHANGED, version),
    }))
    .sort((a, b) => isCurrent(b) - isCurrent(a) || b.common - a.common || length(b) - length(a))[0]
}
