import { type DeliveredEvent, Delivery, isView, type StateEvent } from '../../base/delivery.js'
import { hasCode, messageOf, stateError, TuttiError } from '../../base/errors.js'
import type { GroupState, Member, ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { spanning } from '../../runtime/event-queue/condensed-views.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import type { Transfer, TransferListener } from '../../runtime/transfer.js'
import { chunksOf, SNAPSHOT_PARTS_PER_TURN } from '../chunks.js'
import { EarlyMessages } from '../early-messages.js'
import { Inbox } from '../inbox.js'
import { limitTooSmall, type TransferFormat, TransferSender } from '../transfer-sender.js'
import { StateProvenance } from './state-provenance.js'

/** Messages of the transfer have this channel, and begin with a byte that tells what follows. */
export const SNAPSHOT_CHANNEL = 'tutti:state'
const PART = 0
const END = 1
const FAILED = 2
/** The kind, and one byte of the state. */
const PAYLOAD_BYTES_MIN = 2

const FORMAT: TransferFormat = {
  part: part => Buffer.concat([Uint8Array.of(PART), part]),
  end: () => Uint8Array.of(END),
  failure: why => Buffer.concat([Uint8Array.of(FAILED), Buffer.from(why)]),
}

/** A state that is being sent. Another one may follow for the same receiver, after a change of the lineage. */
interface Outgoing {
  isSent: boolean
}

/** A state that is being received. It is given up once it is no longer `#incoming`. */
interface Incoming {
  readonly event: StateEvent
  readonly from: Member
  readonly inbox: Inbox<Buffer>
  /**
   * `arriving`: a part is here, so the sender has taken its snapshot.
   * `whole`: all parts are here, so the sender is no longer needed.
   */
  arrival: 'awaited' | 'arriving' | 'whole'
  /** The application has received a part, so its own state may no longer be intact. */
  hasApplicationRead: boolean
}

/**
 * Gives the application's state to joiners, and receives it as a joiner. The state is that before the first event of a
 * view, because all members that come from the view before have received the same messages then. If the sender fails,
 * there is another view, and the next sender begins with the state before that one. See
 * `GroupState` in docs/reference/api/checkpoints.md.
 */
export class SnapshotTransfer implements Transfer {
  readonly #state: GroupState | undefined
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #events: EventQueue
  readonly #listener: TransferListener
  /** The members that receive the state from this one, by incarnation. */
  readonly #receivers = new Map<string, Outgoing>()
  readonly #provenance = new StateProvenance()
  #incoming: Incoming | null = null
  /** Parts from a member that sends the state according to a view that this one has not installed yet. */
  readonly #early = new EarlyMessages<Delivery>()
  /** Events that follow the state, and the places at which this member gives its own state to others. */
  #held: (DeliveredEvent | (() => void))[] = []
  #heldBytes = 0
  /** The views that were dropped with a state that did not arrive, until the next view. */
  #skipped: ViewEvent[] = []
  /** Settles when the application's last `restore` has. */
  #restoring: Promise<unknown> = Promise.resolve()
  /** See `end`. */
  #onEnded = (): void => {}
  /** Bytes of the state that have arrived. */
  receivedBytes = 0

  constructor(channel: ServiceChannel, context: MemberContext, events: EventQueue, listener: TransferListener) {
    this.#state = context.options.state
    this.#channel = channel
    this.#context = context
    this.#events = events
    this.#listener = listener
  }

  /** The member from which this one receives the state, or undefined. */
  get provider(): Member | undefined {
    return this.#incoming?.from
  }

  get held(): readonly unknown[] {
    return this.#held
  }

  /** Whether some member has not yet received the whole state from this one. */
  get isGiving(): boolean {
    return [...this.#receivers.values()].some(({ isSent }) => !isSent)
  }

  /** A view follows, for which members exchange the state. */
  onStateEvent(event: StateEvent): void {
    const { provider, receivers, view, isFirst, isReplaced } = event
    const incoming = this.#incoming
    if (provider === null) {
      // This member may now provide the state. Unless it delivers its held messages first, its snapshots lack them.
      if (incoming?.arrival !== 'whole') this.#beginWithOwn(incoming?.event.view.lineage === view.lineage)
      // The others can agree on a view before they learn that this member has the state. If it began again for
      // such a view, it would drop a whole state that the old provider may no longer have.
    } else if (
      isFirst ||
      isReplaced ||
      (incoming !== null && incoming.arrival !== 'whole' && incoming.from.incarnation !== provider)
    ) {
      // The new state contains the messages to the group so far, which would otherwise be applied twice. It lacks
      // those to this member alone, which nobody would send again.
      const told = isFirst ? [] : this.#held.filter(isTold)
      if (!isFirst) this.#held = this.#held.filter(event => !isTold(event))
      this.#drop()
      this.#held = told
      this.#await(event, this.#context.member(provider)!)
    }
    this.#sendTo(receivers)
  }

  #sendTo(receivers: readonly string[]): void {
    for (const to of this.#receivers.keys()) if (!receivers.includes(to)) this.#receivers.delete(to)
    for (const to of receivers) {
      if (this.#receivers.has(to)) continue
      const transfer = { isSent: false }
      this.#receivers.set(to, transfer)
      const isAwaited = () => this.#receivers.get(to) === transfer
      const send = async (): Promise<void> => {
        if (isAwaited()) await this.#send(to, isAwaited)
        transfer.isSent = true
      }
      const mark = (): void => this.#events.mark(() => void send(), isAwaited)
      if (this.#incoming === null) mark()
      else this.#held.push(mark)
    }
  }

  /** Keeps events that follow a state which has not arrived. Returns false if there is none. */
  hold(batch: DeliveredEvent[]): boolean {
    if (this.#skipped.length > 0) this.#spanSkipped(batch)
    if (this.#incoming === null) {
      if (this.#state !== undefined) this.#provenance.onEvents(batch)
      return false
    }
    const { heldBytesMax } = this.#context.options
    // The snapshot waits for the provider's loop, which may await a send. So this member must not close the windows
    // before the provider's own read-ahead has ended.
    const bytesMax =
      this.#incoming.arrival !== 'awaited' ? heldBytesMax : Math.max(heldBytesMax, this.#channel.readAhead.bytesMax)
    for (const event of batch) {
      // Otherwise the application's first event would be a tell from a member of which it knows nothing.
      if (event.type === 'view' && this.#held.every(isTold)) this.#held.unshift(event)
      else this.#held.push(event)
      // Beyond the bound the messages keep the senders' windows closed, because this member could never catch up.
      if (event instanceof Delivery && this.#heldBytes < bytesMax)
        this.#heldBytes += this.#context.unread.countAsRead(event)
    }
    return true
  }

  /** Makes the next view describe the difference from the application's last view, instead of from a dropped one. */
  #spanSkipped(batch: DeliveredEvent[]): void {
    const next = batch.find(isView)
    if (next === undefined) return
    batch[batch.indexOf(next)] = spanning(this.#provenance.lastView?.view, [...this.#skipped.splice(0), next])
  }

  /** Takes a message of the transfer. Returns false for other messages. */
  onDelivery(delivery: Delivery): boolean {
    if (delivery.channel !== this.#channel.tag) return false
    const incoming = this.#incoming
    if (delivery.type !== 'told' || incoming === null || incoming.arrival === 'whole') this.#channel.consume(delivery)
    else if (delivery.from.incarnation === incoming.from.incarnation) this.#take(delivery, incoming)
    else this.#early.add(delivery.from.incarnation, delivery)
    return true
  }

  /** Gives events to the application. */
  #release(events: DeliveredEvent[]): void {
    this.#provenance.onEvents(events)
    this.#events.push(events)
    this.#events.flush()
  }

  #take(part: Delivery, incoming: Incoming): void {
    const messages = part.messages().map(({ data }) => data)
    if (messages.some(data => data[0] === END)) incoming.arrival = 'whole'
    else if (incoming.arrival === 'awaited') incoming.arrival = 'arriving'
    incoming.inbox.add(messages, () => this.#channel.consume(part))
  }

  /**
   * This member has left. Calls `ended` once no further events follow. The events after a state that has arrived are
   * still delivered.
   */
  end(ended: () => void): void {
    if (this.#incoming?.arrival !== 'whole') this.abandon()
    if (this.#incoming === null) ended()
    else this.#onEnded = ended
  }

  /** This member's part in the group has ended, or the sender's. */
  abandon(): void {
    for (const [, part] of this.#early.takeAll()) this.#channel.consume(part)
    this.#drop()
  }

  /** The sender no longer supplies the state. */
  #drop(): void {
    const incoming = this.#incoming
    if (incoming === null) return
    const held = this.#held
    incoming.inbox.abort(
      new TuttiError('ERR_TUTTI_STATE', `${incoming.from.name} has left before it had sent the state`),
    )
    for (const event of held) {
      if (event instanceof Delivery) this.#channel.consume(event)
      else if (typeof event !== 'function' && isView(event)) this.#skipped.push(event)
    }
    this.#incoming = null
    this.#held = []
    this.#heldBytes = 0
    // The end of a lineage matters to the application even without the messages before it.
    this.#release(held.filter(event => typeof event !== 'function' && event.type === 'merged') as DeliveredEvent[])
  }

  /** @param isAwaited  whether the receiver still needs this transfer */
  async #send(to: string, isAwaited: () => boolean): Promise<void> {
    // No part of a snapshot fits into a message. The receiver does not wait, because it knows the limit too.
    if (this.#channel.payloadBytesMax < PAYLOAD_BYTES_MIN) return
    const sender = new TransferSender(this.#channel, to, FORMAT, isAwaited)
    const pacing = { nextTurn: this.#context.nextTurn, partsPerTurn: SNAPSHOT_PARTS_PER_TURN }
    const report = (problem: string, cause: unknown) => this.#context.reporter.alert(stateError(problem, cause))
    try {
      await sender.sendAll(chunksOf(await this.#state!.snapshot(), pacing, sender.partBytes()))
    } catch (error) {
      // A member that is leaving may decline, and then another one sends the state.
      if (!isAwaited() || hasCode(error, 'ERR_TUTTI_LEFT')) return
      report('state.snapshot failed', error)
      await sender.fail(error).catch(cause => report('the joiner could not be told of the failure', cause))
    }
  }

  #await(event: StateEvent, from: Member): void {
    const incoming: Incoming = { event, from, inbox: new Inbox(), arrival: 'awaited', hasApplicationRead: false }
    this.#incoming = incoming
    this.receivedBytes = 0
    for (const part of this.#early.take(from.incarnation)) this.#take(part, incoming)
    this.#events.supersede(() => {
      this.#restoring = this.#restoring.then(() => this.#restore(incoming))
    })
  }

  async #restore(incoming: Incoming): Promise<void> {
    if (incoming !== this.#incoming) return
    const { event, from } = incoming
    try {
      const missingBytes = PAYLOAD_BYTES_MIN - this.#channel.payloadBytesMax
      if (missingBytes > 0) throw limitTooSmall(missingBytes)
      await this.#state!.restore(this.#partsFrom(incoming), { from, index: event.index })
      if (this.#provenance.replace(event.view)) this.#listener.onOverwritten(this.#provenance.hasMerged)
      if (incoming === this.#incoming) this.#complete()
    } catch (error) {
      if (incoming !== this.#incoming) return
      const why = messageOf(error)
      const cause = { cause: error }
      const isOurs = !(error instanceof TuttiError)
      const problem = isOurs ? `state.restore failed: ${why}` : why
      this.#listener.onError(new TuttiError('ERR_TUTTI_STATE', problem, cause))
      this.#onEnded()
    }
  }

  #partsFrom(incoming: Incoming): AsyncGenerator<Buffer> {
    return incoming.inbox.parts(data => {
      if (data[0] === END) return null
      const part = data.subarray(1)
      if (data[0] === FAILED)
        throw new TuttiError('ERR_TUTTI_STATE', `${incoming.from.name} could not give the state: ${part}`)
      this.receivedBytes += part.length
      incoming.hasApplicationRead = true
      return part
    })
  }

  /** No member has the state any more, so the others begin with this member's. */
  #beginWithOwn(isSameLineage: boolean): void {
    const incoming = this.#incoming
    if (incoming === null) return
    if (!incoming.hasApplicationRead) {
      // The messages of a lineage mean nothing to a member that has never had its state.
      if (!isSameLineage) this.abandon()
      return this.#complete()
    }
    const why = `${incoming.from.name} has left before it had sent the whole state, and no other member has it`
    this.abandon()
    this.#listener.onError(new TuttiError('ERR_TUTTI_STATE', why))
  }

  /** The application has the state. The events since then follow. */
  #complete(): void {
    const held = this.#held
    this.#held = []
    // The application may not have read everything.
    this.abandon()
    let events: DeliveredEvent[] = []
    for (const item of held) {
      if (typeof item !== 'function') {
        events.push(item)
        continue
      }
      this.#release(events)
      events = []
      item()
    }
    this.#release(events)
    this.#listener.onRestored()
    this.#onEnded()
  }
}

const isTold = (event: unknown): boolean => event instanceof Delivery && event.type === 'told'
