// Rules such as B27 are defined in docs/internals/byzantine.md.

import type { EngineConfig } from '../../contract/config.js'
import type { Counters } from '../../contract/counters.js'
import { VotingAdmission } from '../consensus/admission.js'
import { Agreement, type AgreementHost, type ByzantineSetup } from '../consensus/agreement.js'
import type { BlockSizer } from '../consensus/block-sizer.js'
import { FaultDetector } from '../consensus/fault-detector.js'
import type { ByzantineFrame } from '../messages.js'
import { type ByzantinePeer, Peers } from '../peers.js'
import type { Roster } from '../roster.js'
import type { Ledger } from '../storage/ledger.js'
import { BlockLimits } from '../transport/block-limits.js'
import { ContentProvider } from '../transport/content-provider.js'
import type { ContentStore } from '../transport/content-store.js'
import { isFarBehind, LinkLoad } from '../transport/link-load.js'
import type { PacketWriter } from '../transport/packets.js'
import { Transmitter } from '../transport/transmitter.js'
import { RosterDissent } from './dissent.js'
import { Handover } from './handover.js'

/** What outlasts the epochs, and is handed from each to the next. */
export interface EpochHost extends Pick<AgreementHost, 'reject' | 'accuse' | 'onFork'> {
  readonly session: string
  readonly startedMs: number
  readonly ledger: Ledger
  readonly content: ContentStore
  readonly writer: PacketWriter
  readonly sizer: BlockSizer
  readonly counters: Counters
}

/** The parts of a member that depend on the roster. Ranks differ between epochs, so each epoch replaces them all. */
export class ByzantineEpoch {
  readonly setup: ByzantineSetup
  readonly roster: Roster
  readonly rank: number
  /** The number of members for which `join` waits. */
  readonly expect: number
  readonly peers: Peers
  readonly handover: Handover
  readonly dissent: RosterDissent
  readonly faults: FaultDetector
  readonly transmitter: Transmitter
  readonly provider: ContentProvider
  readonly limits: BlockLimits
  readonly load: LinkLoad
  readonly agreement: Agreement
  readonly admission: VotingAdmission
  readonly #host: EpochHost

  /** @param before  the epoch from which this process comes, if any */
  constructor(setup: ByzantineSetup, config: EngineConfig, host: EpochHost, nowMs: number, before?: ByzantineEpoch) {
    const { roster, signatures, snapshots } = setup
    const { ledger, content, startedMs } = host
    const rank = roster.names.indexOf(config.name)
    this.#host = host
    this.setup = setup
    this.roster = roster
    this.rank = rank
    this.expect = Math.min(config.expect ?? 1, roster.size)
    setup.upgrade.enter(roster, rank)

    const peers = new Peers(roster, rank, signatures)
    if (before) peers.succeed(before.peers)
    this.peers = peers
    this.handover = new Handover(roster, rank, ledger, peers, before ? undefined : trustedList(setup, ledger))
    this.dissent = new RosterDissent(setup, peers, config.hasLog, startedMs)
    this.faults = new FaultDetector(roster, peers, startedMs)

    this.transmitter = new Transmitter(config, roster, peers, host.writer, peer => isFarBehind(peer, ledger))
    this.provider = new ContentProvider(ledger, content, snapshots, this.transmitter, host.counters)
    this.limits = new BlockLimits(config, roster, peers, this.transmitter, host.sizer)
    this.load = new LinkLoad(roster, peers, this.transmitter, content, ledger)

    this.agreement = this.#newAgreement(nowMs)
    if (before?.agreement.isVoter) this.agreement.keepVote()
    this.admission = this.#newAdmission(before?.admission)
  }

  get isVoting(): boolean {
    return this.agreement.isVoter && this.agreement.isOpen
  }

  /** A later epoch that has this member. */
  next(roster: Roster, config: EngineConfig, nowMs: number): ByzantineEpoch {
    const { signatures } = roster
    return new ByzantineEpoch({ ...this.setup, roster, signatures }, config, this.#host, nowMs, this)
  }

  /** Sends a frame that counts only in this epoch. @param to  null for all members */
  send(to: ByzantinePeer | null | undefined, frame: ByzantineFrame): void {
    const endpoint = to === null ? null : to?.endpoints[0]
    const epoch = this.roster.epoch.number
    if (endpoint !== undefined) this.#host.writer.frame(endpoint, epoch === 0 ? frame : { ...frame, epoch })
  }

  #newAgreement(nowMs: number): Agreement {
    const { session, content, ledger, reject, accuse, onFork } = this.#host
    const host: AgreementHost = {
      rank: this.rank,
      session,
      peers: this.peers,
      content,
      ledger,
      approvals: this.handover.approvals,
      reject,
      accuse,
      onFork,
      send: (to, frame) => this.send(to, frame),
      isCaughtUp: () => this.admission.isCaughtUp,
      skips: (primary, nowMs) => this.faults.skips(primary, nowMs),
      windowBytes: () => this.limits.windowBytes,
      pushedBytes: claim => this.limits.pushedBytes(claim),
      traffic: nowMs => this.load.traffic(nowMs),
    }
    return new Agreement(this.setup, host, nowMs)
  }

  /** A process does not pass a gate again that it has passed in the epoch before. */
  #newAdmission(before: VotingAdmission | undefined): VotingAdmission {
    const hasRecord = before ? !before.isStandingBy : this.agreement.isVoter
    const hasRestarted = before ? !before.isCaughtUp : hasRecord
    const candidate = { rank: this.rank, session: this.#host.session, hasRecord, hasRestarted, expect: this.expect }
    return new VotingAdmission(this.setup, candidate)
  }
}

/** The list in the options, unless the group has left it. Its keys may then leak (B27). */
function trustedList({ listed }: ByzantineSetup, { position }: Ledger): Roster | undefined {
  const isPast = position.successions.some(({ roster }) => roster === listed.digest)
  return isPast ? undefined : listed
}
