import { type DeliveredEvent, Delivery } from '../../base/delivery.js'
import { stateError, TuttiError } from '../../base/errors.js'
import { Slab } from '../../base/slab.js'
import type { GroupState, RecoveredEvent, RemovedMessages, View } from '../../base/types.js'
import { applicationChunks, type LoadedState, lastState, type SavedStates } from '../../log/checkpoint-state.js'
import type { HistoryRecord } from '../../log/history.js'
import { history } from '../../log/history.js'
import { firstMessagesOf, MESSAGES_HEAD_BYTES, senderIn } from '../../log/messages-record.js'
import { replacedIndexIn } from '../../log/persistent-state.js'
import { publish } from '../../protocol/view/published.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { Journal } from '../../runtime/journal.js'
import type { TransferListener } from '../../runtime/transfer.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { KnownMessages } from './known-messages.js'
import { reportGap } from './replay-gap.js'

/** The application receives events as they arrive once it is at most this many records behind. */
const LAG_MAX = 1_000

const GAP_REMEDIES = {
  unrestored: 'Pass the option `state` here too, or set log.checkpointBytes to Infinity at the members that have it',
  dropped: 'Dedicated servers keep no old messages, so keep data that must last in a map',
}

type ReplayListener = Pick<TransferListener, 'onError' | 'onReset' | 'onGap'>

/** One pass of the application through the log. It begins when the application has processed all earlier events. */
interface Reading {
  /** Index of the last message that the application does not need. */
  position: number
  /** The number of the last record to read. Infinite until the application has caught up. */
  last: number
  /** Index of the last message to read. Later ones wait at the gate. Infinite until the application has caught up. */
  lastIndex: number
  isStopped: boolean
  /** Resolves when the messages that this member has fetched are on disk, or the reading is stopped. */
  readonly ready: PromiseWithResolvers<void>
}

/**
 * Reads the log for the application: the last checkpoint and the messages since then, or only those that the
 * application has missed. Nothing is read before the application listens, and nothing is kept in memory. So no sender
 * waits for an application that reads the log, however slow it is.
 */
export class Replay {
  /** What the next `recovered` event reports as removed. */
  removed: RemovedMessages | undefined
  readonly known: KnownMessages
  readonly #journal: Journal
  readonly #state: GroupState | undefined
  readonly #context: MemberContext
  readonly #events: EventQueue
  readonly #listener: ReplayListener
  /** Index of the last message that the application has received, or will receive from the queue. */
  #position = 0
  /** Index of the last message that the application reads from the log, or has read there. */
  #readTo = 0
  /** The group does not have the application's messages above this index. The next reading removes them. */
  #cutTo = Number.POSITIVE_INFINITY
  /** Number of such messages since the last `recovered`. */
  #orphans = 0
  /** The reading that has not caught up, or null. An earlier one may still give the application what is left of it. */
  #reading: Reading | null = null
  #isRewinding = false
  #hasFailed = false
  readonly #published = new WeakMap<AgreedView, View>()

  constructor(context: MemberContext, events: EventQueue, listener: ReplayListener) {
    this.#journal = context.journal!
    this.known = new KnownMessages(this.#journal.persisted)
    this.#state = context.options.state
    this.#context = context
    this.#events = events
    this.#listener = listener
  }

  /**
   * These events go to the application without the log. Removes from them the messages that the application has from
   * the checkpoint of a member that was ahead of this one.
   */
  onPassed(batch: DeliveredEvent[]): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (!(event instanceof Delivery) || event.index === undefined) continue
      const last = event.index + event.count - 1
      if (last > this.#readTo) {
        if (event.index <= this.#readTo) event.keepLast(last - this.#readTo)
        this.#position = last
      } else {
        batch.splice(i--, 1)
        this.#context.unread.consume(event)
      }
    }
  }

  /** Messages with a higher index are not those of the group. */
  cut(index: number): void {
    this.#cutTo = Math.min(this.#cutTo, index)
  }

  /** The application's state may contain messages that the group has lost, or is being replaced. */
  get isUnsettled(): boolean {
    return this.#isRewinding || this.#events.position > this.#cutTo
  }

  /**
   * @param goLive  called when the application has almost caught up. From then on events go into the queue. Returns
   *   those that come first
   */
  begin(goLive: () => DeliveredEvent[]): void {
    if (this.#reading !== null || this.#hasFailed) return
    this.#reading = {
      position: 0,
      last: Number.POSITIVE_INFINITY,
      lastIndex: Number.POSITIVE_INFINITY,
      isStopped: false,
      ready: Promise.withResolvers(),
    }
    const { persisted } = this.#journal
    this.known.onLogComplete(persisted, this.#context.self)
    // R28: a power cut could otherwise erase the fetched messages here, and this member's view at the others.
    if (persisted.index > this.known.upTo) this.#journal.sync(this.#reading.ready.resolve)
    else this.#reading.ready.resolve()
    const batches = this.#read(this.#reading, goLive)
    this.#events.source(async () => {
      try {
        return (await batches.next()).value ?? null
      } catch (error) {
        this.#hasFailed = true
        this.#listener.onError(error as TuttiError)
        return null
      }
    })
  }

  /** Ends a reading that has not caught up. The next one continues there. */
  stop(): void {
    if (this.#reading === null) return
    this.#reading.isStopped = true
    this.#reading.ready.resolve()
    this.#reading = null
  }

  async *#read(reading: Reading, goLive: () => DeliveredEvent[]): AsyncGenerator<DeliveredEvent[], undefined> {
    await reading.ready.promise
    if (reading.isStopped) return
    const release = this.#journal.retain('records')
    let last: DeliveredEvent[] | undefined
    try {
      last = yield* this.#messages(reading, goLive)
    } finally {
      release()
    }
    if (last !== undefined) yield last
  }

  /** Yields the messages of the log. Returns the events that follow them, unless the reading was stopped. */
  async *#messages(
    reading: Reading,
    goLive: () => DeliveredEvent[],
  ): AsyncGenerator<DeliveredEvent[], DeliveredEvent[] | undefined> {
    const { port, persisted } = this.#journal
    reading.position = await this.#rewind()
    let next = this.#journal.recordOf(reading.position) + 1
    let replayed = 0
    let first: DeliveredEvent[] = []
    while (next <= reading.last) {
      if (reading.isStopped) return
      const { deliveredIndex } = this.#context
      const delivered = this.#journal.recordOf(deliveredIndex)
      if (reading === this.#reading && delivered - next < LAG_MAX) {
        reading.last = this.#journal.last
        this.#readTo = reading.lastIndex = Math.max(deliveredIndex, reading.position)
        this.#reading = null
        first = goLive()
      }
      const upTo = reading === this.#reading ? delivered : reading.last
      if (upTo >= next) await this.#journal.whenWritten(upTo)
      for await (const entries of history(port, persisted, next - 1, upTo, { asOf: reading.last })) {
        if (reading.isStopped) return
        const batch = entries.flatMap(entry => this.#deliveriesOf(entry, reading))
        for (const { count } of batch) replayed += count
        if (batch.length > 0) yield batch
      }
      next = upTo + 1
    }
    const orphans = this.#orphans
    this.#orphans = 0
    const removed = this.removed && { removed: this.removed }
    this.removed = undefined
    const recovered: RecoveredEvent = { type: 'recovered', replayed, orphans, cutBytes: port.cutBytes, ...removed }
    return [recovered, ...first]
  }

  /** Brings the application to a state that the messages of the log can follow. Returns the index of that state. */
  async #rewind(): Promise<number> {
    const { port, persisted } = this.#journal
    const events = this.#events
    const orphans = Math.max(0, this.#position - this.#cutTo)
    this.#orphans += orphans
    this.#cutTo = Number.POSITIVE_INFINITY
    events.position = this.#position
    this.known.onRewind(this.#position)
    if (orphans === 0 && this.#position > 0 && this.#position >= persisted.trimmedIndex) return this.#position
    // No checkpoint may be written while the state is replaced.
    this.#isRewinding = true
    const checkpoint = await lastState(port, persisted)
    if (checkpoint?.states.stateless === false && this.#state !== undefined)
      await this.#restore(checkpoint, this.#state)
    else {
      if (orphans > 0) this.#reset(orphans)
      if (checkpoint !== undefined) await this.#skip(checkpoint.states)
    }
    this.#isRewinding = false
    events.position = Math.max(this.#position, checkpoint?.states.index ?? 0)
    return events.position
  }

  async #restore(checkpoint: LoadedState, state: GroupState): Promise<void> {
    const { index } = checkpoint.states
    try {
      await state.restore(applicationChunks(checkpoint), { from: undefined, index })
    } catch (cause) {
      if (cause instanceof TuttiError) throw cause
      throw stateError('state.restore failed', cause)
    }
    this.#position = index
  }

  /** The application continues after a checkpoint, from which it gets no state. */
  async #skip(states: SavedStates): Promise<void> {
    if (replacedIndexIn(states) <= this.#position || this.#context.options.witness) return
    const remedy = GAP_REMEDIES[states.stateless ? 'dropped' : 'unrestored']
    await reportGap(states.index, remedy, this.#context, this.#events, this.#listener)
    // The next reading does not report the same gap.
    this.#position = states.index
  }

  #reset(orphans: number): void {
    this.#position = 0
    if (this.#listener.onReset()) return
    const problem = `the application has received up to ${orphans} messages that the group has lost`
    const remedy = "Start the process again, or add a listener for 'reset' that empties the application's state"
    const error = new TuttiError('ERR_TUTTI_STATE', `${problem}. ${remedy}`)
    // Checkpoints would pass a wrong state on to other members.
    if (this.#state !== undefined) throw error
    this.#context.reporter.alert(error)
  }

  /** The messages of a record that the application needs: first those that it may have had before, then the others. */
  #deliveriesOf(entry: HistoryRecord, reading: Reading): Delivery[] {
    const known = this.#deliveryOf(entry, reading, Math.min(this.known.upTo, reading.lastIndex))
    const unknown = this.#deliveryOf(entry, reading, reading.lastIndex)
    return [known, unknown].filter(delivery => delivery !== null)
  }

  /** The messages of a record from the position of the reading up to the index `upTo`, or null. */
  #deliveryOf({ record, view, messages }: HistoryRecord, reading: Reading, upTo: number): Delivery | null {
    if (view === undefined || messages?.channel !== 0) return null
    const { rank, safe, index } = messages
    const end = Math.min(messages.last, upTo)
    const count = end - index + 1
    if (count <= 0 || end <= reading.position) return null
    const { body } = count < messages.count ? firstMessagesOf(record, count) : record
    if (!this.#published.has(view)) this.#published.set(view, publish(view))
    const from = senderIn(this.#published.get(view)!, rank)
    const packet = {
      first: 0,
      slab: new Slab(body, null),
      packetsMax: 1,
      isFromLog: true,
      replay: end <= this.known.upTo,
    }
    const delivery = new Delivery({ type: 'messages', from, view, order: 'total', safe, index, rank, ...packet })
    delivery.add(0, MESSAGES_HEAD_BYTES, body.length, count)
    if (index <= reading.position) delivery.keepLast(end - reading.position)
    reading.position = end
    this.#position = Math.max(this.#position, end)
    return delivery
  }
}
