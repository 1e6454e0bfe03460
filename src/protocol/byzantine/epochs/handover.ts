// Rules such as B17 are defined in docs/internals/byzantine.md.

// The change from one epoch to the next, as one member sees it:
//
//   approvals ─▶ 2k + 1 ─▶ last batch ─┬─▶ a member that stays makes a checkpoint, and votes in the next epoch
//                                      └─▶ a removed one serves the batch until the next epoch has it
//   a newcomer, or a member that has missed the batch ─▶ discovery ─▶ takes a checkpoint of the new members

import { TuttiError } from '../../../base/errors.js'
import { listed } from '../../../base/prose.js'
import type { Endpoint } from '../../../base/types.js'
import type { ApprovalAnswer, ApprovalRequest } from '../../../wire/approval.js'
import { keyOf } from '../../../wire/endpoints.js'
import type { Blocker } from '../../engine/member-status.js'
import type { ByzantineStatus, ListedMember, Succession } from '../messages.js'
import type { ByzantinePeer, Peers } from '../peers.js'
import { epochOf, FIRST_EPOCH, isSameList, type Roster } from '../roster.js'
import type { Ledger } from '../storage/ledger.js'
import { Applicants } from './applicants.js'
import { Approvals } from './approvals.js'
import { EpochDiscovery } from './epoch-discovery.js'
import { approvalText, concerns, listDigest, successorOf } from './succession.js'

/** How long a member tries to get the last batches of its epoch. Skipping them costs the application messages. */
const PATIENCE_MS = 1_000
/** How often a process of an earlier epoch is sent the successions that it has missed. */
const ANSWER_MS = 200
const STRANGERS_MAX = 16
const REFUSAL_BYTES_MAX = 256
const SUCCESSIONS_SENT_MAX = 64

/** The members of a proposed list that are not heard or cannot vote, where the others are no quorum of it. */
export interface Absence {
  readonly members: readonly string[]
  readonly remedy: string
}

export class Handover {
  readonly applicants = new Applicants()
  readonly approvals: Approvals
  readonly discovery: EpochDiscovery
  readonly #roster: Roster
  readonly #rank: number
  readonly #ledger: Ledger
  readonly #peers: Peers
  /** The approval that a call of this member keeps alive. */
  #own: Pick<Succession, 'members' | 'approvals' | 'lineage'> | undefined
  /** By the name of a member, or the endpoint of another process. */
  readonly #answeredAtMs = new Map<string, number>()
  #stuck: { readonly height: number; readonly sinceMs: number } | undefined
  /** The later epoch to which no batches have led this member in time. */
  #missed: Roster | undefined

  /** @param listed  see `EpochDiscovery` */
  constructor(roster: Roster, rank: number, ledger: Ledger, peers: Peers, listed: Roster | undefined) {
    this.approvals = new Approvals(roster)
    this.discovery = new EpochDiscovery(roster, listed)
    this.#roster = roster
    this.#rank = rank
    this.#ledger = ledger
    this.#peers = peers
    if (this.isRetired) this.retire()
  }

  /** This member has decided the last batch of its epoch, and is not part of the next one. */
  get isRetired(): boolean {
    return this.#ledger.roster.epoch.number > this.#roster.epoch.number
  }

  /** This member knows its epoch, but has no position in it yet. */
  get isBetween(): boolean {
    return this.#ledger.roster.epoch.number < this.#roster.epoch.number
  }

  /** B28: a retired member may go once k + 1 honest members can bring all others into the next epoch. */
  get isRelieved(): boolean {
    return this.#isEstablished(this.#ledger.roster)
  }

  #isEstablished(next: Roster): boolean {
    const latest = this.discovery.latest?.epoch.number ?? 0
    return latest > this.#roster.epoch.number + 1 || this.discovery.holdersIn(next).length >= next.quorum
  }

  #staysIn(next: Roster): boolean {
    return next.keeps(this.#roster, this.#roster.names[this.#rank])
  }

  get blocker(): Blocker | null {
    const next = this.isRetired ? this.#ledger.roster : this.#missed
    if (this.isBetween || (next === undefined ? this.#ledger.lacksState : this.#staysIn(next))) {
      const remedy =
        `this member needs a checkpoint from ${(next ?? this.#roster).faultsMax + 1} of the group's current members. ` +
        'Check that they are running, and that their applications read their messages'
      return { reason: 'view-change', members: [], remedy }
    }
    if (next === undefined) return null
    const holders = this.discovery.holdersIn(next)
    const members = next.names.filter(name => !holders.includes(name))
    const remedy =
      `this member has been removed, but stays until ${next.quorum} of the new members have the state. ` +
      `Start ${listed(members)}`
    return { reason: 'view-change', members, remedy }
  }

  retire(): void {
    const { successions, lineage } = this.#ledger.position
    this.discovery.learn(successions.at(-1)!, lineage)
  }

  /** Approves the members that this member's calls name while a quorum of them runs, and otherwise withdraws that. */
  approve(members: readonly ListedMember[] | undefined, nowMs: number): void {
    const { signatures, scope, settings } = this.#roster
    const { lineage } = this.#ledger.position
    const isAbsent = members !== undefined && this.absenceIn(members, nowMs) !== undefined
    if (this.#own !== undefined && (this.#own.members !== members || isAbsent)) {
      this.approvals.withdraw(this.#rank, listDigest(settings.group, this.#own.members))
      this.#own = undefined
    }
    if (members === undefined || this.isBetween || this.isRetired || this.approvals.certified !== undefined) return
    if (this.#own !== undefined || isAbsent) return
    const signature = signatures.sign(approvalText(scope, lineage, listDigest(settings.group, members)))
    this.#own = { members, lineage, approvals: [{ signer: this.#rank, signature }] }
  }

  /** B38: a list without a running quorum would decide nothing, not even the way back. */
  absenceIn(members: readonly ListedMember[], nowMs: number): Absence | undefined {
    const roster = this.#roster
    if (this.isBetween || this.isRetired || this.approvals.certified !== undefined) return undefined
    const next = roster.with(members, FIRST_EPOCH)
    // A member that has restarted without a log votes only after a quorum has decided its claim (B17).
    const running = this.#peers.all
      .filter(peer => !peer.isSilent(nowMs) && peer.status?.isVoter)
      .map(({ name }) => name)
    running.push(roster.names[this.#rank])
    const isHeard = (name: string): boolean =>
      (running.includes(name) && next.keeps(roster, name)) || this.applicants.has(next, name, nowMs)
    const absent = next.names.filter(name => !isHeard(name))
    if (absent.length <= next.faultsMax) return undefined
    const remedy = `too few of the new members run: start ${absent.length - next.faultsMax} of ${absent.join(', ')} with the new list, and with byzantine.firstStart if they are new. If they run, let them finish joining, and compare their keys and options`
    return { members: absent, remedy }
  }

  /** How many approvals of these members are missing, and who can give them; undefined if none are. */
  missingFor(members: readonly ListedMember[], nowMs: number): { count: number; members: string[] } | undefined {
    const { names, quorum, settings } = this.#roster
    const signers = this.approvals.signersOf(listDigest(settings.group, members), nowMs)
    if (this.approvals.certified !== undefined) return undefined
    return { count: quorum - signers.length, members: names.filter((_, rank) => !signers.includes(rank)) }
  }

  /** Takes the approvals that an operator's command has signed with the keys of members. */
  answer({ members, subject, signatures }: ApprovalRequest, nowMs: number): ApprovalAnswer {
    const { position, roster } = this.#ledger
    const isDone = position.height > 0 && !this.isBetween && isSameList(members, roster.members)
    if (isDone || position.height === 0 || this.isBetween || this.isRetired) return { subject: '', isDone, missing: 0 }
    const own = `${roster.scope} ${position.lineage}`
    let refusal: ApprovalAnswer['refusal']
    try {
      if (subject === own) this.#addSigned(members, signatures, nowMs)
    } catch (error) {
      if (!(error instanceof TuttiError)) throw error
      refusal = { code: error.code, message: Buffer.from(error.message).toString('utf8', 0, REFUSAL_BYTES_MAX) }
    }
    return { subject: own, isDone, missing: this.missingFor(members, nowMs)?.count ?? 0, refusal }
  }

  #addSigned(members: readonly ListedMember[], signatures: ApprovalRequest['signatures'], nowMs: number): void {
    const roster = this.#roster
    const { lineage } = this.#ledger.position
    const text = approvalText(roster.scope, lineage, listDigest(roster.settings.group, members))
    const approvals = signatures.slice(0, roster.size).map(({ key, signature }, i) => {
      const signer = roster.members.findIndex(member => Buffer.compare(member.key, key) === 0)
      if (signer >= 0 && roster.signatures.verify(roster.names[signer], text, signature)) return { signer, signature }
      throw new TuttiError(
        'ERR_TUTTI_NOT_MEMBER',
        `key ${i + 1} of ${signatures.length} is not that of a current member`,
      )
    })
    if (approvals.length === 0) return
    successorOf(roster, members)
    const absence = this.absenceIn(members, nowMs)
    if (absence !== undefined) throw new TuttiError('ERR_TUTTI_MEMBERS', absence.remedy)
    this.add({ members, approvals, lineage }, nowMs)
  }

  /** The approvals that this member sends with its status. */
  news(nowMs: number): Succession[] {
    if (this.isRetired || this.isBetween) return []
    if (this.#own !== undefined) this.add(this.#own, nowMs)
    return this.approvals.news(this.#rank, this.#ledger.position.lineage, nowMs)
  }

  /** Takes approvals for this epoch. Returns false if one is forged. */
  add(approvals: Pick<Succession, 'members' | 'approvals' | 'lineage'>, nowMs: number): boolean {
    const isValid = this.approvals.add(approvals, nowMs)
    const { certified } = this.approvals
    if (certified !== undefined) this.discovery.learn(certified.succession, approvals.lineage)
    return isValid
  }

  /** Whether the approvals are for the epoch that this member is deciding. */
  isOpenFor(succession: Succession): boolean {
    return !this.isRetired && !this.isBetween && concerns(succession, this.#roster, this.#ledger.position.lineage)
  }

  /** Whether a process with that status lists this group's current, former or future members. */
  judge(status: ByzantineStatus): ByzantinePeer['mismatch'] {
    const ahead = epochOf(status).number - this.#roster.epoch.number
    if (status.roster === this.#roster.digest) return undefined
    if (ahead > 0) return this.discovery.trusts(status.roster) ? undefined : 'epoch'
    return this.#ledger.position.successions.some(({ roster }) => roster === status.roster) ? undefined : 'roster'
  }

  /**
   * The successions that a process with that status has missed, if an answer is due.
   * @param peer  the member that has signed the status
   */
  missedBy(
    status: ByzantineStatus,
    peer: ByzantinePeer | undefined,
    from: Endpoint,
    nowMs: number,
  ): readonly Succession[] {
    const { successions } = this.#ledger.position
    const { number } = epochOf(status)
    const first = successions.findIndex(({ roster, epoch }) => roster === status.roster && epoch.number >= number)
    if (first < 0) return []
    for (const [each, atMs] of this.#answeredAtMs) if (nowMs - atMs >= ANSWER_MS) this.#answeredAtMs.delete(each)
    const asker = peer?.name ?? keyOf(from)
    if (this.#answeredAtMs.has(asker) || (peer === undefined && this.#answeredAtMs.size >= STRANGERS_MAX)) return []
    this.#answeredAtMs.set(asker, nowMs)
    return successions.slice(first, first + SUCCESSIONS_SENT_MAX)
  }

  /**
   * The later epoch to which this member must move without the batches in between.
   * @param isBusy  this member takes no batches at the moment
   */
  destination(isBusy: boolean, hasJoined: boolean, nowMs: number): Roster | undefined {
    const { latest } = this.discovery
    const { height } = this.#ledger
    if (latest === undefined || this.isBetween || height === 1) return latest
    if (this.isRetired) return latest.epoch.number > this.#ledger.roster.epoch.number ? latest : undefined
    if (isBusy || this.#stuck?.height !== height) this.#stuck = { height, sinceMs: nowMs }
    this.#missed = nowMs - this.#stuck.sinceMs >= PATIENCE_MS ? latest : undefined
    // Perhaps only one honest member has the last batch. The way to a second one then leads through this epoch.
    const mayGo = (next: Roster): boolean =>
      this.#staysIn(next) ? !hasJoined || this.discovery.hasCheckpoint(next) : this.#isEstablished(next)
    return this.#missed !== undefined && mayGo(latest) ? latest : undefined
  }
}

export const removal = (group: string): TuttiError =>
  new TuttiError('ERR_TUTTI_REMOVED', `${group} has removed this member, or replaced its key`)
