// Rules such as B35 are defined in docs/internals/byzantine.md.

import type { Outbox } from '../contract/outbox.js'
import type { ByzantineEpoch } from './epochs/epoch.js'
import type { CheckpointPosition } from './messages.js'
import type { ByzantinePeer } from './peers.js'
import type { BatchPublisher } from './publisher.js'
import type { Ledger } from './storage/ledger.js'

/** A joiner makes no checkpoints. With this much more history than the others keep, it takes one of theirs. */
const BACKLOG_BYTES_MAX = 67_108_864

/**
 * Starts the application. Until a member has *joined*, it only extends its ledger, and delivers nothing. Once it has
 * caught up, the application gets the last checkpoint and the *backlog*: all batches since that checkpoint.
 */
export class ByzantineJoiner {
  readonly #ledger: Ledger
  readonly #publisher: BatchPublisher
  readonly #outbox: Outbox
  /** The position that this member has read from its log. */
  readonly #recovered: CheckpointPosition
  /** The height of its last logged vote. The log has a vote before the delivery, and the decision only later. */
  readonly #votedHeight: number

  constructor(ledger: Ledger, publisher: BatchPublisher, outbox: Outbox, votedHeight: number) {
    this.#ledger = ledger
    this.#publisher = publisher
    this.#outbox = outbox
    this.#recovered = ledger.position
    this.#votedHeight = votedHeight
  }

  get hasJoined(): boolean {
    return this.#publisher.view !== null
  }

  get isBacklogFull(): boolean {
    const { roster, weight } = this.#ledger
    return !this.hasJoined && weight > 2 * roster.settings.checkpointBytes + BACKLOG_BYTES_MAX
  }

  /**
   * Joins if that is due. A member may vote without the state, but must not join without it (B35).
   * @param decided  the number of this session's blocks that are decided
   */
  tick(epoch: ByzantineEpoch, decided: number, reachable: readonly ByzantinePeer[]): void {
    if (this.hasJoined || !epoch.agreement.isOpen || this.#ledger.lacksState) return
    if (decided > 0 && 1 + reachable.length >= epoch.expect) this.#join(epoch, decided)
  }

  #join({ setup, rank }: ByzantineEpoch, decided: number): void {
    const { journal, roster, listed, isFirstStart } = setup
    const { events } = this.#outbox
    const ledger = this.#ledger
    const checkpoint = ledger.checkpoints.at(-1)
    const hasRunBefore = ledger.position.numbers[rank] > decided
    if (isFirstStart && hasRunBefore) events.push({ type: 'started-before' })
    if (roster.digest !== listed.digest) events.push({ type: 'relisted', names: roster.names })
    // A restored log begins in the old group's lineage.
    const { lineage } = (checkpoint ?? ledger.at(1)!).position
    this.#publisher.begin(lineage, checkpoint?.position ?? ledger.origin, checkpoint?.state)
    const isLogReplaced = journal !== undefined && hasRunBefore && this.#recovered.height === 0
    const knownHeight = isLogReplaced ? ledger.height : Math.max(this.#recovered.height, this.#votedHeight)
    for (let height = (checkpoint?.height ?? 0) + 1; height < ledger.height; height++) {
      const entry = ledger.at(height)!
      const source = height > knownHeight ? 'backlog' : 'replay'
      this.#publisher.publish({ ...entry, runs: ledger.runsOf(entry.blocks) }, decided | 0, source)
    }
    if (journal === undefined) return
    const replayed = Math.max(0, this.#recovered.index - (checkpoint?.position.index ?? 0))
    this.#outbox.deliveries.push({ type: 'recovered', replayed, orphans: 0, cutBytes: journal.cutBytes })
  }
}
