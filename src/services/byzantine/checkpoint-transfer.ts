import type { CheckpointTask, DeliveredEvent, Delivery, EpochMembers, StateEvent } from '../../base/delivery.js'
import { stateError } from '../../base/errors.js'
import type { GroupState, Member } from '../../base/types.js'
import type { StoredSnapshot } from '../../protocol/byzantine/storage/snapshot-store.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { Transfer, TransferListener } from '../../runtime/transfer.js'
import { readU32 } from '../../wire/header.js'
import { chunksOf, SNAPSHOT_PARTS_PER_TURN } from '../chunks.js'
import { reportGap } from '../transfer/replay-gap.js'
import type { ByzantineReplicas } from './replicas.js'
import type { Steps } from './scheduler.js'
import { digestInSteps } from './snapshot-codec.js'
import { imageOf, type TableImage } from './table-codec.js'

/** The engine keeps two checkpoints, so an older one that the application has not reached is useless. */
const DRAFTS_MAX = 2
const LOST_DRAFTS_MAX = 8
/** What the table's work on a message costs the scheduler. */
const MESSAGE_COST = 256
/** The pause after a failed `state.snapshot`, which doubles with each further failure. */
const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 2_000
/** How long later messages wait while the snapshot for the first checkpoint of an epoch keeps failing. */
const HOLD_MS_MAX = 30_000

type Task = Extract<CheckpointTask, { save: unknown }>

/** A checkpoint that is being made. It is encoded once it has the large snapshots and the application's state. */
interface Draft {
  readonly task: Task
  table?: TableImage
  snapshots?: readonly StoredSnapshot[]
  state?: readonly Uint8Array[]
  encoding?: Steps
  stopCollecting?: () => void
  /** Ends the pause before the next attempt at a snapshot. */
  wake?: () => void
}

/**
 * Fills and restores the checkpoints of a Byzantine group: the size of the table of replicated states, the table, and
 * the application's `state`. The engine certifies and transfers them.
 */
export class CheckpointTransfer implements Transfer {
  /** Set while `join` waits for `state.restore`. No single member is the source, so this one stands for them. */
  provider: Member | undefined
  receivedBytes = 0
  readonly isGiving = false
  readonly held = []
  readonly #replicas: ByzantineReplicas
  readonly #context: MemberContext
  readonly #events: EventQueue
  readonly #listener: TransferListener
  /** Oldest first. */
  readonly #drafts = new Set<Draft>()
  #restoring = Promise.resolve(null)
  /**
   * The index of a checkpoint that this member has restored without `state`, or 0. A checkpoint does not say whether it
   * replaces messages or only changes of states. So the gap is reported before the next message.
   */
  #gapIndex = 0
  /** The number of drafts that were given up since the last checkpoint. */
  #lostDrafts = 0
  #hasFailed = false

  constructor(replicas: ByzantineReplicas, context: MemberContext, events: EventQueue, listener: TransferListener) {
    this.#replicas = replicas
    this.#context = context
    this.#events = events
    this.#listener = listener
  }

  onStateEvent({ checkpoint, index }: StateEvent): void {
    const task = checkpoint!
    const replicas = this.#replicas
    if ('save' in task) this.#save(task)
    else if ('after' in task) replicas.inputs.add(() => replicas.succeed(task.before, task.after))
    else if (task.restore === undefined) replicas.inputs.add(() => replicas.enter(task.epoch))
    else this.#restore(task.restore, task.epoch, index)
  }

  hold(batch: DeliveredEvent[]): boolean {
    const index = this.#gapIndex
    if (index > 0 && batch.some(({ type }) => type === 'messages')) {
      this.#gapIndex = 0
      this.#events.source(() => this.#reportGap(index))
    }
    return this.#hasFailed
  }

  /** The table is part of the checkpoints, so it takes its messages in sequence with them. */
  onDelivery(delivery: Delivery): boolean {
    if (delivery.channel !== this.#replicas.channel.tag) return false
    this.#replicas.inputs.add(() => this.#replicas.receive(delivery), delivery.count * MESSAGE_COST)
    return true
  }

  abandon(): void {
    for (const draft of this.#drafts) this.#forget(draft)
  }

  end(done: () => void): void {
    this.abandon()
    done()
  }

  #save(task: Task): void {
    const { state } = this.#context.options
    const draft: Draft = { task }
    if (this.#drafts.size === DRAFTS_MAX) this.#conclude(this.#drafts.values().next().value!)
    this.#drafts.add(draft)
    this.#replicas.inputs.add(() => this.#capture(draft))
    if (state === undefined) return this.#fill(draft, { state: [] })
    const released = Promise.withResolvers<null>()
    let hasBegun = false
    const begin = (): Promise<null> => {
      hasBegun = true
      this.#snapshotUntilDone(state, draft, () => released.resolve(null))
      return released.promise
    }
    // The application's state is not in place while it is being restored.
    if (this.provider !== undefined) return this.#events.source(begin)
    this.#events.mark(begin)
    // Nobody would take the source out of a queue without a reader, and it would hold up later checkpoints.
    if (task.opensEpoch && (!hasBegun || this.#events.hasReader)) this.#events.source(() => released.promise)
  }

  #capture(draft: Draft): void {
    if (!this.#drafts.has(draft)) return
    const { table, keeper } = this.#replicas
    draft.table = imageOf(table.content)
    draft.stopCollecting = keeper.collect(draft.table.needs, snapshots => this.#fill(draft, { snapshots }))
  }

  /**
   * Repeats a failed snapshot for as long as the application is still at the checkpoint's place.
   * @param release  lets the application have later messages, if they are held back
   */
  async #snapshotUntilDone(state: GroupState, draft: Draft, release: () => void): Promise<void> {
    const { clock, driver, reporter } = this.#context
    const { position } = this.#events
    const holdEndMs = clock.now() + (draft.task.opensEpoch ? HOLD_MS_MAX : 0)
    for (let failures = 0; this.#drafts.has(draft) && this.#events.position === position; failures++) {
      const chunks = await this.#snapshot(state).catch(cause => {
        if (failures === 0) reporter.alert(stateError('state.snapshot failed', cause))
        return null
      })
      if (chunks !== null || clock.now() >= holdEndMs) release()
      if (chunks !== null) return this.#fill(draft, { state: chunks })
      if (!this.#drafts.has(draft)) break
      await new Promise<void>(wake => {
        draft.wake = wake
        driver.after(Math.min(RETRY_MS_MIN * 2 ** failures, RETRY_MS_MAX), wake)
      })
    }
    this.#finish(draft, null)
    release()
  }

  async #snapshot(state: GroupState): Promise<Uint8Array[]> {
    const { nextTurn } = this.#context
    const chunks: Uint8Array[] = []
    for await (const chunk of chunksOf(await state.snapshot(), { nextTurn, partsPerTurn: SNAPSHOT_PARTS_PER_TURN }))
      chunks.push(Buffer.from(chunk))
    return chunks
  }

  #fill(draft: Draft, part: Pick<Draft, 'snapshots' | 'state'>): void {
    const { snapshots, state } = Object.assign(draft, part)
    if (snapshots === undefined || state === undefined || !this.#drafts.has(draft)) return
    // The engine takes checkpoints only in their order.
    for (const older of this.#drafts) {
      if (older === draft) break
      this.#conclude(older)
    }
    draft.encoding = this.#encode(draft, snapshots, state)
    this.#replicas.scheduler.start(draft.encoding)
  }

  *#encode(draft: Draft, snapshots: readonly StoredSnapshot[], state: readonly Uint8Array[]): Steps {
    const table = yield* draft.table!.encode(snapshots)
    const size = Buffer.alloc(4)
    size.writeUInt32BE(table.reduce((sum, { length }) => sum + length, 0))
    const chunks = [draft.task.head, size, ...table, ...state]
    this.#finish(draft, { chunks, digest: yield* digestInSteps(chunks) })
  }

  /** Completes a draft now, or gives it up if it still waits. */
  #conclude(draft: Draft): void {
    if (draft.encoding !== undefined) return this.#replicas.scheduler.finish(draft.encoding)
    if (draft.table !== undefined && draft.snapshots === undefined) this.#warnOfSnapshots()
    this.#finish(draft, null)
  }

  #finish(draft: Draft, content: Parameters<Task['save']>[0]): void {
    if (!this.#drafts.has(draft) || this.#context.lifecycle.isClosed) return
    if (content !== null) this.#lostDrafts = 0
    this.#forget(draft)
    draft.task.save(content)
  }

  #forget(draft: Draft): void {
    draft.stopCollecting?.()
    draft.wake?.()
    this.#drafts.delete(draft)
  }

  /** One lost checkpoint is harmless: the next one follows. */
  #warnOfSnapshots(): void {
    const { lifecycle, reporter } = this.#context
    if (!lifecycle.hasJoined || ++this.#lostDrafts !== LOST_DRAFTS_MAX) return
    const problem = `${LOST_DRAFTS_MAX} checkpoints in a row were skipped, because the snapshot of a replicated state had not arrived`
    const remedy = 'Open the state at this member too, or give this member a faster link'
    reporter.warn('TUTTI_CHECKPOINT_SKIPPED', `${problem}. The log and the memory usage grow meanwhile. ${remedy}`)
  }

  async #reportGap(index: number): Promise<null> {
    await reportGap(index, 'Pass the option `state` at all members', this.#context, this.#events, this.#listener)
    return null
  }

  #restore(checkpoint: Uint8Array, epoch: EpochMembers, index: number): void {
    const { options, lifecycle, self, engine } = this.#context
    const { state } = options
    const end = 4 + readU32(checkpoint, 0)
    for (const draft of this.#drafts) this.#forget(draft)
    this.#replicas.inputs.add(() => this.#replicas.restore(checkpoint.subarray(4, end), epoch), end)
    if (state === undefined) {
      if (engine.isLogged && options.receive) this.#gapIndex = index
      return
    }
    const restore = (): Promise<null> => this.#restoreState(state, checkpoint.subarray(end), index)
    if (lifecycle.hasJoined) return this.#events.source(restore)
    // The member may skip to a later checkpoint before the application has restored the first.
    const restoring = this.#restoring.then(restore)
    this.#restoring = restoring
    this.provider = self
    this.receivedBytes = checkpoint.length
    restoring.then(() => {
      if (this.#hasFailed || this.#restoring !== restoring) return
      this.provider = undefined
      this.#listener.onRestored()
    })
  }

  async #restoreState(state: GroupState, snapshot: Uint8Array, index: number): Promise<null> {
    const { nextTurn } = this.#context
    async function* copies(): AsyncGenerator<Buffer> {
      for await (const chunk of chunksOf(snapshot, { nextTurn })) yield Buffer.from(chunk)
    }
    try {
      await state.restore(copies(), { from: undefined, index })
    } catch (cause) {
      // Later messages would be applied to the wrong state.
      this.#hasFailed = true
      this.#events.close()
      this.#listener.onError(stateError('state.restore failed', cause))
    }
    return null
  }
}
