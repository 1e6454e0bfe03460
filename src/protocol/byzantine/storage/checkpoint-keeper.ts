// Rules such as B37 are defined in docs/internals/byzantine.md.

import type { CheckpointTask } from '../../../base/delivery.js'
import type { Outbox } from '../../contract/outbox.js'
import type { ByzantineSetup } from '../consensus/agreement.js'
import type { ByzantineStatus, CheckpointPosition, SignedStatus } from '../messages.js'
import type { ByzantinePeer } from '../peers.js'
import type { Roster } from '../roster.js'
import { ProofCollector } from './checkpoint-proof.js'
import type { ByzantineJournal } from './journal.js'
import { checkpointHead, checkpointOf, isJustRestored, type Ledger, type LedgerCheckpoint } from './ledger.js'

/**
 * Looks after this member's checkpoints. The application fills each one, and the keeper adds it to the ledger and the
 * log. The statuses of the others then either prove it, or show that this member's state has diverged.
 */
export class CheckpointKeeper {
  readonly #journal: ByzantineJournal | undefined
  readonly #hasState: boolean
  readonly #ledger: Ledger
  readonly #outbox: Outbox
  readonly #onAdded: () => void
  readonly #proofs = new ProofCollector()
  #hasDiverged = false

  /** @param onAdded  the ledger's list of checkpoints has changed */
  constructor({ journal, roster }: ByzantineSetup, ledger: Ledger, outbox: Outbox, onAdded: () => void) {
    this.#journal = journal
    this.#hasState = roster.settings.hasState
    this.#ledger = ledger
    this.#outbox = outbox
    this.#onAdded = onAdded
  }

  /** The task that makes the application fill the checkpoint at that position. */
  taskAt(position: CheckpointPosition, opensEpoch: boolean): CheckpointTask {
    // B37: without `state`, only the messages can rebuild the application, and a change of members must keep them.
    const trimsLog = !opensEpoch || this.#hasState || isJustRestored(position)
    return {
      head: checkpointHead(position),
      opensEpoch,
      save: made => this.#save(position, made && checkpointOf(made.chunks, made.digest), trimsLog),
    }
  }

  /** Logs the proofs that a status completes. @param signed  a status with a valid signature */
  collectProofs(signed: SignedStatus, status: ByzantineStatus, roster: Roster): void {
    const journal = this.#journal
    if (journal === undefined) return
    for (const proof of this.#proofs.hear(signed, status, roster, this.#ledger.checkpoints)) journal.prove(proof)
  }

  /** Reports the first checkpoint for which k + 1 others list another digest. */
  compare(reachable: readonly ByzantinePeer[], { faultsMax }: Roster): void {
    for (const { height, digest, position } of this.#ledger.checkpoints) {
      const others = reachable.filter(({ status }) =>
        status!.checkpoints.some(each => each.height === height && each.digest !== digest),
      )
      if (this.#hasDiverged || others.length <= faultsMax) continue
      this.#hasDiverged = true
      this.#outbox.events.push({ type: 'diverged', index: position.index, members: others.map(({ name }) => name) })
    }
  }

  #save(position: CheckpointPosition, checkpoint: LedgerCheckpoint | null, trimsLog: boolean): void {
    if (!this.#ledger.addCheckpoint(position.height, checkpoint)) return
    if (checkpoint !== null && trimsLog) this.#journal?.save(checkpoint)
    this.#onAdded()
  }
}
