// Rules such as B13 are defined in docs/internals/byzantine.md.

import {
  type ByzantineStatus,
  type CheckpointId,
  type CheckpointProof,
  type SignedStatus,
  STATUS,
} from '../messages.js'
import { statusText } from '../peers.js'
import { epochOf, type Roster } from '../roster.js'
// No certificate covers the state in a checkpoint, but the signed statuses of k + 1 members do (B13). A member keeps
// them in its log, so that a backup can be checked when the other members are gone.
import type { LedgerCheckpoint } from './ledger.js'

/** A faulty member could pad its status to fill the logs of the others. */
const STATUS_BYTES_MAX = 4_096

const lists = (status: ByzantineStatus, roster: Roster, { height, digest, length }: CheckpointId): boolean =>
  status.roster === roster.digest &&
  status.checkpoints.some(each => each.height === height && each.digest === digest && each.length === length)

/**
 * Whether the statuses prove the checkpoint (B43).
 * @param roster  the members after the checkpoint
 */
export function proves({ statuses }: CheckpointProof, checkpoint: CheckpointId, roster: Roster): boolean {
  const isValid = ({ name, status: bytes, signature }: SignedStatus): boolean => {
    const status = STATUS.decode(bytes)
    if (status === null || !lists(status, roster, checkpoint) || !roster.names.includes(name)) return false
    return roster.signatures.verify(name, statusText(bytes), signature)
  }
  return new Set(statuses.filter(isValid).map(({ name }) => name)).size > roster.faultsMax
}

/** Collects the proofs of a member's checkpoints. */
export class ProofCollector {
  /** By the name of the signer. */
  readonly #statuses = new WeakMap<LedgerCheckpoint, Map<string, SignedStatus>>()

  /** Takes a status with a valid signature, and returns the proofs that it completes. */
  hear(
    signed: SignedStatus,
    status: ByzantineStatus,
    roster: Roster,
    checkpoints: readonly LedgerCheckpoint[],
  ): CheckpointProof[] {
    return checkpoints.flatMap(checkpoint => {
      const statuses = this.#statuses.get(checkpoint) ?? new Map<string, SignedStatus>()
      const isOpen = statuses.size <= roster.faultsMax && epochOf(checkpoint.position).number === roster.epoch.number
      if (!isOpen || !lists(status, roster, checkpoint) || signed.status.length > STATUS_BYTES_MAX) return []
      this.#statuses.set(checkpoint, statuses.set(signed.name, signed))
      return statuses.size > roster.faultsMax ? { height: checkpoint.height, statuses: [...statuses.values()] } : []
    })
  }
}
