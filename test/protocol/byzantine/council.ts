// One height of consensus without a network. The test holds every key, and decides who receives what.
import { Consensus } from '../../../src/protocol/byzantine/consensus/consensus.js'
import type {
  Accusation,
  ByzantineFrame,
  Certified,
  ClaimBatch,
  Proposal,
  RoundChange,
  SignedVote,
  VoterRecord,
} from '../../../src/protocol/byzantine/messages.js'
import { digestOf, Roster } from '../../../src/protocol/byzantine/roster.js'
import { batchDigest, StatementSigner } from '../../../src/protocol/byzantine/statements.js'
import { SimSignatures } from '../../../src/sim/byzantine/signatures.js'

export const HEIGHT = 5
export const SETTINGS = { group: 'g', messageBytesMax: 1_024, checkpointBytes: 65_536, hasState: false, hasLog: false }

export const batchOf = (author: number, label = ''): ClaimBatch => ({
  height: HEIGHT,
  previous: digestOf(label),
  author,
  claims: [],
})

export class Council {
  readonly signings: StatementSigner[]

  constructor(size = 4) {
    const members = Object.fromEntries([...'abcdefg'.slice(0, size)].map(name => [name, name]))
    const signatures = new SimSignatures()
    this.signings = Object.keys(members).map((name, rank) => {
      const port = signatures.open(name, { key: name, members })
      return new StatementSigner(new Roster(port, SETTINGS), rank, port, '0123456789abcdef')
    })
  }

  vote(signer: number, round: number, batch: ClaimBatch, isCommit = false): SignedVote {
    const signing = this.signings[signer]
    const vote = { signer, height: batch.height, round, isCommit, digest: batchDigest(batch) }
    return { ...vote, signature: signing.sign(signing.voteText(vote)) }
  }

  certified(signers: number[], round: number, batch: ClaimBatch, isCommit = false): Certified {
    return { batch, certificate: { round, votes: signers.map(signer => this.vote(signer, round, batch, isCommit)) } }
  }

  change(signer: number, round: number, lock: Certified | null = null, height = HEIGHT): RoundChange {
    const signing = this.signings[signer]
    const change = { signer, height, round, locked: lock === null ? 0 : lock.certificate.round + 1, lock }
    return { ...change, signature: signing.sign(signing.changeText(change)) }
  }

  proposal(round: number, batch: ClaimBatch, changes: RoundChange[] = [], lock?: Certified | null): Proposal {
    const vote = this.vote(round % this.signings.length, round, batch)
    return { vote, batch, changes, certificate: lock?.certificate ?? null }
  }
}

/** A member that follows the protocol. */
export class Seat {
  readonly sent: ByzantineFrame[] = []
  readonly rejected: number[] = []
  readonly accusations: Accusation[] = []
  readonly signing: StatementSigner
  consensus!: Consensus
  hasData = true
  isDiskSlow = false
  readonly #label: string
  #disk: VoterRecord | null = null
  #writes: (() => void)[] = []
  #lives = 0

  constructor(council: Council, rank: number, label = '') {
    this.signing = council.signings[rank]
    this.#label = label
    this.restart()
  }

  /** What it has sent, such as 'prepare 0'. */
  get steps(): string[] {
    return this.sent.map(({ proposal, vote, change }) => {
      if (vote) return `${vote.isCommit ? 'commit' : 'prepare'} ${vote.round}`
      return change ? `change ${change.round}` : `propose ${proposal!.vote.round}`
    })
  }

  /** A power cut: only synced records survive. */
  restart(): void {
    const label = `${this.#label} ${this.#lives++}`
    this.#writes = []
    const host = {
      multicast: (frame: ByzantineFrame) => void this.sent.push(frame),
      store: (record: VoterRecord, stored: () => void) => {
        this.#writes.push(() => {
          this.#disk = record
          stored()
        })
        if (!this.isDiskSlow) this.sync()
      },
      compose: () => batchOf(this.signing.rank, label),
      validate: () => true,
      holds: () => this.hasData,
      reject: (rank: number) => void this.rejected.push(rank),
      accuse: (accusation: Accusation) => void this.accusations.push(accusation),
    }
    this.consensus = new Consensus(HEIGHT, 0, this.signing, host, this.#disk)
  }

  sync(): void {
    for (const write of this.#writes.splice(0)) write()
  }

  take(...frames: ByzantineFrame[]): this {
    for (const frame of frames) this.consensus.receive(frame)
    this.consensus.vote()
    return this
  }
}
