import { listed } from '../../base/prose.js'
import type { Member, View } from '../../base/types.js'
import { CLIENTS, FEATURES, hasFeature, LARGE_STATES, MACHINES, MAP_ENTRIES } from '../../wire/features.js'
import { HANDOVER_MS } from '../../wire/timing.js'
import { Topology } from '../../wire/topology.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { ABSENCE_MS, Absences } from './absences.js'
import { builtInMachine, isKept, isTable, traitsOf } from './built-in.js'
import type { Copy } from './copy.js'
import { CustomMachine } from './custom-machine.js'
import { Directory, type DirectoryEntry } from './directory.js'
import { FormerMembers } from './former-members.js'
import { type LocalStates, type Locator, needsLog, type StateBlocker } from './locator.js'
import type { DirectoryReport, KnownState, Notice, ReplicaStatus } from './messages.js'
import type { NoticeStream } from './notice-stream.js'
import { isSameVersion, UNCHANGED, type Version, versionAt } from './version.js'

/** Interval of the probes that find out whether an awaited holder has ended. */
const PROBE_MS = 1_000

/** The period for which one directory lasts. A view begins a round, and so does a dropped state. */
export interface DirectoryRound {
  readonly id: string
  readonly view: View
  /** This member's incarnation. */
  readonly self: string
  readonly reports: Map<string, DirectoryReport>
  hasReported: boolean
  /** This member's report is due, and waits for former members. */
  isReportHeld?: boolean
  /** Undefined until every member's report is delivered. */
  directory: Directory | undefined
  /** Names of the states for which a notice of this member is on its way. */
  readonly announcing: Set<string>
}

/**
 * Keeps this member's copies and the group's directory in agreement.
 *
 * In each view every member reports what it knows and holds, and the reports make the directory. A member with nothing
 * to report waits for another one to begin, so a group without replicated states sends nothing. Until the last report,
 * changes are void and nothing is elected: a joiner may bring the only copy.
 *
 * After that a member has at most one notice per state on its way. It acts only when the directory has that notice.
 */
export class DirectoryLocator implements Locator {
  /** Undefined if this member has no view, or if the view has members of 0.1. */
  round: DirectoryRound | undefined
  readonly #states: LocalStates
  readonly #notices: NoticeStream
  readonly #process: string
  readonly #absences: Absences
  readonly #formerMembers: FormerMembers
  #last: Pick<DirectoryReport, 'lineage' | 'hasStayed' | 'known' | 'tombstones'> = {
    lineage: '',
    hasStayed: false,
    known: [],
  }
  /** Incarnations of the members that have loaded all tables, and so may vote. */
  #haveLoadedTables = new Set<string>()
  /** Incarnations of the members that have had this member's last directory, and have been in each view since. */
  #haveLastDirectory: ReadonlySet<string> = new Set()
  /** By name: the copies that this member held in its last directory. */
  #held: ReadonlyMap<string, number> = new Map()
  #isProbing = false

  constructor(states: LocalStates, notices: NoticeStream) {
    this.#states = states
    this.#notices = notices
    this.#process = states.context.self.incarnation
    this.#absences = new Absences(states.context, () => {
      if (this.round?.directory !== undefined) this.#review(this.round.directory.entries.keys())
    })
    this.#formerMembers = new FormerMembers(states.context, () => {
      if (this.round?.isReportHeld) this.report()
    })
  }

  /** Ends the round, and saves its directory for the next report. */
  end(hasStayed: boolean): void {
    const { round } = this
    if (round?.directory !== undefined) {
      const { known, tombstones } = round.directory
      const buried = tombstones.length > 0 && { tombstones }
      this.#last = { lineage: round.view.lineage, hasStayed: true, known, ...buried }
      this.#haveLastDirectory = new Set(round.reports.keys())
      const own = [...round.directory.entries.values()].flatMap(({ statuses }) => statuses.get(round.self) ?? [])
      this.#held = new Map(own.filter(({ role }) => role === 'holding').map(({ name, copy }) => [name, copy]))
    }
    if (!hasStayed) {
      this.#last = { ...this.#last, hasStayed }
      this.#haveLoadedTables.clear()
      this.#absences.clear()
      this.#haveLastDirectory = new Set()
    }
    this.round = undefined
  }

  /** Before 0.2: the last view had no directory, so the copies that were current in it define the states. */
  inherit(): void {
    const { view, index } = this.#states.position
    const version = versionAt(view.lineage, index)
    const copies = this.#states.copies().filter(({ isCurrent, isLoading }) => isCurrent || isLoading)
    for (const copy of copies) copy.renumber(version)
    const known = copies.map(({ name }) => ({ name, version, isBranching: true, holders: [] }))
    this.#last = { lineage: view.lineage, hasStayed: true, known }
  }

  /** There is a new view. @param gone  incarnations of the members that have left as requested */
  begin(view: View, gone: readonly string[], hasStayed: boolean): void {
    this.#formerMembers.onView(this.#states.position.view, !hasStayed)
    const present = view.members.map(({ incarnation }) => incarnation)
    this.#haveLoadedTables = new Set(present.filter(each => this.#haveLoadedTables.has(each)))
    this.#haveLastDirectory = new Set(present.filter(each => this.#haveLastDirectory.has(each)))
    const known = this.#last.known.map(state => ({
      ...state,
      isBranching: state.isBranching || view.lineage !== this.#last.lineage,
      holders: state.holders.filter(({ incarnation }) => !gone.includes(incarnation)),
    }))
    this.#beginRound(view, 0, known)
  }

  /** The state is gone, and every member has disowned its copy. */
  onDropped(name: string, view: View): void {
    const known = this.#last.known.filter(state => state.name !== name)
    const { tombstones } = this.#last
    if (tombstones) this.#last = { ...this.#last, tombstones: tombstones.filter(([each]) => each !== name) }
    this.#beginRound(view, this.#states.position.index, known)
  }

  /** Sends this member's report, which makes the others send theirs. */
  report(): void {
    const { round } = this
    if (round === undefined || round.hasReported) return
    round.isReportHeld = this.#formerMembers.areAwaited
    if (round.isReportHeld) return
    round.hasReported = true
    const statuses = this.#states.copies().map(copy => this.#statusOf(copy))
    const isWitness = this.#states.context.options.witness
    const isRepresented = this.#isRepresented(round)
    const known = this.#last.known.map(state => ({
      ...state,
      ...(isRepresented && { holders: [] }),
      ...(this.#hasClosed(state.name) && { isClosed: true as const }),
    }))
    const report = { ...this.#last, known, process: this.#process, isWitness, features: FEATURES, statuses }
    this.#notices.send(['report', round.id, report])
  }

  /** Whether the view change has overtaken this member's notice that it has closed the state. */
  #hasClosed(name: string): boolean {
    return this.#held.has(name) && this.#held.get(name) !== this.#states.copy(name)?.id
  }

  /** Whether this follower can omit the lists of holders, which may be long, because a core member reports them. */
  #isRepresented({ view, self }: DirectoryRound): boolean {
    const core = view.members
      .slice(0, new Topology(this.#states.position.view).coreSize)
      .map(({ incarnation }) => incarnation)
    return !core.includes(self) && core.some(each => this.#haveLastDirectory.has(each))
  }

  /** A notice of the current round. */
  onNotice(from: Member, notice: Notice): void {
    const round = this.round!
    const { directory } = round
    const { incarnation } = from
    if (directory === undefined)
      return notice[0] === 'report' ? this.#onReport(round, incarnation, notice[2]) : undefined
    switch (notice[0]) {
      case 'status':
        directory.update(incarnation, notice[2])
        return this.#onAnnounced(round, incarnation, notice[2].name)
      case 'fetch':
        this.#onFetch(round, directory, incarnation, notice)
        return this.#onAnnounced(round, incarnation, notice[2].name)
      case 'close':
        directory.close(incarnation, notice[2])
        return this.#onAnnounced(round, incarnation, notice[2])
      case 'dead':
        directory.forget(notice[2])
        return this.#review([...directory.entries.keys()])
      case 'accept':
        directory.acceptLoss(notice[2])
        return this.#review([notice[2]])
    }
  }

  reconcile(name: string): void {
    const { round } = this
    if (round?.directory === undefined) return this.report()
    if (round.announcing.has(name)) return
    const copy = this.#states.copy(name)
    const status = round.directory.statusOf(name, round.self)
    if (copy === undefined) {
      if (status !== undefined) this.#announce(name, ['close', round.id, name])
    } else if (copy.isCurrent) {
      if (status?.role !== 'holding' || status.copy !== copy.id || status.isUnused !== this.#statusOf(copy).isUnused)
        this.#announce(name, ['status', round.id, this.#statusOf(copy)])
    } else if (!copy.isLoading) this.#seek(round, round.directory, copy, status)
  }

  count(name: string, { incarnation }: Member, index: number): Version | null {
    const { logged, lineage } = this.#states.position.view
    const counted = this.round?.directory?.change(name, incarnation, index) ?? null
    if (counted !== null || !logged) return counted
    // A replay of the log applies every change, so none is void there.
    const version = versionAt(lineage, index)
    this.#last = {
      ...this.#last,
      known: this.#last.known.map(each => (each.name === name ? { ...each, version } : each)),
    }
    return version
  }

  isWritable(name: string): boolean {
    const { round } = this
    const { logged, features } = this.#states.position.view
    // With logs no change is void, so a joiner that is slow to report holds up nobody. Before 0.4: the reports must
    // show who lacks a kind of change.
    if (round && !round.directory) return logged && hasFeature({ features }, MACHINES)
    if (!round?.directory?.holds(name, round.self)) return false
    const { directory, view } = round
    const isFirstChange = !logged && directory.entries.get(name)!.version.count === 0
    if (!isFirstChange || this.#states.copy(name)?.machine.apply !== builtInMachine(name)?.apply) return true
    // Otherwise the members that keep this state would lack a confirmed change if this host failed now.
    return view.members.every(
      member =>
        !keeps(directory, member, name, this.#states.position.view) || directory.holds(name, member.incarnation),
    )
  }

  lacking(feature: number): string | undefined {
    if (hasFeature(this.#states.position.view, feature) || this.round?.directory === undefined) return undefined
    const { view, directory } = this.round
    const older = view.members.filter(({ incarnation }) => !directory.hasFeature(incarnation, feature))
    return older.map(({ name }) => name).join(', ') || undefined
  }

  isSeniorHolder(name: string): boolean {
    const { round } = this
    const feature = this.#states.copy(name)?.machine.extension ? MAP_ENTRIES : 0
    if (round?.directory === undefined) return false
    const { directory, self } = round
    const holders = directory.holdersOf(name).filter(({ incarnation }) => directory.hasFeature(incarnation, feature))
    // Before 0.6: a witness acts only if it has an application with the state open.
    const senior =
      holders.find(holder => !directory.isWitness(holder)) ??
      holders.find(({ incarnation }) => directory.hasFeature(incarnation, CLIENTS))
    return senior?.incarnation === self
  }

  stateBlocker(name: string): StateBlocker | undefined {
    const directory = this.round?.directory
    if (directory === undefined) return this.missingReports
    const { position, context } = this.#states
    if (position.view.logged) {
      if (context.journal !== undefined || directory.holdersOf(name).length > 0) return undefined
      const keepers = this.round!.view.members.filter(member => keeps(directory, member, name, position.view))
      return keepers.length > 0 ? awaitsKeepers(name, keepers) : needsLog(name)
    }
    const members = directory.awaited(name).map(holder => holder.name)
    if (members.length === 0) return undefined
    const where = `at ${listed(members)}, outside the group`
    const accept = 'with group.acceptLoss() or `tutti state --accept-loss`'
    const remedy =
      directory.outdated(name).length > 0
        ? `the closed replicated state ${name} has an outdated copy ${where}. The state starts afresh once that host ` +
          `has been away for ${ABSENCE_MS / 1_000} s. To start afresh now, give up that copy ${accept}`
        : `the latest changes of the replicated state ${name} are only ${where}. ` +
          `Bring that host back, or give up those changes ${accept}`
    return { members, remedy }
  }

  get missingReports(): StateBlocker | undefined {
    const { round } = this
    if (round === undefined || round.directory !== undefined) return undefined
    const members = round.view.members
      .filter(({ incarnation }) => !round.reports.has(incarnation))
      .map(({ name }) => name)
    return {
      members,
      remedy:
        `the list of replicated states has not come from ${listed(members)}. ` +
        'Check the process and the network there',
    }
  }

  /** The highest count among the versions of the states. With logs, that is the index of the last change. */
  get changeCount(): number {
    const states = [...(this.round?.directory?.entries.values() ?? this.#last.known)]
    return states.reduce((count, { version }) => Math.max(count, version.count), 0)
  }

  /** A joiner votes once it knows the states and has the tables, so that every quorum does. */
  mayVote(incarnation: string): boolean {
    const { round } = this
    if (round === undefined || this.#states.position.view.logged || this.#haveLoadedTables.has(incarnation)) return true
    const { tombstones = [] } = round.directory ?? this.#last
    return (round.directory?.entries.size ?? this.#last.known.length) + tombstones.length === 0
  }

  /**
   * Whether a joiner's vote may depend on a report that has not come. A joiner cannot know whether the group has
   * states.
   */
  get awaitsReports(): boolean {
    return this.round !== undefined && this.round.directory === undefined && !this.#states.position.view.logged
  }

  /** Whether a member that wants a state could be left without it if this one left now. */
  get isNeeded(): boolean {
    const { round } = this
    if (round === undefined || this.#states.position.view.logged) return false
    const { directory, view, self } = round
    const copies = this.#states.copies().filter(({ version }) => version !== null)
    if (directory === undefined) return copies.length > 0 && view.members.length > 1
    return copies.some(({ name }) => {
      const wants = (member: Member): boolean =>
        keeps(directory, member, name, this.#states.position.view) ||
        directory.statusOf(name, member.incarnation) !== undefined
      // Other holders do not count: they may be leaving too.
      return (
        directory.holds(name, self) &&
        view.members.some(member => wants(member) && !directory.holds(name, member.incarnation))
      )
    })
  }

  /** Whether other members would lose a state with this one, should they be about to open it. */
  get isLastHolder(): boolean {
    if (this.round?.directory === undefined || this.#states.position.view.logged) return false
    const { directory, view, self } = this.round
    const isLast = (name: string): boolean =>
      view.members.every(({ incarnation }) => directory.holds(name, incarnation) === (incarnation === self))
    return view.members.length > 1 && this.#states.copies().some(({ name }) => isLast(name))
  }

  #beginRound(view: View, index: number, known: readonly KnownState[]): void {
    const { position, context } = this.#states
    const id = `${position.view.tag.toString(36)} ${index}`
    const self = context.self.incarnation
    this.#last = { ...this.#last, known }
    this.round = { id, view, self, reports: new Map(), hasReported: false, directory: undefined, announcing: new Set() }
    // With logs, no change is void.
    if (!position.view.logged) this.#states.takeBackWrites()
    const copies = this.#states.copies()
    // A request for a snapshot that was not delivered in its round is ignored.
    for (const copy of copies) if (!copy.isCurrent && !copy.isLoading) copy.suspend()
    if (known.length + copies.length > 0 || this.#last.tombstones?.length) this.report()
  }

  #onReport(round: DirectoryRound, from: string, report: DirectoryReport): void {
    this.report()
    round.reports.set(from, report)
    if (round.reports.size < round.view.members.length) return
    const { logged } = this.#states.position.view
    const directory = new Directory(round.view, logged, round.reports)
    round.directory = directory
    this.#absences.onDirectory(directory)
    this.#states.loads.onDirectory(directory)
    const versions = new Map(this.#last.known.map(({ name, version }) => [name, version]))
    if (logged && this.#last.hasStayed) for (const [name, version] of versions) directory.advance(name, version)
    const copies = this.#states.copies()
    for (const copy of logged ? [] : copies) {
      const isUnmoved = isSameVersion(
        versions.get(copy.name) ?? null,
        directory.entries.get(copy.name)?.version ?? null,
      )
      if (!isUnmoved || directory.statusOf(copy.name, round.self)?.role === 'seeking') copy.suspend()
    }
    this.#review(new Set([...directory.entries.keys(), ...copies.map(({ name }) => name)]))
  }

  /** The snapshot is the state at this place of the total order, and the receiver keeps the changes that follow. */
  #onFetch(
    { self }: DirectoryRound,
    directory: Directory,
    from: string,
    [, , status, provider, transfer]: Extract<Notice, ['fetch', ...unknown[]]>,
  ): void {
    const { name } = status
    const { sender } = this.#states
    const copy = this.#states.copy(name)
    const isServed = provider !== from && directory.holds(name, provider)
    directory.update(from, { ...status, role: isServed ? 'receiving' : 'seeking' })
    if (provider === self && isServed) {
      if (!copy?.isCurrent) sender.tell(from, ['closed', name, transfer])
      else void sender.send(from, copy, transfer, directory.featuresOf(from))
    }
    if (from !== self || copy?.incoming?.transfer !== transfer) return
    if (!isServed) return copy.suspend()
    copy.beginBacklog(directory.entries.get(name)!.version)
    copy.loadSnapshot()
  }

  #statusOf({ name, id, version, isCurrent, isLoading, traits, size }: Copy): ReplicaStatus {
    const role = isCurrent ? 'holding' : isLoading ? 'receiving' : 'seeking'
    const isUnused = traits.announcesUse && !this.#states.isUsed(name)
    const bytes = (isCurrent && size?.bytes) || undefined
    return { name, copy: id, version, role, ...(isUnused && { isUnused }), ...(bytes && { bytes }) }
  }

  #announce(name: string, notice: Notice): void {
    this.round!.announcing.add(name)
    // The changes that this member made earlier would be void after the notice.
    if (notice[0] === 'close') this.#states.channel.afterOwn(() => this.#notices.send(notice))
    else this.#notices.send(notice)
  }

  #onAnnounced(round: DirectoryRound, by: string, name: string): void {
    if (by === round.self) round.announcing.delete(name)
    this.#states.loads.update(round.directory!, by, name)
    if (round.directory!.statusOf(name, by)?.role !== 'receiving') this.#states.sender.cancel(by, name)
    this.#review([name])
  }

  #review(names: Iterable<string>): void {
    const { directory, view } = this.round!
    for (const name of names) {
      this.reconcile(name)
      this.#giveUp(name)
      if (directory!.entries.has(name)) this.#states.onStateSeen(name)
    }
    const tables = [...directory!.entries.keys()].filter(
      name => isTable(name, this.#states.position.view) && directory!.holdersOf(name).length > 0,
    )
    for (const { incarnation, voter } of view.members) {
      if (this.#haveLoadedTables.has(incarnation) || !tables.every(name => directory!.holds(name, incarnation)))
        continue
      this.#haveLoadedTables.add(incarnation)
      if (!voter) this.#states.context.driver.reviewVotes()
    }
  }

  /**
   * Ends a closed state whose remaining holders are outdated and long gone. Not sooner: a holder that is cut off for a
   * moment still has confirmed changes. The senior member decides, because it has watched for the longest time.
   */
  #giveUp(name: string): void {
    const { id, view, self, directory } = this.round!
    const holders = view.members[0].incarnation === self ? directory!.outdated(name) : []
    if (holders.length > 0 && this.#absences.areLong(holders)) this.#notices.send(['accept', id, name])
  }

  /** The next step of a copy that is neither current nor loading. */
  #seek({ id, self, view }: DirectoryRound, directory: Directory, copy: Copy, status: ReplicaStatus | undefined): void {
    const { position, context } = this.#states
    const { name } = copy
    const role = status?.copy === copy.id && isSameVersion(status.version, copy.version) ? status.role : undefined
    const entry = directory.entries.get(name)
    const loss = entry === undefined || copy.machine.expendable ? undefined : lossOf(entry)
    if (role === 'holding' && !position.view.logged) {
      if (loss !== undefined)
        context.reporter.warn(
          'TUTTI_STATE_LOST',
          `replicated state ${name} continues ${loss}. ` +
            'To prevent that, open the state at more members, or use a witness or logs',
        )
      // A lock ends when its member is excluded, so a stale table of locks loses nothing.
      const isStale = copy.isStale && !copy.machine.expendable && !copy.traits.isLeased
      if (isStale && loss === undefined) copy.reportStale()
      // This comes first, because a copy that is current sends the writes that have waited.
      if (isStale || loss !== undefined) copy.noteLoss()
      copy.beginBacklog(entry!.version)
      return copy.resume()
    }
    // This copy is elected next if the holder fails before it has sent its own.
    if (loss !== undefined) copy.noteLoss()
    const holders = this.#providersOf(copy, directory, self)
    const awaited = directory.awaited(name)
    const isWaitUseless =
      awaited.length > 0 &&
      (copy.machine.expendable || (copy.traits.isLeased && this.#absences.areLong(awaited, HANDOVER_MS)))
    if (holders.length > 0 && !copy.mayCatchUp) {
      // A custom snapshot keeps its provider busy, and the senior member is the sequencer.
      const spares = copy.machine instanceof CustomMachine && holders.length > 1
      const choice = holders.filter(holder => !spares || holder !== view.members[0])
      // Joiners that come together choose different providers.
      const provider = choice[view.members.findIndex(({ incarnation }) => incarnation === self) % choice.length]
      const transfer = this.#states.nextId()
      copy.expect(provider, transfer)
      this.#announce(name, ['fetch', id, this.#statusOf(copy), provider.incarnation, transfer])
    } else if (role !== 'seeking') this.#announce(name, ['status', id, this.#statusOf(copy)])
    else if (isWaitUseless) this.#notices.send(['accept', id, name])
    else if (!position.view.logged) this.#probe()
    else if (context.journal !== undefined && !(copy.hasNewCode && directory.isReplayedFor(name, self))) {
      copy.beginBacklog(UNCHANGED)
      if (holders.length > 0) copy.catchUp(position.index)
      else copy.loadFromLog(position.index)
    }
  }

  #providersOf({ name, machine }: Copy, directory: Directory, self: string): Member[] {
    const { log, position } = this.#states
    const holders = directory.holdersOf(name).filter(({ incarnation }) => incarnation !== self)
    const having = (features: number): Member[] =>
      holders.filter(each => directory.hasFeature(each.incarnation, features))
    // Before 0.4: a member that has read the state from its log has skipped the changes that it does not know.
    const needed = log && position.view.logged ? (log.features & MACHINES) | MAP_ENTRIES : 0
    if (!(machine instanceof CustomMachine)) return machine.extension ? having(needed) : holders
    // Before 0.4: each snapshot may be lossy in its own way. Upgraded providers all descend from the same one.
    // Before 0.5: a snapshot takes one turn, and its parts may be split.
    return [LARGE_STATES, MACHINES].map(having).find(({ length }) => length > 0) ?? having(needed & MACHINES)
  }

  /** Probes the awaited holders. "Port unreachable" shows that a process has ended, and its copy with it. */
  #probe(): void {
    const { round } = this
    const { context } = this.#states
    const awaited = this.#isProbing
      ? []
      : this.#states.copies().flatMap(({ name }) => round?.directory?.awaited(name) ?? [])
    if (awaited.length === 0) return
    for (const [process, endpoint] of new Map(awaited.map(({ process, endpoint }) => [process, endpoint])))
      context.driver.probe(endpoint, () => this.round === round && this.#notices.send(['dead', round!.id, process]))
    this.#isProbing = true
    context.driver.after(PROBE_MS, () => {
      this.#isProbing = false
      this.#probe()
    })
  }
}

/** What the elected copy of a state lacks. Undefined if it lacks nothing. */
function lossOf({ lostCount, isRevived }: DirectoryEntry): string | undefined {
  if (lostCount > 0) return `without its last ${lostCount} changes, because no member that had them is left`
  return isRevived ? 'from a copy that the group had given up, which may lack later changes' : undefined
}

/** Nobody holds the state yet, but these members open it by themselves, as dedicated servers do with a map. */
function awaitsKeepers(name: string, keepers: readonly Member[]): StateBlocker {
  const members = keepers.map(keeper => keeper.name)
  const problem = `the replicated state ${name} has not been opened yet at ${listed(members)}`
  return { members, remedy: `${problem}. If this lasts, check the load and the disks there` }
}

/** Whether that member keeps the state even if its application does not open it. */
function keeps(directory: Directory, member: Member, name: string, view: AgreedView): boolean {
  if (!hasFeature(view, traitsOf(name).keptByCoreWith ?? 0)) return false
  const isWitness = directory.isWitness(member)
  return (member.voter || isWitness) && isKept(name, isWitness, view)
}
