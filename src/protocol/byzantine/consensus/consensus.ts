// Rules such as B4 are defined in docs/internals/byzantine.md.

// PBFT for one height. The primary proposes a batch; 2k + 1 prepares lock it; 2k + 1 commits decide it. If a round
// fails, the next primary collects 2k + 1 round changes and must propose the latest lock among them.
import { invariant } from '../../../base/errors.js'
import type {
  ByzantineFrame,
  Certified,
  ClaimBatch,
  Proposal,
  RoundChange,
  SignedVote,
  VoterRecord,
} from '../messages.js'
import { batchDigest, type StatementSigner } from '../statements.js'
import { type FaultSink, VoteTally } from './tally.js'
import { blankRecord, changeRound, commit, hasCommitted, prepare, votesIn } from './voter.js'

export interface ConsensusHost extends FaultSink {
  multicast(frame: ByzantineFrame): void
  /** Calls `stored` when the record and the data of its batch are on disk. Calls keep their order. */
  store(record: VoterRecord, stored: () => void): void
  /** Composes a new batch. Returns null if this member has nothing to propose and no batch is required. */
  compose(isRequired: boolean): ClaimBatch | null
  validate(batch: ClaimBatch): boolean
  /** Whether this member has the data of the batch. If not, it fetches them, first from `provider`. */
  holds(batch: ClaimBatch, provider: number): boolean
}

type Justification = Omit<Proposal, 'vote' | 'batch'>

export class Consensus {
  readonly height: number
  readonly tally: VoteTally
  readonly #signing: StatementSigner
  readonly #host: ConsensusHost
  readonly #firstPrimary: number
  #record: VoterRecord
  /** The valid proposal of the latest round. */
  #proposal: Proposal | null = null
  /** By signer: its round change with the highest round. */
  readonly #changes = new Map<number, RoundChange>()
  /** What this member has sent in its round. */
  #frames: ByzantineFrame[] = []
  #votes: SignedVote[] = []

  /** @param record  the last one that this member has stored */
  constructor(
    height: number,
    firstPrimary: number,
    signing: StatementSigner,
    host: ConsensusHost,
    record: VoterRecord | null,
  ) {
    this.height = height
    this.tally = new VoteTally(signing, host)
    this.#signing = signing
    this.#host = host
    this.#firstPrimary = firstPrimary
    this.#record = record?.height === height ? record : blankRecord(height)
    this.#publish(this.#record)
  }

  get round(): number {
    return this.#record.round
  }

  get primary(): number {
    return this.#primaryOf(this.round)
  }

  get isActive(): boolean {
    return this.#proposal !== null || this.#frames.length > 0
  }

  /** B14: members in later rounds count too, because they never return to this one. */
  get isRoundAttended(): boolean {
    const attending = [...this.#changes.values()].filter(change => change.round >= this.round)
    return attending.length >= this.#signing.roster.quorum
  }

  /** The batches whose data this member may need. */
  get candidates(): ClaimBatch[] {
    const locks = this.primary === this.#signing.rank ? [...this.#changes.values()].map(({ lock }) => lock?.batch) : []
    return [this.#proposal?.batch, ...locks].filter(batch => batch !== undefined)
  }

  /** Takes a proposal, vote or round change of this height from its signer. */
  receive({ proposal, vote, change }: ByzantineFrame): void {
    if (proposal) this.#consider(proposal)
    else if (vote) this.tally.add(vote, false)
    else if (change) this.#hear(change)
  }

  /** Casts the votes that are due. A member that must not vote never calls this or `timeOut`. */
  vote(): void {
    this.#follow()
    if (this.primary === this.#signing.rank) this.#propose()
    else if (this.#proposal !== null) this.#prepare(this.#proposal.vote, this.#proposal.batch)
    const { batch, round } = this.#record
    const [own] = this.#votes
    if (batch === null || own?.round !== round || hasCommitted(this.#record)) return
    const certificate = this.tally.certificate(false, round, own.digest)
    if (certificate !== null) this.#advance(commit(this.#record, { batch, certificate }))
  }

  timeOut(): void {
    this.#enter(this.round + 1)
  }

  resend(): void {
    for (const frame of this.#frames) this.#host.multicast(frame)
  }

  decision(): Certified | null {
    if (this.#proposal === null) return null
    const { vote, batch } = this.#proposal
    const certificate = this.tally.certificate(true, vote.round, vote.digest)
    return certificate && { batch, certificate }
  }

  #primaryOf(round: number): number {
    return (this.#firstPrimary + round) % this.#signing.roster.size
  }

  #consider(proposal: Proposal): void {
    const { vote, batch } = proposal
    if (vote.round <= (this.#proposal?.vote.round ?? -1)) return this.tally.add(vote, false)
    const isSound =
      vote.signer === this.#primaryOf(vote.round) &&
      !vote.isCommit &&
      batch.height === this.height &&
      vote.digest === batchDigest(batch) &&
      this.#signing.verify(vote.signer, this.#signing.voteText(vote), vote.signature) &&
      this.#isJustified(proposal) &&
      this.#host.validate(batch)
    if (!isSound) return this.#host.reject(vote.signer)
    this.tally.add(vote, true)
    this.#proposal = proposal
  }

  #isJustified({ vote, batch, changes, certificate }: Proposal): boolean {
    if (vote.round === 0) return batch.author === vote.signer
    // B4
    if (!this.#signing.isQuorum(changes)) return false
    // B6
    if (!changes.every(change => change.round === vote.round && this.#isSigned(change))) return false
    const latest = Math.max(0, ...changes.map(({ locked }) => locked))
    if (latest === 0) return batch.author === vote.signer
    // B5
    return certificate?.round === latest - 1 && this.#signing.certifies({ batch, certificate }, false)
  }

  #isSigned(change: RoundChange): boolean {
    const { signer, height, round, locked, signature } = change
    if (height !== this.height || locked > round) return false
    return this.#signing.verify(signer, this.#signing.changeText(change), signature)
  }

  #hear(change: RoundChange): void {
    const { signer, round, locked, lock } = change
    if (round <= (this.#changes.get(signer)?.round ?? 0)) return
    const isBacked =
      lock === null
        ? locked === 0
        : lock.batch.height === this.height &&
          lock.certificate.round === locked - 1 &&
          this.#signing.certifies(lock, false)
    if (isBacked && this.#isSigned(change)) this.#changes.set(signer, change)
    else this.#host.reject(signer)
  }

  #follow(): void {
    // B16: one of k + 1 members is honest.
    const rounds = [...this.#changes.values()].map(({ round }) => round).sort((a, b) => b - a)
    this.#enter(rounds[this.#signing.roster.faultsMax] ?? 0)
    // B15: without this member's round change, the timers of the others might never run.
    this.#enter(this.#proposal?.vote.round ?? 0)
  }

  #enter(round: number): void {
    this.#advance(changeRound(this.#record, round, this.#signing))
  }

  #propose(): void {
    if (this.#record.batch !== null) return
    const { round } = this
    const { quorum } = this.#signing.roster
    const changes = [...this.#changes.values()].filter(change => change.round === round).slice(0, quorum)
    if (round > 0 && changes.length < quorum) return
    const latest = changes.sort((a, b) => b.locked - a.locked).at(0)
    const batch = latest?.lock?.batch ?? this.#host.compose(round > 0)
    if (batch === null) return
    this.#prepare({ round, signer: latest?.signer ?? this.#signing.rank }, batch, {
      changes: changes.map(change => ({ ...change, lock: null })),
      certificate: latest?.lock?.certificate ?? null,
    })
  }

  #prepare(
    { round, signer }: Pick<SignedVote, 'round' | 'signer'>,
    batch: ClaimBatch,
    justification?: Justification,
  ): void {
    const next = prepare(this.#record, round, batch)
    // B11: k + 1 honest members have the data of a decided batch.
    if (next !== null && this.#host.holds(batch, signer)) this.#advance(next, justification)
  }

  #advance(record: VoterRecord | null, justification?: Justification): void {
    if (record === null) return
    this.#record = record
    this.#host.store(record, () => this.#publish(record, justification))
  }

  /** Only now do the votes count for this member too: it could pass them on in a certificate. */
  #publish(record: VoterRecord, justification?: Justification): void {
    const { change, batch } = record
    if (change !== null && change !== this.#changes.get(change.signer)) {
      this.#changes.set(change.signer, change)
      this.#frames = []
      this.#send({ change })
    }
    const sent = this.#votes
    this.#votes = votesIn(record, this.#signing, sent)
    for (const vote of this.#votes.filter(each => !sent.includes(each))) {
      const isLater = ({ round, isCommit }: SignedVote): boolean =>
        vote.round > round || (vote.round === round && vote.isCommit && !isCommit)
      invariant(sent.every(isLater), 'a member votes once for each height, round and phase')
      this.tally.add(vote, true)
      const proposal = justification && { vote, batch: batch!, ...justification }
      if (proposal && vote.round > (this.#proposal?.vote.round ?? -1)) this.#proposal = proposal
      this.#send(proposal ? { proposal } : { vote })
    }
  }

  #send(frame: ByzantineFrame): void {
    this.#frames.push(frame)
    this.#host.multicast(frame)
  }
}
