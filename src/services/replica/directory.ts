import { evictOldest } from '../../base/recent.js'
import type { Member, View } from '../../base/types.js'
import { hasFeature } from '../../wire/features.js'
import { traitsOf } from './built-in.js'
import type { DirectoryReport, Holder, KnownState, ReplicaStatus, Tombstone } from './messages.js'
import { branch, commonCount, contains, isSameVersion, UNCHANGED, type Version, versionAt } from './version.js'

/** Hosts that never return accumulate, so only those with the newest copies are remembered. */
const ABSENT_MAX = 32
/** Every report repeats the tombstones, so only the newest ones are kept. */
const TOMBSTONES_MAX = 64

export interface DirectoryEntry {
  readonly name: string
  version: Version
  /** The next change begins an epoch, because another copy may continue from this version too. */
  isBranching: boolean
  /** By incarnation: the members that have the state open. */
  readonly statuses: Map<string, ReplicaStatus>
  /** Holders outside the view that may be alive. */
  absent: readonly Holder[]
  /** Number of changes that the last elected copy lacked. */
  lostCount: number
  /** The last holder in the group has closed it, rather than failed or left. */
  isClosed: boolean
  /** The group had given the state up, and a former holder has brought it back in this view. */
  isRevived: boolean
}

/**
 * The states of a group in one view: their versions, and who holds them. Every member builds it from the same reports
 * and feeds it the same notices in total order, so all of them elect the same copy without a further message.
 *
 * In a group with logs the log decides what a state is. The directory then only tells who can send a snapshot.
 */
export class Directory {
  readonly #view: View
  readonly #isLogged: boolean
  readonly #reports: ReadonlyMap<string, DirectoryReport>
  readonly #entries = new Map<string, DirectoryEntry>()
  readonly #tombstones = new Map<string, Version>()

  /** @param reports  the report of every member, by incarnation */
  constructor(view: View, isLogged: boolean, reports: ReadonlyMap<string, DirectoryReport>) {
    this.#view = view
    this.#isLogged = isLogged
    this.#reports = reports
    const bySeniority = view.members.map(({ incarnation }) => reports.get(incarnation)!)
    const stayed = bySeniority.filter(({ hasStayed }) => hasStayed)
    // An excluded member knows nothing that those who stayed lack, except changes beyond the cut.
    const hasNews = ({ hasStayed, lineage }: DirectoryReport): boolean =>
      !isLogged && !hasStayed && (lineage !== view.lineage || stayed.length === 0)
    for (const { known, tombstones = [], hasStayed } of [...stayed, ...bySeniority.filter(hasNews)]) {
      for (const [name, version] of tombstones) this.#addTombstone(name, version)
      for (const state of known) this.#merge(state, hasStayed)
    }
    for (const { statuses, lineage } of isLogged ? [] : bySeniority)
      for (const status of statuses) this.#offer(status, lineage === view.lineage && stayed.length > 0)
    for (const [rank, report] of bySeniority.entries()) this.#enrol(view.members[rank].incarnation, report)
    for (const entry of this.#entries.values()) {
      entry.absent = isLogged ? [] : this.#stillAbsent(entry.absent)
      this.#elect(entry)
    }
  }

  get entries(): ReadonlyMap<string, Readonly<DirectoryEntry>> {
    return this.#entries
  }

  /** The states as this member will report them in the next view. */
  get known(): KnownState[] {
    return [...this.#entries.values()].map(({ name, version, isBranching, isClosed, statuses, absent }) => {
      const present = this.#view.members.flatMap(({ name, incarnation, endpoint }) => {
        const status = statuses.get(incarnation)
        if (status === undefined || this.#isLogged) return []
        const count = status.role === 'seeking' ? commonCount(status.version ?? UNCHANGED, version) : version.count
        return { process: this.#reports.get(incarnation)!.process, incarnation, name, endpoint, count }
      })
      return { name, version, isBranching, ...(isClosed && { isClosed }), holders: [...present, ...absent] }
    })
  }

  get tombstones(): Tombstone[] {
    return [...this.#tombstones]
  }

  isWitness({ incarnation }: Member): boolean {
    return this.#reports.get(incarnation)!.isWitness
  }

  /** Before 0.3: a member does not report its features, and so has none here. */
  featuresOf(incarnation: string): number {
    const { features } = this.#reports.get(incarnation)!
    return typeof features === 'number' ? features : 0
  }

  hasFeature(incarnation: string, feature: number): boolean {
    return hasFeature({ features: this.featuresOf(incarnation) }, feature)
  }

  statusOf(name: string, incarnation: string): ReplicaStatus | undefined {
    return this.#entries.get(name)?.statuses.get(incarnation)
  }

  holds(name: string, incarnation: string): boolean {
    return this.statusOf(name, incarnation)?.role === 'holding'
  }

  holdersOf(name: string): Member[] {
    return this.#view.members.filter(({ incarnation }) => this.holds(name, incarnation))
  }

  /** With logs: whether another voter is loading the state, or has sought it first and so reads it from its log. */
  isReplayedFor(name: string, seeker: string): boolean {
    const statuses = [...this.#entries.get(name)!.statuses]
    const own = statuses.findIndex(([incarnation]) => incarnation === seeker)
    return statuses.some(
      ([other, { role }], at) =>
        (role === 'receiving' || (role === 'seeking' && at < own)) &&
        this.#view.members.some(({ incarnation, voter }) => voter && incarnation === other),
    )
  }

  /** The absent holders without which the state cannot continue. */
  awaited(name: string): readonly Holder[] {
    const entry = this.#entries.get(name)
    if (entry === undefined || isHeld(entry)) return []
    const best = bestCopy(entry)?.common ?? 0
    return entry.absent.filter(({ count }) => count > best)
  }

  /** The absent holders of a state that the group has closed, if all their copies are outdated. */
  outdated(name: string): readonly Holder[] {
    const entry = this.#entries.get(name)
    if (!entry?.isClosed || isHeld(entry)) return []
    return entry.absent.every(({ count }) => count < entry.version.count) ? entry.absent : []
  }

  /** Counts a change. Returns the version after it, or null if the change is void, because its sender holds no copy. */
  change(name: string, from: string, index: number): Version | null {
    const entry = this.#entries.get(name)
    if (entry === undefined || !this.holds(name, from)) return null
    const { lineage, id } = this.#view
    const { count } = entry.version
    const { epochs } = entry.isBranching ? branch(entry.version, `${lineage} ${id} ${index}`, count) : entry.version
    entry.version = this.#isLogged ? versionAt(lineage, index) : { epochs, count: count + 1 }
    entry.isBranching = false
    return entry.version
  }

  /** With logs: the state has had a change that this directory may not have counted. */
  advance(name: string, version: Version): void {
    const entry = this.#entries.get(name)
    if (entry !== undefined && version.count > entry.version.count) entry.version = version
  }

  update(incarnation: string, status: ReplicaStatus): void {
    const entry = this.#entryOf(status.name)
    const before = entry.statuses.get(incarnation)
    this.#setStatus(entry, incarnation, status)
    // The member has opened the state again before it could announce that it had closed it.
    if (before?.role === 'holding' && before.copy !== status.copy) entry.isClosed = !hasHolder(entry)
    this.#elect(entry)
  }

  close(incarnation: string, name: string): void {
    const entry = this.#entries.get(name)
    const wasHolder = this.holds(name, incarnation)
    if (!entry?.statuses.delete(incarnation)) return
    if (wasHolder) entry.isClosed = !hasHolder(entry)
    this.#elect(entry)
  }

  /** Removes an absent holder whose process is known to have ended. */
  forget(process: string): void {
    for (const entry of this.#entries.values()) {
      entry.absent = entry.absent.filter(holder => holder.process !== process)
      this.#elect(entry)
    }
  }

  /** The operator or the group gives up the copies of the absent holders. */
  acceptLoss(name: string): void {
    const entry = this.#entries.get(name)
    if (entry === undefined) return
    entry.absent = []
    this.#elect(entry)
  }

  #entryOf(name: string): DirectoryEntry {
    let entry = this.#entries.get(name)
    if (entry === undefined) {
      entry = {
        name,
        version: UNCHANGED,
        isBranching: true,
        statuses: new Map(),
        absent: [],
        lostCount: 0,
        isClosed: false,
        isRevived: false,
      }
      this.#entries.set(name, entry)
    }
    return entry
  }

  #setStatus(entry: DirectoryEntry, incarnation: string, status: ReplicaStatus): void {
    entry.statuses.set(incarnation, status)
    const { role, version } = status
    if (role === 'holding') entry.isClosed = false
    if (this.#isLogged && role === 'holding' && version !== null) this.advance(entry.name, version)
  }

  /** Merges one member's knowledge of a state. The first version wins, unless a later one extends its history. */
  #merge({ name, version, isBranching, isClosed, holders }: KnownState, hasStayed: boolean): void {
    const entry = this.#entryOf(name)
    // Another lineage may have ended a lease whose holder is still at work here.
    const mayAdvance = !traitsOf(name).isLeased || entry.version.count === 0
    if (mayAdvance && version.count > entry.version.count && contains(version, entry.version)) {
      entry.version = version
      entry.isClosed = false
      entry.isBranching = isBranching || !hasStayed
    }
    const common = commonCount(version, entry.version)
    if (isClosed === true && common === entry.version.count) entry.isClosed = true
    entry.absent = [...entry.absent, ...holders.map(holder => ({ ...holder, count: Math.min(holder.count, common) }))]
  }

  /**
   * Adopts the version of a member's copy if the group's state has no changes.
   * @param isReturning  the member is back after an exclusion, so the group had given that copy up
   */
  #offer({ name, role, version }: ReplicaStatus, isReturning: boolean): void {
    const entry = this.#entryOf(name)
    if (role !== 'seeking' || version === null || entry.version.count > 0) return
    entry.version = version
    entry.isRevived = isReturning && version.count > 0
  }

  /** Enters a member's statuses. It is demoted to 'seeking' where the merge has changed the state's version. */
  #enrol(incarnation: string, { known, statuses }: DirectoryReport): void {
    const versions = new Map(known.map(({ name, version }) => [name, version]))
    for (const status of statuses) {
      const entry = this.#entryOf(status.name)
      const isCurrent = this.#isLogged || isSameVersion(versions.get(status.name) ?? null, entry.version)
      this.#setStatus(entry, incarnation, isCurrent ? status : { ...status, role: 'seeking' })
    }
  }

  /** The holders that are not in the view. A member with a holder's name or endpoint has replaced its process. */
  #stillAbsent(holders: readonly Holder[]): Holder[] {
    const seen = new Set([...this.#reports.values()].map(({ process }) => process))
    const isSucceeded = ({ name, endpoint: { address, port } }: Holder): boolean =>
      this.#view.members.some(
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
    if (this.#isLogged || version.count === 0) return
    evictOldest(this.#tombstones.set(name, version), TOMBSTONES_MAX)
  }

  /** If no member holds the state, it continues from the best copy in the view, unless a better one may be alive. */
  #elect(entry: DirectoryEntry): void {
    const { name } = entry
    if (entry.statuses.size === 0 && entry.absent.length === 0) {
      this.#entries.delete(name)
      if (!entry.isClosed) this.#addTombstone(name, entry.version)
    }
    if (isHeld(entry)) this.#tombstones.delete(name)
    if (this.#isLogged || isHeld(entry) || this.awaited(name).length > 0) return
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

const hasHolder = ({ statuses }: DirectoryEntry): boolean =>
  [...statuses.values()].some(({ role }) => role === 'holding')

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
