import type { CheckpointTask, DeliveredEvent, Delivery, StateEvent } from '../../delivery.js'
import { TuttiError } from '../../errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { Transfer, TransferListener } from '../../runtime/transfer.js'
import type { GroupState, Member } from '../../types.js'
import { readU32 } from '../../wire/header.js'
import { chunksOf, messageOf, SNAPSHOT_PARTS_PER_TURN } from '../chunks.js'
import type { ByzantineReplicas } from './replicas.js'

/** The engine keeps two checkpoints, so an older one that the application has not reached is useless. */
const DRAFTS_MAX = 2

type Save = Extract<CheckpointTask, { save: unknown }>['save']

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
  /** Checkpoints that await the application's snapshot, oldest first. */
  readonly #drafts = new Map<Save, Uint8Array[]>()
  #restoring = Promise.resolve(null)
  #hasMessages = false
  #hasWarned = false
  #hasFailed = false

  constructor(replicas: ByzantineReplicas, context: MemberContext, events: EventQueue, listener: TransferListener) {
    this.#replicas = replicas
    this.#context = context
    this.#events = events
    this.#listener = listener
  }

  exchange({ checkpoint, index }: StateEvent): void {
    if ('save' in checkpoint!) this.#save(checkpoint.save)
    else if ('after' in checkpoint!) this.#replicas.succeed(checkpoint.before, checkpoint.after)
    else this.#restore(checkpoint!.restore, checkpoint!.members, index)
  }

  hold(batch: DeliveredEvent[]): boolean {
    this.#hasMessages ||= this.#context.options.receive && batch.some(({ type }) => type === 'messages')
    return this.#hasFailed
  }

  /** The table is part of the checkpoints, so it takes its messages in sequence with them. */
  received(delivery: Delivery): boolean {
    if (delivery.channel !== this.#replicas.channel.tag) return false
    this.#replicas.receive(delivery)
    return true
  }

  abandon(): void {
    this.#drafts.clear()
  }

  end(done: () => void): void {
    this.abandon()
    done()
  }

  #save(save: Save): void {
    const { state } = this.#context.options
    const table = this.#replicas.table.encode()
    const size = Buffer.alloc(4)
    size.writeUInt32BE(table.length)
    this.#drafts.set(save, [size, table])
    if (this.#drafts.size > DRAFTS_MAX) this.#finish(this.#drafts.keys().next().value!, null)
    if (state === undefined) {
      this.#warnOfLoss()
      return this.#finish(save, [])
    }
    // The application's state is not in place while it is being restored.
    if (this.provider === undefined) this.#events.mark(() => void this.#snapshot(state, save))
    else this.#events.source(() => this.#snapshot(state, save).then(() => null))
  }

  async #snapshot(state: GroupState, save: Save): Promise<void> {
    if (!this.#drafts.has(save)) return
    const { nextTurn, reporter } = this.#context
    try {
      const chunks: Uint8Array[] = []
      for await (const chunk of chunksOf(await state.snapshot(), { nextTurn, partsPerTurn: SNAPSHOT_PARTS_PER_TURN }))
        chunks.push(Buffer.from(chunk))
      this.#finish(save, chunks)
    } catch (cause) {
      this.#finish(save, null)
      reporter.alert(new TuttiError('ERR_TUTTI_STATE', `state.snapshot failed: ${messageOf(cause)}`, { cause }))
    }
  }

  #finish(save: Save, chunks: Uint8Array[] | null): void {
    const draft = this.#drafts.get(save)
    if (draft === undefined || this.#context.lifecycle.isClosed) return
    save(chunks && [...draft, ...chunks])
    this.#drafts.delete(save)
  }

  #warnOfLoss(): void {
    const { engine, reporter } = this.#context
    if (!engine.isLogged || !this.#hasMessages || this.#hasWarned) return
    this.#hasWarned = true
    const problem = 'a checkpoint replaces messages in the log, so a restart will not replay them'
    reporter.warn('TUTTI_REPLAY_INCOMPLETE', `${problem}: pass the option \`state\` at all members`)
  }

  #restore(checkpoint: Uint8Array, members: readonly Member[], index: number): void {
    const { options, lifecycle, self } = this.#context
    const { state } = options
    const end = 4 + readU32(checkpoint, 0)
    this.#replicas.restore(checkpoint.subarray(4, end), members)
    if (state === undefined) return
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
      this.#listener.restored()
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
      this.#listener.failed(new TuttiError('ERR_TUTTI_STATE', `state.restore failed: ${messageOf(cause)}`, { cause }))
    }
    return null
  }
}
