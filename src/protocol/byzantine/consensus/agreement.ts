// Rules such as B24 are defined in docs/internals/byzantine.md.

import type { SignaturePort } from '../../../base/ports.js'
import { newBackoff } from '../backoff.js'
import type { Approvals } from '../epochs/approvals.js'
import type { Upgrade } from '../epochs/upgrade.js'
import type { ByzantineFrame, CheckpointId, Claim, ClaimBatch, VoterRecord } from '../messages.js'
import type { ByzantinePeer, Peers } from '../peers.js'
import { digestOf, type Roster } from '../roster.js'
import { StatementSigner, votesOf } from '../statements.js'
import type { ByzantineJournal } from '../storage/journal.js'
import { type Ledger, type LedgerCheckpoint, type ParsedEntry, readCheckpoint, weightOf } from '../storage/ledger.js'
import type { SnapshotStore } from '../storage/snapshot-store.js'
import type { ContentStore } from '../transport/content-store.js'
import type { ContentId } from '../transport/download.js'
import { CatchUp, certifiedCheckpoints, certifiedOpenings, type Offered } from './catch-up.js'
import { ClaimPool } from './claim-pool.js'
import { Consensus, type ConsensusHost } from './consensus.js'
import { Pacemaker } from './pacemaker.js'
import { type BulkTraffic, Spacing } from './spacing.js'
import type { FaultSink, VoteTally } from './tally.js'
import { blankRecord } from './voter.js'

const EARLY_FRAMES_MAX = 12
/** Votes that arrive after their decision can still prove a fault. */
const PAST_TALLIES = 4
/** The part of the round timeout after which a member passes on a claim that the primary may lack. */
const GOSSIP_SHARE = 0.2

export interface ByzantineSetup {
  /** The roster of this member's epoch. `signatures` belongs to it. */
  readonly roster: Roster
  /** The roster in the options. */
  readonly listed: Roster
  readonly signatures: SignaturePort
  readonly journal: ByzantineJournal | undefined
  readonly upgrade: Upgrade
  readonly snapshots: SnapshotStore
  readonly roundTimeoutMs: number
  /** The operator says that this member has never run in the group. */
  readonly isFirstStart: boolean
  /** This process runs its key beside another one on purpose. */
  readonly isTwin: boolean
}

export interface AgreementHost extends FaultSink {
  readonly rank: number
  readonly session: string
  readonly peers: Peers
  readonly content: ContentStore
  readonly ledger: Ledger
  readonly approvals: Approvals
  /** @param to  null for all members */
  send(to: ByzantinePeer | null, frame: ByzantineFrame): void
  /** Whether a voter may vote at all yet. See `VotingAdmission.isCaughtUp`. */
  isCaughtUp(): boolean
  /** Whether this member skips the rounds of that primary instead of waiting for them. */
  skips(rank: number, nowMs: number): boolean
  /** How much data a member requests at once. */
  windowBytes(): number
  /** How much of its block a sender multicasts. */
  pushedBytes(claim: Claim): number
  traffic(nowMs: number): BulkTraffic
  /** A quorum has decided a batch that does not follow this member's last one. */
  onFork(): void
}

/**
 * Extends the ledger height by height to the end of one epoch: by consensus, by the decisions of others, or by their
 * checkpoint.
 */
export class Agreement {
  readonly ledger: Ledger
  signing: StatementSigner
  isVoter: boolean
  readonly #setup: ByzantineSetup
  readonly #host: AgreementHost
  readonly #pool: ClaimPool
  readonly #catchUp = new CatchUp()
  readonly #pacemaker: Pacemaker
  readonly #spacing: Spacing
  readonly #resend = newBackoff()
  readonly #gossip = newBackoff()
  readonly #consensusHost: ConsensusHost
  #consensus: Consensus
  readonly #tallies = new Map<number, VoteTally>()
  /** The blocks for which this member has voted at this height. Others may depend on it for them. */
  #promised: ContentId[] = []
  #checkpoint: Offered<CheckpointId> | undefined
  #voterSinceMs: number
  #nowMs: number

  constructor(setup: ByzantineSetup, host: AgreementHost, nowMs: number) {
    const { roster, journal, roundTimeoutMs } = setup
    this.#setup = setup
    this.#host = host
    this.#pool = new ClaimPool(host)
    this.#pacemaker = new Pacemaker(roundTimeoutMs)
    this.#spacing = new Spacing(roster.size, GOSSIP_SHARE * roundTimeoutMs)
    this.#voterSinceMs = this.#nowMs = nowMs
    this.ledger = host.ledger
    this.isVoter = journal?.voter != null && journal.voter.height <= this.ledger.height
    for (const [digest, block] of journal?.blocks ?? []) {
      host.content.put(digest, block)
      this.#promised.push({ digest, length: block.length })
    }
    this.#consensusHost = {
      reject: host.reject,
      accuse: host.accuse,
      multicast: frame => host.send(null, frame),
      store: (record, stored) => this.#store(record, stored),
      compose: isRequired => this.#compose(isRequired),
      validate: batch => this.#pool.validate(batch, this.ledger.position, this.signing),
      holds: (batch, provider) => host.content.want(batch.claims, provider),
    }
    this.signing = this.#newSigning()
    this.#consensus = this.#newConsensus()
  }

  get deadlineMs(): number {
    if (!this.isOpen) return Number.POSITIVE_INFINITY
    return Math.min(
      this.#pacemaker.deadlineMs,
      this.#spacing.deadlineMs,
      this.#resend.atMs,
      this.#gossip.atMs,
      this.#catchUp.timer.atMs,
    )
  }

  /**
   * Whether the ledger is in this epoch. Before the epoch, only a checkpoint helps; after it, nothing more is signed
   * (B24).
   */
  get isOpen(): boolean {
    return this.ledger.roster.epoch.number === this.#setup.roster.epoch.number
  }

  get primary(): number {
    return this.#consensus.primary
  }

  /** A checkpoint is being downloaded. */
  get isSkipping(): boolean {
    return this.#checkpoint !== undefined
  }

  /** Stops the timers of the round until the next `step`. */
  pause(): void {
    this.#pacemaker.stop()
    this.#spacing.stop()
  }

  /** This member votes from its current height on. */
  admit(nowMs: number): void {
    this.isVoter = true
    this.#voterSinceMs = nowMs
    this.#store(blankRecord(this.ledger.height), () => {})
  }

  claim(claim: Claim, from: number): void {
    if (!this.isOpen) return
    if (this.ledger.height === 1 || !this.#pool.add(claim, from, this.ledger.position, this.signing)) return
    const { content } = this.#host
    if (from === claim.sender) content.expect(claim, from, this.#host.pushedBytes(claim))
    // A member that lags needs its bandwidth for older blocks.
    if (claim.number <= this.ledger.position.numbers[claim.sender] + 2) content.want([claim], from)
    this.#release()
  }

  /** Takes a proposal, a vote, a round change or a decision. */
  receive(frame: ByzantineFrame, peer: ByzantinePeer): void {
    const { height } = this.ledger
    if (!this.isOpen) return
    if (frame.decision) {
      if (!this.#catchUp.add(frame.decision, peer.rank, height, this.signing)) this.#host.reject(peer.rank)
      return
    }
    const vote = frame.proposal?.vote ?? frame.vote
    const signed = vote ?? frame.change
    if (signed?.signer !== peer.rank) return this.#host.reject(peer.rank)
    peer.height = Math.max(peer.height, signed.height)
    if (signed.height === height) this.#consensus.receive(frame)
    else if (signed.height > height) peer.early = [...peer.early, frame].slice(-EARLY_FRAMES_MAX)
    else if (vote) this.#tallies.get(signed.height)?.add(vote, false)
  }

  /** Casts the votes that are due. Returns the next entry of the ledger if it is decided and complete. */
  step(nowMs: number): ParsedEntry | null {
    const { height, position } = this.ledger
    const { decisions } = this.#catchUp
    if (!this.isOpen) return null
    this.#pool.update(position, this.#host.content, nowMs)
    this.#nowMs = nowMs
    this.pause()
    if (!decisions.has(height)) {
      if (this.isVoter && this.#host.isCaughtUp()) this.#vote(nowMs)
      const value = this.#consensus.decision()
      if (value === null) return null
      decisions.set(height, { value, provider: this.primary })
    }
    if (!this.#download()) return null
    const decision = decisions.get(height)!.value
    // B47: two restores of one backup with one label have the same lineage.
    if (decision.batch.previous !== position.digest && position.successions.some(({ restoration }) => restoration)) {
      this.#host.onFork()
      return null
    }
    for (const vote of votesOf(decision, true)) this.#consensus.tally.add(vote, true)
    const entry = this.ledger.append(decision, this.#blocksOf(decision.batch))
    this.#setup.journal?.decide(entry)
    this.#enter(nowMs)
    return entry
  }

  /**
   * Skips to a certified checkpoint once it has arrived, if the next batch may be gone at all honest members. A ledger
   * that lacks the state takes a checkpoint within its batches instead, and stays where it is.
   * @param isForced  skip even if they still have the batch
   */
  skip(reachable: readonly ByzantinePeer[], isForced: boolean, nowMs: number): LedgerCheckpoint | null {
    const { ledger } = this
    const { height, lacksState } = ledger
    const { faultsMax, epoch } = this.#setup.roster
    const isBehind = !this.isOpen || this.#catchUp.pollCheckpointNeed(height, reachable, faultsMax, nowMs)
    const isNeeded = isBehind || isForced || lacksState
    const heightMin = lacksState && !isBehind ? ledger.oldest - 1 : Math.max(height, epoch.base)
    // Without a history, a member cannot tell whether the earlier checkpoints of a later epoch are those of its roster.
    const signers = height === 1 && this.isOpen ? reachable.filter(({ status }) => !status!.epoch) : reachable
    const offers = isNeeded ? certifiedCheckpoints(signers, heightMin, faultsMax) : []
    const listed = offers.find(({ value }) => value.digest === this.#checkpoint?.value.digest)
    const offer = listed ?? (isNeeded && this.#continueDownload(heightMin, nowMs) ? this.#checkpoint : offers.at(0))
    const isChanged = offer?.value.digest !== this.#checkpoint?.value.digest
    this.#checkpoint = offer
    if (isChanged) this.#release()
    const checkpoint = this.#fetch(offer)
    if (checkpoint === null) return null
    if (checkpoint.height < height) {
      ledger.addCheckpoint(checkpoint.height, checkpoint)
      this.#setup.journal?.adopt(checkpoint)
      return null
    }
    ledger.install(checkpoint)
    this.#setup.journal?.install(checkpoint)
    this.#enter(nowMs)
    return checkpoint
  }

  /**
   * B35: enters the epoch at its certified first position, unless a checkpoint is under way. The others' applications
   * may wait for a decision before they fill one, and the decision for this member's vote. Returns whether it did.
   */
  open(reachable: readonly ByzantinePeer[], nowMs: number): boolean {
    if (this.isOpen || this.isSkipping) return false
    const { faultsMax, epoch } = this.#setup.roster
    const opening = this.#fetch(certifiedOpenings(reachable, epoch.base, faultsMax).at(0))
    if (opening === null) return false
    this.ledger.open(opening.position)
    this.#setup.journal?.open(opening.position)
    this.#enter(nowMs)
    return true
  }

  /** Repeats what may have been lost. */
  repair(reachable: readonly ByzantinePeer[], nowMs: number): void {
    const { roster, roundTimeoutMs } = this.#setup
    const { height } = this.ledger
    const { isActive } = this.#consensus
    const { oldest } = this.#pool
    if (!this.isOpen) return
    if (this.#resend.pollResend(isActive, nowMs)) this.#consensus.resend()
    const isGossipDue = this.#gossip.pollResend(oldest !== undefined, nowMs)
    if (isGossipDue && nowMs - oldest!.sinceMs >= GOSSIP_SHARE * roundTimeoutMs)
      this.#host.send(null, { claim: oldest!.claim })
    const isWaiting = isActive || oldest !== undefined || this.#host.approvals.certified !== undefined
    const source = this.#catchUp.poll(height, isWaiting, reachable, roster.faultsMax, nowMs)
    if (source !== undefined) this.#host.send(source, { sync: { height } })
    if (this.#setup.snapshots.download(this.#host.content)) this.#release()
  }

  /** This member has voted in the epoch before. */
  keepVote(): void {
    this.isVoter = true
  }

  /** Returns null until the bytes have arrived. */
  #fetch(offer: Offered<CheckpointId> | undefined): LedgerCheckpoint | null {
    const { content } = this.#host
    if (offer === undefined || !content.want([offer.value], offer.provider)) return null
    return readCheckpoint(content.get(offer.value.digest)!, offer.value.digest)
  }

  /** A provider keeps the checkpoint that is being downloaded, even once it lists newer ones. */
  #continueDownload(heightMin: number, nowMs: number): boolean {
    const checkpoint = this.#checkpoint?.value
    if (checkpoint === undefined || checkpoint.height < heightMin) return false
    return this.#host.content.isArriving(checkpoint, nowMs) && this.#catchUp.persistWith(checkpoint, nowMs)
  }

  #vote(nowMs: number): void {
    const consensus = this.#consensus
    const claimedMs = consensus.height === 1 ? this.#voterSinceMs : this.#pool.oldest?.sinceMs
    const approvedMs = this.#host.approvals.certified?.sinceMs ?? Number.POSITIVE_INFINITY
    const sinceMs = Math.max(Math.min(claimedMs ?? Number.POSITIVE_INFINITY, approvedMs), this.#voterSinceMs)
    // The timeout comes first, or a primary that censors would get this member's vote at every new height.
    for (let round = -1; round !== consensus.round;) {
      round = consensus.round
      if (this.#pacemaker.pollTimeout(consensus, sinceMs, this.#host.skips(consensus.primary, nowMs), nowMs))
        consensus.timeOut()
      else consensus.vote()
    }
  }

  /** Requests the blocks of the next decisions. Returns whether those of the first one are here. */
  #download(): boolean {
    const { content } = this.#host
    const { decisions } = this.#catchUp
    const { height } = this.ledger
    for (let next = height, bytes = 0; decisions.has(next) && bytes < this.#host.windowBytes(); next++) {
      const { value, provider } = decisions.get(next)!
      if (content.want(value.batch.claims, provider) && next === height) return true
      bytes += weightOf(value.batch)
    }
    return false
  }

  #compose(isRequired: boolean): ClaimBatch | null {
    const { height, position } = this.ledger
    const { rank, session } = this.#host
    const succession = this.#host.approvals.certified?.succession
    if (succession !== undefined) return { height, previous: position.digest, author: rank, claims: [], succession }
    const claims = this.#pool.ready.sort((a, b) => a.sender - b.sender)
    const isDue =
      height === 1 ||
      isRequired ||
      (claims.length > 0 && this.#spacing.admit(claims, this.#host.traffic(this.#nowMs), this.#nowMs))
    if (!isDue) return null
    return { height, previous: position.digest || digestOf(session), author: rank, claims }
  }

  #store(record: VoterRecord, stored: () => void): void {
    const { journal } = this.#setup
    this.#promised.push(...(record.batch?.claims ?? []))
    this.#resend.stop()
    if (journal === undefined) stored()
    else journal.vote(record, this.#blocksOf(record.batch), stored)
  }

  #blocksOf(batch: ClaimBatch | null): Uint8Array[] {
    return (batch?.claims ?? []).map(({ digest }) => this.#host.content.get(digest)!)
  }

  #enter(nowMs: number): void {
    const { height, position } = this.ledger
    if (this.ledger.roster.epoch.number > this.#setup.roster.epoch.number) return
    this.#tallies.set(this.#consensus.height, this.#consensus.tally)
    for (const past of this.#tallies.keys()) if (past < height - PAST_TALLIES) this.#tallies.delete(past)
    if (this.#consensus.height === 1) this.signing = this.#newSigning()
    this.#consensus = this.#newConsensus()
    this.#promised = []
    this.#resend.stop()
    this.#catchUp.enter(height)
    this.#pool.update(position, this.#host.content, nowMs)
    for (const peer of this.#host.peers.all) for (const frame of peer.early.splice(0)) this.receive(frame, peer)
    this.#release()
  }

  /** Frees the content that is no longer referred to. */
  #release(): void {
    const decided = Array.from(this.#catchUp.decisions.values(), ({ value }) => value.batch)
    const proposed = [...this.#consensus.candidates, ...decided].flatMap(({ claims }) => claims)
    const checkpoints = this.#checkpoint === undefined ? [] : [this.#checkpoint.value]
    this.#host.content.retain([
      ...this.#pool.all,
      ...this.#promised,
      ...proposed,
      ...checkpoints,
      ...this.#setup.snapshots.wanted,
    ])
  }

  #newSigning(): StatementSigner {
    const { roster, signatures } = this.#setup
    return new StatementSigner(roster, this.#host.rank, signatures, this.ledger.position.lineage)
  }

  #newConsensus(): Consensus {
    const { height, primary } = this.ledger
    const record = this.isOpen ? (this.#setup.journal?.voter ?? null) : null
    return new Consensus(height, primary % this.signing.roster.size, this.signing, this.#consensusHost, record)
  }
}
