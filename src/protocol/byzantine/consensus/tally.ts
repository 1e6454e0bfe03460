import type { Accusation, Certificate, SignedVote } from '../messages.js'
import type { StatementSigner } from '../statements.js'

/** Both phases of eight rounds. */
const VOTES_PER_SIGNER_MAX = 16

/** Receives what a member learns about the faults of others. */
export interface FaultSink {
  /** The member has sent something that no honest member sends, but that proves nothing to others. */
  reject(rank: number): void
  accuse(accusation: Accusation): void
}

interface Entry {
  readonly vote: SignedVote
  isVerified: boolean
}

/** The votes of one height. Signatures are the main cost, so one is verified only when a certificate needs it. */
export class VoteTally {
  readonly #signing: StatementSigner
  readonly #faults: FaultSink
  /** By signer. */
  readonly #entries: Entry[][]

  constructor(signing: StatementSigner, faults: FaultSink) {
    this.#signing = signing
    this.#faults = faults
    this.#entries = signing.roster.names.map(() => [])
  }

  add(vote: SignedVote, isVerified: boolean): void {
    const entries = this.#entries[vote.signer]
    const ofRound = entries.filter(entry => entry.vote.round === vote.round)
    const rival = ofRound.find(entry => entry.vote.digest !== vote.digest)?.vote
    if (rival !== undefined) {
      const statements = [rival, vote].map(each => ({ text: this.#signing.voteText(each), signature: each.signature }))
      this.#faults.accuse({ member: vote.signer, statements })
    }
    if (ofRound.some(entry => entry.vote.isCommit === vote.isCommit)) return
    entries.push({ vote, isVerified })
    if (entries.length > VOTES_PER_SIGNER_MAX) entries.sort((a, b) => b.vote.round - a.vote.round).pop()
  }

  certificate(isCommit: boolean, round: number, digest: string): Certificate | null {
    const { quorum } = this.#signing.roster
    const matching: Entry[] = []
    for (const entries of this.#entries) {
      const entry = entries.find(({ vote }) => vote.round === round && vote.isCommit === isCommit)
      if (entry?.vote.digest === digest) matching.push(entry)
    }
    if (matching.length < quorum) return null
    const chosen = matching.sort((a, b) => Number(b.isVerified) - Number(a.isVerified)).slice(0, quorum)
    if (!chosen.every(entry => this.#verify(entry))) return this.certificate(isCommit, round, digest)
    return { round, votes: chosen.map(({ vote: { signer, signature } }) => ({ signer, signature })) }
  }

  /** Removes the entry if its signature is invalid. */
  #verify(entry: Entry): boolean {
    const { signer, signature } = entry.vote
    entry.isVerified ||= this.#signing.verify(signer, this.#signing.voteText(entry.vote), signature)
    if (entry.isVerified) return true
    this.#entries[signer] = this.#entries[signer].filter(each => each !== entry)
    this.#faults.reject(signer)
    return false
  }
}
