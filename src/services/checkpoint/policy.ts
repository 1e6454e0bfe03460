import type { MemberContext } from '../../runtime/context.js'
import type { Journal } from '../../runtime/journal.js'
import type { Checkpointer, SnapshotSource } from './checkpointer.js'
import type { CheckpointFetcher } from './fetcher.js'
import { CheckpointRetry } from './retry.js'
import type { GrowthReason, LogWarnings } from './warnings.js'

const CHECKPOINT_BYTES = 16 << 20
/** A log is reported as large after this many intervals without a checkpoint. */
const LARGE_INTERVALS = 8
/**
 * After an attempt without a result, the log grows by this much before the next one; then by four times as much, and so
 * on.
 */
const RETRY_BYTES = 64
/** A state that is not open is carried or reported only after this many attempts. */
const QUIET_ATTEMPTS = 4
/** All logs grow alike, so a process delays its first checkpoint by a share of the interval for its rank. */
const STAGGER = [0, 0.2, 0.4, 0.1, 0.3]
/** A checkpoint trims the log only up to the one before it. So it takes two to free the backlog of a failure. */
const CHECKPOINTS_AFTER_FAILURE = 2

/**
 * Decides when to write an automatic checkpoint: when the log has grown by `checkpointBytes` since the last one, or by
 * the size of that checkpoint if it is larger. So a large state is not rewritten for a few changes. Both sizes come
 * from the disk, so a restart does not reset them. One is also due after `SnapshotSource.requests` rises, and soon
 * after a failure.
 */
export class CheckpointPolicy {
  readonly #context: MemberContext
  readonly #states: SnapshotSource
  readonly #journal: Journal
  readonly #checkpoints: Checkpointer
  readonly #fetcher: CheckpointFetcher | undefined
  readonly #warnings: LogWarnings
  readonly #retry: CheckpointRetry
  readonly #checkpointBytes: number
  #intervalBytes: number
  /** The value of `RecordIndex.bytes` at which the next attempt is due. */
  #dueBytes: number
  /** Attempts since the last checkpoint. */
  #attempts = 0
  /** Checkpoints that do not wait for an interval, because one has failed. */
  #owed = 0
  #isBusy = false
  #isStaggered = false
  /** `SnapshotSource.requests` at the last attempt, and at the last one that need not be repeated. */
  readonly #requests = { tried: 0, settled: 0 }

  /** @param fetcher  only a witness has one */
  constructor(
    context: MemberContext,
    states: SnapshotSource,
    checkpoints: Checkpointer,
    fetcher: CheckpointFetcher | undefined,
    warnings: LogWarnings,
  ) {
    const checkpointBytes = context.options.log?.checkpointBytes ?? CHECKPOINT_BYTES
    this.#context = context
    this.#states = states
    this.#journal = context.journal!
    this.#checkpoints = checkpoints
    this.#fetcher = fetcher
    this.#warnings = warnings
    this.#retry = new CheckpointRetry(context.driver, () => this.#attemptAgain())
    this.#checkpointBytes = this.#intervalBytes = checkpointBytes
    this.#dueBytes = this.#coveredBytes + checkpointBytes
  }

  /** The log has grown. */
  poll(): void {
    const { persisted, isIncomplete, isLost } = this.#journal
    const { bytes } = persisted.records
    // An empty log has replaced a damaged one.
    if (this.#journal.former !== undefined) this.#schedule()
    const isRequested = this.#states.requests > this.#requests.tried && this.#checkpointBytes < Infinity
    if ((bytes < this.#dueBytes && !isRequested) || isIncomplete || isLost) return
    if (this.#isBusy) {
      if (this.#checkpoints.awaitsApplication) this.#reportIfLarge('unread', bytes - this.#dueBytes)
      return
    }
    this.#isBusy = true
    this.#dueBytes = bytes
    this.#requests.tried = this.#states.requests
    this.#attempt()
      .catch(error => {
        this.#dueBytes += this.#intervalBytes
        if (this.#checkpoints.isClosed) return
        this.#warnings.onCheckpointFailed(error)
        this.#owed = CHECKPOINTS_AFTER_FAILURE
        this.#retry.onFailure(this.#intervalBytes)
      })
      .finally(() => {
        this.#isBusy = false
      })
  }

  #attemptAgain(): void {
    if (this.#isBusy) return
    this.#dueBytes = 0
    this.poll()
  }

  get #coveredBytes(): number {
    const { persisted, port } = this.#journal
    return persisted.records.bytesAt(port.checkpoints.at(-1) ?? 0)
  }

  async #attempt(): Promise<void> {
    this.#intervalBytes = Math.max(this.#checkpointBytes, await this.#checkpoints.lastBytes())
    const grownBytes = this.#dueBytes - this.#coveredBytes
    const requests = this.#requests
    const isUrgent = requests.settled !== requests.tried || this.#owed > 0
    if (grownBytes < this.#staggeredBytes && !isUrgent) return this.#schedule()
    this.#reportIfLarge('retained', this.#journal.overdueBytes)
    const own = await this.#checkpoints.saveAutomatically(this.#attempts < QUIET_ATTEMPTS)
    const lacksState = own === 'stateless' || typeof own === 'object'
    const outcome = lacksState && this.#fetcher !== undefined ? await this.#fetcher.fetch() : own
    if (typeof outcome === 'string' && outcome !== 'later') requests.settled = requests.tried
    if (outcome === 'saved') {
      this.#isStaggered ||= grownBytes >= this.#intervalBytes
      this.#warnings.onCheckpointSucceeded()
      this.#retry.onSuccess()
      this.#owed = Math.max(0, this.#owed - 1)
      return this.#schedule()
    }
    // Soon at first: a process that has just started may be about to open its states, and may not run for long.
    this.#dueBytes += Math.min(this.#intervalBytes, RETRY_BYTES * 4 ** this.#attempts++)
    if (outcome === 'later') return
    this.#states.release()
    if (typeof outcome === 'string') this.#reportIfLarge(outcome, grownBytes)
    else if (this.#attempts > QUIET_ATTEMPTS && grownBytes >= 2 * this.#intervalBytes)
      for (const name of outcome.pinning) this.#warnings.onPinned(name)
  }

  #schedule(): void {
    this.#attempts = 0
    this.#dueBytes = this.#coveredBytes + (this.#owed > 0 ? 0 : this.#staggeredBytes)
  }

  get #staggeredBytes(): number {
    if (this.#isStaggered || !this.#states.closesGate) return this.#intervalBytes
    return Math.round(this.#intervalBytes * (1 + STAGGER.at(this.#context.rank % STAGGER.length)!))
  }

  #reportIfLarge(reason: GrowthReason, bytes: number): void {
    if (bytes >= LARGE_INTERVALS * this.#intervalBytes) this.#warnings.onLargeLog(bytes, reason)
  }
}
