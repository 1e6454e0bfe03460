// Rules such as B7 are defined in docs/internals/byzantine.md.

// Everything that a member signs is one line of text, so a proof can be read, and checked with any ECDSA tool.
import type { SignaturePort } from '../../base/ports.js'
import type { FaultProof } from '../../base/types.js'
import { contradict, PURPOSE } from './equivocation.js'
import {
  type Accusation,
  type Certified,
  type Claim,
  type ClaimBatch,
  type RoundChange,
  type SignedVote,
  SUCCESSION,
} from './messages.js'
import { digestOf, type Roster } from './roster.js'

type Unsigned<T> = Omit<T, 'signature' | 'signer' | 'lock'>

export function batchDigest({ height, previous, author, claims, succession }: ClaimBatch): string {
  const lines = claims.map(
    claim => `${claim.sender} ${claimFields(claim)} ${Buffer.from(claim.signature).toString('hex')}`,
  )
  if (succession !== undefined) lines.push(`succession ${digestOf(SUCCESSION.encode(succession))}`)
  return digestOf([`${height} ${previous} ${author}`, ...lines].join('\n'))
}

const claimFields = ({ session, number, digest, length }: Unsigned<Claim>): string =>
  `${session} ${number} ${digest}:${length}`

/** Writes, signs and verifies the statements of one lineage and epoch. They count heights from its beginning. */
export class StatementSigner {
  readonly roster: Roster
  readonly rank: number
  readonly #signatures: SignaturePort
  readonly #prefix: string

  /** @param lineage  empty at height 1, which decides it */
  constructor(roster: Roster, rank: number, signatures: SignaturePort, lineage: string) {
    this.roster = roster
    this.rank = rank
    this.#signatures = signatures
    this.#prefix = `${PURPOSE} ${roster.scope} ${lineage || '-'}`
  }

  /** B8: a vote names its height and round, so it counts in no other. */
  voteText({ isCommit, height, round, digest }: Unsigned<SignedVote>): string {
    return `${this.#prefix} ${isCommit ? 'commit' : 'prepare'} ${height - this.roster.epoch.base} ${round} ${digest}`
  }

  changeText({ height, round, locked }: Unsigned<RoundChange>): string {
    return `${this.#prefix} change ${height - this.roster.epoch.base} ${round} ${locked}`
  }

  claimText(claim: Unsigned<Claim>): string {
    return `${this.#prefix} claim ${claimFields(claim)}`
  }

  sign(text: string): Uint8Array {
    return this.#signatures.sign(text)
  }

  verify(signer: number, text: string, signature: Uint8Array): boolean {
    return signer < this.roster.size && this.#signatures.verify(this.roster.names[signer], text, signature)
  }

  /** B7: each signer counts once. */
  isQuorum(signed: readonly { readonly signer: number }[]): boolean {
    const signers = new Set(signed.map(({ signer }) => signer))
    return signed.length === this.roster.quorum && signers.size === signed.length
  }

  certifies(certified: Certified, isCommit: boolean): boolean {
    const votes = votesOf(certified, isCommit)
    return this.isQuorum(votes) && votes.every(vote => this.verify(vote.signer, this.voteText(vote), vote.signature))
  }

  proves({ member, statements }: Accusation): boolean {
    return (
      statements.length === 2 &&
      contradict(statements[0].text, statements[1].text) &&
      statements.every(({ text, signature }) => text.startsWith(this.#prefix) && this.verify(member, text, signature))
    )
  }
}

export function votesOf({ batch, certificate: { round, votes } }: Certified, isCommit: boolean): SignedVote[] {
  const digest = batchDigest(batch)
  return votes.map(({ signer, signature }) => ({ signer, height: batch.height, round, isCommit, digest, signature }))
}

export const proofOf = (member: string, { statements }: Accusation): FaultProof => ({
  member,
  statements: statements.map(({ text, signature }) => ({ text, signature: Buffer.from(signature).toString('base64') })),
})
