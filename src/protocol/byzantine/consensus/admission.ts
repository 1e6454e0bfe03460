// Rules such as B17 are defined in docs/internals/byzantine.md.

// A process without a record of its votes passes two gates. First it stands by until no other process runs its key,
// because two of them would contradict each other. Then it stays silent until it cannot repeat a vote (B17).

import { TuttiError } from '../../../base/errors.js'
import { listed } from '../../../base/prose.js'
import type { Endpoint } from '../../../base/types.js'
import { textOf } from '../../../wire/endpoints.js'
import type { Blocker } from '../../engine/member-status.js'
import type { ByzantineStatus, Certified, CheckpointPosition } from '../messages.js'
import { type ByzantinePeer, LAPSE_MS } from '../peers.js'
import { epochOf } from '../roster.js'
import { StatementSigner } from '../statements.js'
import { isJustRestored } from '../storage/ledger.js'
import type { ByzantineSetup } from './agreement.js'

/** How long a quorum waits for the other members before it founds the group without them. */
const FOUNDING_MS = 500
/** How long a process waits for another one with its key to end. */
const OVERLAP_MS_MAX = 5_000

export interface AdmissionCandidate {
  readonly rank: number
  readonly session: string
  /** The member's log shows that it may vote. That log is locked, so no other process has it. */
  readonly hasRecord: boolean
  /** The process has just read that log. */
  readonly hasRestarted: boolean
  readonly expect: number
}

/** Decides when a process may begin to claim blocks, and to vote. */
export class VotingAdmission {
  /** The process signs nothing but its status. */
  isStandingBy: boolean
  /**
   * B50: a log may have lost its end, so a process that has read one does not vote at heights that the others have
   * left.
   */
  isCaughtUp: boolean
  readonly #setup: ByzantineSetup
  readonly #self: AdmissionCandidate
  /** Another process with this key. */
  #rival: { readonly at: Endpoint; readonly sinceMs: number; readonly heardAtMs: number } | undefined
  /** The member that has shown a decision of a history whose beginning it no longer has. */
  #historian: string | undefined
  #foundingMs = Number.POSITIVE_INFINITY

  constructor(setup: ByzantineSetup, self: AdmissionCandidate) {
    this.isStandingBy = !self.hasRecord && !setup.isTwin
    this.isCaughtUp = !self.hasRestarted
    this.#setup = setup
    this.#self = self
  }

  /**
   * Takes the status of another process with this key. Returns the error that ends this process once it has waited long
   * enough.
   */
  hearRival(status: ByzantineStatus, at: Endpoint, nowMs: number): TuttiError | undefined {
    if (!this.isStandingBy || status.isStandingBy) return undefined
    const sinceMs = this.#liveRival(nowMs)?.sinceMs ?? nowMs
    this.#rival = status.hasLeft ? undefined : { at, sinceMs, heardAtMs: nowMs }
    if (status.hasLeft || nowMs - sinceMs < OVERLAP_MS_MAX) return undefined
    return new TuttiError('ERR_TUTTI_NAME', this.#overlap(at))
  }

  /** B18: ends the standby once 2k others hear no other process with this key. Returns whether it did. */
  takeOver(reachable: readonly ByzantinePeer[], nowMs: number): boolean {
    if (!this.isStandingBy || this.#liveRival(nowMs) !== undefined) return false
    const agreeing = reachable.filter(({ status }) => status!.incumbents.includes(this.#self.session))
    this.isStandingBy = 1 + agreeing.length < this.#setup.roster.quorum
    return !this.isStandingBy
  }

  /** Of k + 1 members that are not ahead, one is honest. */
  compareHeights(height: number, reachable: readonly ByzantinePeer[]): void {
    this.isCaughtUp ||= reachable.filter(peer => peer.height <= height).length > this.#setup.roster.faultsMax
  }

  /** B51: whether 2k + 1 others have heard this session, and vote in its epoch. They need nothing from its log. */
  isDispensable(reachable: readonly ByzantinePeer[]): boolean {
    const votes = ({ isVoter, hasLeft, incumbents }: ByzantineStatus): boolean =>
      isVoter && !hasLeft && incumbents.includes(this.#self.session)
    return this.#inEpoch(reachable).filter(({ status }) => votes(status!)).length >= this.#setup.roster.quorum
  }

  /** Whether a member at height 1 should ask that peer for its last decision. */
  wantsHistory({ status, mismatch }: ByzantinePeer): boolean {
    const isOpen = this.#setup.journal !== undefined && this.#historian === undefined
    return isOpen && mismatch === undefined && status!.oldest > 1 && status!.roster === this.#setup.roster.digest
  }

  /** Takes the decision that a peer has sent in answer. Returns false if it is forged. */
  hearHistory(decision: Certified, peer: ByzantinePeer): boolean {
    if (!this.wantsHistory(peer)) return true
    const { roster, signatures } = this.#setup
    const signing = new StatementSigner(
      roster.at(epochOf(peer.status!)),
      this.#self.rank,
      signatures,
      peer.status!.lineage,
    )
    if (!signing.certifies(decision, true)) return false
    this.#historian = peer.name
    return true
  }

  /** A succession that 2k + 1 members have signed also shows that the group has a history. */
  noteSuccession(): void {
    this.#historian ??= 'another member'
  }

  /**
   * B17: a member without a record of its votes must not vote where an earlier session may have. A batch with a claim
   * of this session was decided after that one ended, so later heights are safe. Before there is a quorum to decide
   * such a batch, 2k others vouch that they heard this session while their epoch had decided nothing.
   */
  pollVote(
    hasDecidedClaim: boolean,
    position: CheckpointPosition,
    reachable: readonly ByzantinePeer[],
    nowMs: number,
  ): boolean {
    if (hasDecidedClaim) return true
    if (this.isStandingBy || this.#lacksHistory(position, reachable)) return false
    // The history shows an earlier session, and k of the 2k that vouch may be faulty.
    if (position.numbers[this.#self.rank] > 0) return false
    if (this.#isFirstStart(position, reachable)) return true
    const { quorum, size } = this.#setup.roster
    const vouchers =
      1 + this.#inEpoch(reachable).filter(({ status }) => status!.bootstrapSessions.includes(this.#self.session)).length
    if (vouchers < quorum) return false
    this.#foundingMs = Math.min(this.#foundingMs, nowMs + FOUNDING_MS)
    const hasWaited = nowMs >= this.#foundingMs && 1 + reachable.length >= this.#self.expect
    return vouchers === size || hasWaited || (position.height > 0 && !isJustRestored(position))
  }

  /** Why a process that does not vote yet is waiting. Null if it waits for the usual reasons. */
  blocker(position: CheckpointPosition, reachable: readonly ByzantinePeer[], nowMs: number): Blocker | null {
    const { names, quorum } = this.#setup.roster
    const name = names[this.#self.rank]
    const rival = this.isStandingBy ? this.#liveRival(nowMs) : undefined
    if (rival !== undefined) return { reason: 'name', members: [name], remedy: this.#overlap(rival.at) }
    if (this.#setup.journal?.damage !== undefined) {
      const members = names.filter(
        each => each !== name && !reachable.some(peer => peer.name === each && peer.status!.isVoter),
      )
      const remedy =
        `this member's log is damaged. It will be replaced once ${quorum} other members are running and can vote. ` +
        `Start ${listed(members)}`
      return { reason: 'log', members, remedy }
    }
    if (1 + reachable.length < quorum) return null
    if (this.isStandingBy) {
      const remedy =
        `the other members do not hear this process, or they hear another process with the key of ${name}. ` +
        'Check the network, and stop that other process if there is one'
      return { reason: 'name', members: [name], remedy }
    }
    if (!this.#lacksHistory(position, reachable)) return null
    const voters = reachable.filter(({ status }) => status!.isVoter).map(({ name }) => name)
    const holders = voters.join(', ') || (this.#historian ?? 'another member')
    const remedy =
      `the log of ${holders} has the group's history, but too few other logs have it for the group to continue. ` +
      'Keep that log, and check that log.dir is the right directory at the other members. ' +
      'If their logs are lost, stop all members, and start a new group from that log with `tutti backup --log` and ' +
      '`tutti restore`. To start with an empty state instead, use a new group name'
    return { reason: 'no-quorum', members: names.filter(each => !voters.includes(each)), remedy }
  }

  /**
   * B19: members that have lost their logs vouch for each other just as bootstrap voters do. But a history that they
   * have founded has k + 1 honest voters, and one that they have lost has at most k voters left.
   */
  #lacksHistory(position: CheckpointPosition, reachable: readonly ByzantinePeer[]): boolean {
    const { journal, roster } = this.#setup
    const { height } = position
    // A restored log has no votes, so its members found their group as those with empty logs do.
    if (isJustRestored(position)) return false
    if (journal === undefined || (height === 0 && this.#historian === undefined)) return false
    return reachable.filter(({ status }) => status!.isVoter).length <= roster.faultsMax
  }

  /** B20: the operator's word that there was no earlier session, which counts only while the history shows none. */
  #isFirstStart({ height }: CheckpointPosition, reachable: readonly ByzantinePeer[]): boolean {
    const { isFirstStart, roster } = this.#setup
    if (!isFirstStart || height === 0) return false
    // A group that has grown can have fewer than 2k voters, so there the other newcomers count too.
    const counts = (peer: ByzantinePeer): boolean =>
      peer.status!.isVoter || (roster.epoch.number > 0 && peer.height > roster.epoch.base)
    return (
      1 + this.#inEpoch(reachable).filter(peer => counts(peer) && peer.height <= height + 1).length >= roster.quorum
    )
  }

  #inEpoch(peers: readonly ByzantinePeer[]): ByzantinePeer[] {
    return peers.filter(({ status }) => epochOf(status!).number === this.#setup.roster.epoch.number)
  }

  #liveRival(nowMs: number): { readonly at: Endpoint; readonly sinceMs: number } | undefined {
    return this.#rival !== undefined && nowMs - this.#rival.heardAtMs < LAPSE_MS ? this.#rival : undefined
  }

  #overlap(at: Endpoint): string {
    const name = this.#setup.roster.names[this.#self.rank]
    return (
      `the process at ${textOf(at)} already runs with the key of ${name}. ` +
      'Two processes with one key would contradict each other. Stop the old process before you start the new one'
    )
  }
}
