// Rules such as B2 are defined in docs/internals/byzantine.md.

// The rules that decide what a member may vote for, as pure functions of its record. Each returns the next record, or
// null if the step is forbidden. A vote exists only as `votesIn(record)`, which the caller sends once the record is
// on disk (B10).
import type { Certified, ClaimBatch, SignedVote, VoterRecord } from '../messages.js'
import { batchDigest, type StatementSigner } from '../statements.js'

export const blankRecord = (height: number): VoterRecord => ({
  height,
  round: 0,
  change: null,
  batch: null,
  lock: null,
})

export function prepare(record: VoterRecord, round: number, batch: ClaimBatch): VoterRecord | null {
  // B3: the round change has told the next primary all that this member did in earlier rounds.
  if (batch.height !== record.height || round !== record.round) return null
  // B2
  if (record.batch !== null) return null
  return { ...record, batch }
}

/** A member commits only the batch that it has prepared, so any two of its votes in one round agree. */
export function commit(record: VoterRecord, lock: Certified): VoterRecord | null {
  if (lock.certificate.round !== record.round || hasCommitted(record)) return null
  if (record.batch === null || batchDigest(record.batch) !== batchDigest(lock.batch)) return null
  return { ...record, lock }
}

export function changeRound(record: VoterRecord, round: number, signing: StatementSigner): VoterRecord | null {
  if (round <= record.round) return null
  // B9: the lock stays until the height is decided.
  const { height, lock } = record
  const locked = lock === null ? 0 : lock.certificate.round + 1
  const signature = signing.sign(signing.changeText({ height, round, locked }))
  return { height, round, change: { signer: signing.rank, height, round, locked, signature, lock }, batch: null, lock }
}

export const hasCommitted = ({ lock, round }: VoterRecord): boolean => lock?.certificate.round === round

/** The votes of the record's round: none, a prepare, or a prepare and a commit. @param signed  votes to reuse */
export function votesIn(record: VoterRecord, signing: StatementSigner, signed: readonly SignedVote[]): SignedVote[] {
  const { height, round, batch } = record
  if (batch === null) return []
  const digest = batchDigest(batch)
  return (hasCommitted(record) ? [false, true] : [false]).map(isCommit => {
    const vote = { signer: signing.rank, height, round, isCommit, digest }
    const known = signed.find(each => each.round === round && each.isCommit === isCommit && each.digest === digest)
    return known ?? { ...vote, signature: signing.sign(signing.voteText(vote)) }
  })
}
