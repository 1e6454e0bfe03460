// In a group without logs, a state exists only in its copies. If no member of the view holds it, the directory elects
// one of the copies that the members have kept (elected-directory.ts), and all other members fetch that one.
//
// The group must continue one history of each state, and must report the changes that it knows it has lost. Until the
// last report of a round, a joiner may still bring a better copy. So a change that is delivered before then is *void*:
// no member applies it, and its sender repeats it. A change from a member that is not a holder is void too.
//
// `seek` finds the state for a copy. The first rule that applies decides:
//
// 1. If the directory has elected this copy, it becomes current with its own data, or with `initial` if it has none.
//    This comes first, because the other members already take it for a holder, and will ask it for a snapshot.
// 2. If another member holds the state, the copy fetches a snapshot from it.
// 3. The member announces the copy's version. This precedes any wait, because only an announced copy can be elected.
// 4. The copy waits for a holder outside the view that may have more changes, or for a member that is still loading a
//    snapshot. A cache does not wait for an absent holder, and the table of locks waits only until its leases end.
//
// For example, b is excluded, and keeps its copy. The rest of its group dies, and the newcomers c and d start empty.
// Membership decides whether b joins their lineage, or founds one that they join (membership/discovery/heir.ts).
//
// - If c and d have not changed the state, b's history wins in either lineage. The copy of b is elected, and c and d
//   fetch it. The dead may have confirmed changes without b, so b warns with TUTTI_POSSIBLE_LOSS (`Copy.isStale`). To
//   make this the usual case, a founder that has heard b lets nobody open a state for a moment (former-members.ts).
// - If they have changed it, there are two histories, and these are never combined. The history of the lineage that
//   continues wins (membership/quorum/precedence.ts). The other side fetches it, and reports its copies as discarded.

import { listed } from '../../../base/prose.js'
import type { Member } from '../../../base/types.js'
import { isClientIn } from '../../../wire/clients.js'
import { HANDOVER_MS } from '../../../wire/timing.js'
import { builtInMachine, traitsOf } from '../built-in.js'
import type { Copy } from '../copy.js'
import type { LocalStates, StateBlocker } from '../locator.js'
import { isSameVersion, type Version } from '../version.js'
import { ABSENCE_MS, type Absences } from './absences.js'
import type { DirectoryRound } from './directory-round.js'
import { ElectedDirectory, type ElectedEntry } from './elected-directory.js'
import type { HolderProbes } from './holder-probes.js'
import { isEmptyMap, keepsMaps, reliesOnServers } from './kept-maps.js'
import type { StateSource } from './state-source.js'

export class ElectedSource implements StateSource {
  readonly round: DirectoryRound<ElectedDirectory>
  readonly votersNeedTables = true
  readonly #states: LocalStates
  readonly #absences: Absences
  readonly #probes: HolderProbes

  constructor(round: DirectoryRound<ElectedDirectory>, states: LocalStates, absences: Absences, probes: HolderProbes) {
    this.round = round
    this.#states = states
    this.#absences = absences
    this.#probes = probes
  }

  get isNeeded(): boolean {
    const { directory, view, self } = this.round
    const copies = this.#states.copies().filter(({ version }) => version !== null)
    if (directory === undefined) return copies.length > 0 && view.members.length > 1
    return copies.some(({ name }) => {
      const keepers = new Set(this.round.keepersOf(name))
      const wants = (member: Member): boolean =>
        keepers.has(member) || directory.statusOf(name, member.incarnation) !== undefined
      // Other holders do not count: they may be leaving too.
      return (
        directory.holds(name, self) &&
        view.members.some(member => wants(member) && !directory.holds(name, member.incarnation))
      )
    })
  }

  get isLastHolder(): boolean {
    const { directory, view, self } = this.round
    if (directory === undefined) return false
    const isLast = (name: string): boolean =>
      view.members.every(({ incarnation }) => directory.holds(name, incarnation) === (incarnation === self))
    return view.members.length > 1 && this.#states.copies().some(({ name }) => isLast(name))
  }

  onRound(): void {
    this.#states.writes.takeBack()
  }

  /** Also suspends the copies whose version is no longer the group's. */
  onReports(): void {
    const { view, reports, last, self } = this.round
    const directory = new ElectedDirectory(view, reports, keepsMaps(this.#states.position.view))
    this.round.setDirectory(directory)
    this.#absences.onDirectory(directory)
    const versions = new Map(last.known.map(({ name, version }) => [name, version]))
    for (const copy of this.#states.copies()) {
      const isUnmoved = isSameVersion(
        versions.get(copy.name) ?? null,
        directory.entries.get(copy.name)?.version ?? null,
      )
      if (!isUnmoved || directory.statusOf(copy.name, self)?.role === 'seeking') copy.suspend()
    }
    this.#deleteGivenUp()
  }

  onNotice(): void {
    this.#deleteGivenUp()
  }

  onUnused(copy: Copy): void {
    const { directory, self } = this.round
    if (!directory!.isAbandoned(copy.name) || !isEmptyMap(copy)) return
    if (directory!.holdersOf(copy.name)[0].incarnation === self) this.round.announceEmpty(copy)
  }

  #deleteGivenUp(): void {
    const { directory, self } = this.round
    for (const { name, incarnation } of directory!.givenUp.splice(0))
      if (incarnation === self) this.#states.onGivenUp(name)
  }

  onFilled(): void {
    this.#absences.onDirectory(this.round.directory!)
  }

  /**
   * Ends a closed state whose remaining holders are outdated and long gone. Not sooner: a holder that is cut off for a
   * moment still has confirmed changes. The senior member decides, because it has watched for the longest time.
   */
  onEntry(name: string): void {
    const { id, view, self, directory, notices } = this.round
    const holders = view.members[0].incarnation === self ? directory!.outdated(name) : []
    if (holders.length > 0 && this.#absences.pollLong(holders)) notices.send(['accept', id, name])
  }

  seek(copy: Copy): void {
    const { round } = this
    const role = round.roleOf(copy)
    const entry = round.directory!.entries.get(copy.name)
    const loss = entry === undefined || copy.machine.expendable ? undefined : lossOf(entry)
    if (role === 'holding') return this.#onElected(copy, entry!, loss)
    // This copy notes the loss too, because it may be elected next if the holder fails before it has sent a snapshot.
    if (loss !== undefined) copy.noteLoss()
    const holders = round.providersOf(copy)
    const awaited = round.directory!.awaited(copy.name)
    const isWaitUseless =
      awaited.length > 0 &&
      (copy.machine.expendable || (copy.traits.isLeased && this.#absences.pollLong(awaited, HANDOVER_MS)))
    if (holders.length > 0) round.announceFetch(copy, holders)
    else if (role !== 'seeking') round.announceStatus(copy)
    else if (isWaitUseless) round.notices.send(['accept', round.id, copy.name])
    else this.#probes.start()
  }

  stateBlocker(name: string): StateBlocker | undefined {
    const directory = this.round.directory!
    const members = directory.awaited(name).map(holder => holder.name)
    if (members.length === 0) return directory.holds(name, this.round.self) ? this.#firstChangeBlocker(name) : undefined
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

  count(name: string, from: string, index: number): Version | null {
    return this.round.directory?.change(name, from, index) ?? null
  }

  isVoid(name: string, from: string): boolean {
    return !this.round.directory?.holds(name, from)
  }

  isWritable(name: string): boolean {
    const { directory, self } = this.round
    if (!directory?.holds(name, self)) return false
    return directory.entries.get(name)!.version.count > 0 || this.#firstChangeBlocker(name) === undefined
  }

  /** The first change waits until other members hold the state. Otherwise it would be lost if this host failed now. */
  #firstChangeBlocker(name: string): StateBlocker | undefined {
    const directory = this.round.directory!
    const machine = this.#states.copy(name)?.machine
    if (machine === undefined || directory.entries.get(name)!.version.count > 0) return undefined
    const lacking = (members: readonly Member[]): string[] =>
      members.flatMap(member => (directory.holds(name, member.incarnation) ? [] : member.name))
    if (machine.apply === builtInMachine(name)?.apply) {
      const members = lacking(this.round.keepersOf(name))
      const remedy = `${listed(members)} must first receive the replicated state ${name}. If this lasts, check the load there`
      return members.length > 0 ? { members, remedy } : undefined
    }
    const { view } = this.#states.position
    // An export keeps its data in its stream.
    if (!reliesOnServers(view) || machine.expendable || traitsOf(name).title !== undefined) return undefined
    const servers = view.members.filter(peer => !isClientIn(view, peer) && peer.role !== 'witness')
    const voters = servers.filter(({ voter }) => voter)
    if (voters.length === 0 || 2 * (servers.length - lacking(servers).length) > voters.length) return undefined
    const members = lacking(voters)
    const remedy =
      `the first change of the state machine ${name} waits until a majority of the servers has it open, because one ` +
      `crash could lose it otherwise. Call \`replicate\` at ${listed(members)} too. To accept that risk, pass \`expendable: true\``
    return { members, remedy }
  }

  #onElected(copy: Copy, entry: ElectedEntry, loss: string | undefined): void {
    if (loss !== undefined)
      this.#states.context.reporter.warn(
        'TUTTI_STATE_LOST',
        `replicated state ${copy.name} continues ${loss}. ` +
          'To prevent that, open the state at more members, or use a witness or logs',
      )
    // A lock ends when its member is excluded, so a stale table of locks loses nothing.
    const isStale = copy.isStale && !copy.machine.expendable && !copy.traits.isLeased
    if (isStale && loss === undefined && copy.mustReportStale) copy.reportStale()
    // This comes first, because a copy that is current sends the writes that have waited.
    if (isStale || loss !== undefined) copy.noteLoss()
    copy.beginBacklog(entry.version)
    copy.resume()
  }
}

/** What the elected copy of a state lacks. Undefined if it lacks nothing. */
function lossOf({ lostCount, isRevived }: ElectedEntry): string | undefined {
  if (lostCount > 0) return `without its last ${lostCount} changes, because no member that had them is left`
  return isRevived ? 'from a copy that the group had given up, which may lack later changes' : undefined
}
