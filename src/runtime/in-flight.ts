import type { DeliveredEvent, Delivery, StateEvent } from '../base/delivery.js'
import { TuttiError } from '../base/errors.js'
import type { Order, View } from '../base/types.js'
import type { SendProgress } from '../protocol/contract/events.js'
import { isSafeClass } from '../wire/order.js'
import { distance, later, plus } from '../wire/seqno.js'
import { Fifo } from './fifo.js'
import { orderNameOf } from './send-options.js'
import type { PendingSend, Sent } from './send-queue.js'
import { MESSAGE, REQUEST } from './traffic.js'

/**
 * When the engine accepts a message, the message has not reached anybody yet. If the sender is then excluded, or the
 * receiver leaves, the application must learn what has become of it. So each send is remembered while it is *in
 * flight*: from its acceptance until its message is known to have reached every receiver.
 *
 * A send is identified by its lineage, its view, its order, and the number of the packet in which its message ends. To
 * *settle* a send is to stop remembering it, and to resolve or reject its promise if that is still pending. There are
 * two kinds of sends:
 *
 * - A *plain* send resolves as soon as its message is accepted. It is remembered only so that a loss can be reported.
 * - A *safe* send stays pending until this member delivers its message as safe, which shows that every member has it.
 *
 * The sends of a view are also settled when this member enters the next view, because a view change delivers all
 * messages of the members that stay. If this member *loses* its view instead, or the receiver leaves, a `ViewOutcome`
 * decides about the remaining sends:
 *
 *     the message ends    the cut is known      the cut is unknown
 *     up to `upTo`        delivered (*)         plain: not reported, safe: ERR_TUTTI_FATE_UNKNOWN
 *     after `upTo`        ERR_TUTTI_EXCLUDED    ERR_TUTTI_FATE_UNKNOWN
 *
 *     (*) The fate of a causal message is unknown if it may depend on a message beyond the cut.
 *
 * A safe send rejects with that error. A plain send has already resolved, so it is returned as `Lost`.
 *
 * Two things complicate the comparison of a send with a delivery:
 * - They can be reported in either order. The engine may accept a message in a view that the application has not seen
 *   yet. And the acceptance of a message of several packets may be reported after its delivery, or after its view.
 * - Packet numbers start over in each view, and wrap around within a view (wire/seqno.ts).
 *
 * Invariants:
 * - A safe send is settled at most once, and is then no longer in `#safe`.
 * - A delivery settles a send only if both have the same lineage and the same view. If the stream `spansViews`, the
 *   same lineage is enough.
 * - To settle sends, a delivery examines only the front of one queue, however many sends are in flight.
 */

/** The plain sends are not pruned while there are fewer entries than this. */
const PRUNE_MIN = 1_024
/**
 * A packet this far behind the latest one has reached every receiver, because no window holds so many packets. Its
 * number must then be forgotten. Packet numbers wrap around, so they cannot be compared over a much greater distance.
 */
const PACKETS_MAX = 2 ** 24

interface SendEntry {
  readonly sent: Sent
  /** The number of the packet in which the message ends. */
  readonly seq: number
  readonly order: Order
  /** The sender's stream continues in later views, as in a Byzantine group. See `SendProgress`. */
  readonly spansViews?: boolean | undefined
}

interface PlainEntry extends SendEntry {
  /** Further sends in the same order whose messages end in the same packet. They share this entry's fate. */
  readonly more: Sent[]
}

interface SafeEntry extends SendEntry {
  readonly waiting: PendingSend
}

/** A send that has resolved, but whose message was not delivered, or may not have been. */
export interface Lost {
  readonly sent: Sent
  readonly error: TuttiError
}

/** What is known about this member's packets after it has lost its view, or after their receiver has left. */
export interface ViewOutcome {
  /** The lineage whose sends are affected. Null affects the sends of every lineage. */
  readonly lineage: string | null
  /** The last packet that the receivers are known to have. */
  readonly upTo: number
  /** Whether `upTo` is the decided cut. The receivers then deliver the packets up to it, and no later ones. */
  readonly isKnown: boolean
  /** Whether the causal messages up to `upTo` depend on nothing that the other members lack. */
  readonly isCausalKnown: boolean
}

/** The sends in flight to one destination: the whole group, or one member. */
export class InFlight {
  /** Oldest first. A delivery does not search this list. It is pruned when a view ends, or its length has doubled. */
  #plain: PlainEntry[] = []
  #pruneAtLength = PRUNE_MIN
  /**
   * By order, and oldest first. Messages of one order are delivered as they were sent, so the sends that a delivery
   * settles are at the front. An order without sends has no queue.
   */
  readonly #safe = new Map<Order, Fifo<SafeEntry>>()
  /** The last view that `settle` has seen. Null before the first view, and after this member has lost its view. */
  #view: View | null = null
  /**
   * The lineages of the views that have led to `#view`, since this member last lost a view. There can be several,
   * because survivors close a view and continue in a new lineage.
   */
  readonly #closedLineages = new Set<string>()
  /** By order: the packet of `#view` up to which this member has delivered its own safe messages. */
  readonly #deliveredUpTo = new Map<Order, number>()

  /** Whether a safe send is waiting for its delivery. */
  get isWaiting(): boolean {
    return this.#safe.size > 0
  }

  /** The oldest safe send of one order. That order is the one which has had waiting sends for the longest time. */
  get firstWaiting(): Sent | undefined {
    const [queue] = this.#safe.values()
    return queue?.first?.sent
  }

  // Accepted messages

  /** The engine has accepted a whole message. A plain send resolves now, and a safe send when it is delivered. */
  add(waiting: PendingSend, { lineage, view, takenUpTo: seq, stable, spansViews }: SendProgress): Sent {
    const sent = { lineage, view }
    const order = orderNameOf(waiting.class)
    this.#forgetFarBehind(seq)
    if (isSafeClass(waiting.class)) this.#addSafe({ sent, seq, order, spansViews, waiting })
    else {
      waiting.resolve(sent)
      this.#addPlain(sent, seq, order, stable)
    }
    return sent
  }

  /** @param stable  The last packet that all receivers have. No send up to it can be lost. */
  #addPlain(sent: Sent, seq: number, order: Order, stable: number): void {
    const last = this.#plain.at(-1)
    const isSamePacket = last?.seq === seq && last.sent.view === sent.view && last.sent.lineage === sent.lineage
    if (isSamePacket && last.order === order) {
      last.more.push(sent)
      return
    }
    this.#plain.push({ sent, seq, order, more: [] })
    if (this.#plain.length >= this.#pruneAtLength) this.#keepPlainAfter(stable)
  }

  #addSafe(entry: SafeEntry): void {
    // The acceptance of a message of several packets may be reported after its delivery.
    if (this.#isDelivered(entry)) return entry.waiting.resolve(entry.sent)
    const queue = this.#safe.get(entry.order)
    if (queue === undefined) this.#safe.set(entry.order, new Fifo([entry]))
    else queue.push(entry)
  }

  // Deliveries and views

  /**
   * Resolves the safe sends that the messages and views in `batch` show to be delivered.
   * @param incarnation  This member's incarnation.
   * @param held  The delivery that follows `batch`, if that delivery is held back.
   */
  settle(batch: readonly (DeliveredEvent | StateEvent)[], incarnation: string, held?: Delivery): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'view') this.#onView(event.view)
      else if (event.type === 'messages' && this.#isRelevant(event) && event.from.incarnation === incarnation)
        this.#onOwnDelivery(event, batch[i + 1], held)
    }
  }

  /** A plain delivery settles nothing. It matters only because it shows which packet numbers must be forgotten. */
  #isRelevant({ safe }: Delivery): boolean {
    return safe !== false || this.#hasPacketNumbers()
  }

  #hasPacketNumbers(): boolean {
    return this.#plain.length > 0 || this.#safe.size > 0 || this.#deliveredUpTo.size > 0
  }

  #onOwnDelivery(delivery: Delivery, next: DeliveredEvent | StateEvent | undefined, held: Delivery | undefined): void {
    const { last, index, count } = delivery
    // The packet numbers of a later view are not comparable with this one.
    if (this.#plain.length === 0 || this.#plain[0].sent.view <= delivery.view) this.#forgetFarBehind(last)
    if (delivery.safe === false) return
    // A send is known only by its packet. If some messages of the last packet are held back, all its sends must wait.
    const isPartial = held?.from === delivery.from && held.first === last
    // The later messages of that packet have higher indexes.
    const isContinued = next?.type === 'messages' && next.from === delivery.from && next.first === last
    const indexMax = index === undefined || isContinued ? undefined : index + count - 1
    this.#settleUpTo(delivery.order, isPartial ? plus(last, -1) : last, indexMax)
  }

  /** This member has delivered its own safe messages of that order, up to packet `last` of the current view. */
  #settleUpTo(order: Order, last: number, indexMax: number | undefined): void {
    // The messages of one train are grouped by channel, so a later delivery may end in an earlier packet.
    this.#deliveredUpTo.set(order, later(last, this.#deliveredUpTo.get(order) ?? last))
    const queue = this.#safe.get(order)
    if (queue === undefined) return
    while (queue.size > 0 && this.#isDelivered(queue.first!)) {
      const { waiting, sent } = queue.shift()!
      waiting.resolve(sent, indexMax)
    }
    if (queue.size === 0) this.#safe.delete(order)
  }

  #onView(view: View): void {
    // The first pass uses the deliveries of the old view before they are cleared. The second settles the sends that are
    // delivered because their view has closed.
    this.#settleDelivered()
    if (this.#view !== null) this.#closedLineages.add(this.#view.lineage)
    this.#view = view
    this.#deliveredUpTo.clear()
    this.#settleDelivered()
  }

  #settleDelivered(): void {
    this.#keepPlain(entry => !this.#isDelivered(entry))
    this.#keepSafe(entry => {
      if (!this.#isDelivered(entry)) return true
      entry.waiting.resolve(entry.sent)
      return false
    })
  }

  /**
   * Whether every member is known to have the message. That holds in two cases:
   * - This member has closed the message's view, and entered a later one.
   * - This member has delivered the message as safe, or a later one of its own messages in the same order.
   */
  #isDelivered({ sent, order, seq, spansViews }: SendEntry): boolean {
    const view = this.#view
    if (view === null) return false
    if (sent.view !== view.id && !spansViews) return this.#closedLineages.has(sent.lineage) && sent.view < view.id
    if (sent.lineage !== view.lineage) return false
    const last = this.#deliveredUpTo.get(order)
    return last !== undefined && distance(seq, last) <= 0
  }

  // Failures

  /**
   * This member has lost its view, or the receiver has left. Resolves or rejects the safe sends, and returns the plain
   * sends that are lost or may be lost. The sends of another lineage stay in flight.
   */
  onViewLost(outcome: ViewOutcome): Lost[] {
    const lost: Lost[] = []
    const isAffected = ({ sent }: SendEntry) => outcome.lineage === null || sent.lineage === outcome.lineage
    this.#settleDelivered()
    this.#keepPlain(entry => {
      if (!isAffected(entry)) return true
      const error = failureOf(entry, false, outcome)
      if (error !== null) for (const sent of [entry.sent, ...entry.more]) lost.push({ sent, error })
      return false
    })
    this.#keepSafe(entry => {
      if (!isAffected(entry)) return true
      const error = failureOf(entry, true, outcome)
      if (error === null) entry.waiting.resolve(entry.sent)
      else entry.waiting.reject(error)
      return false
    })
    this.#view = null
    this.#closedLineages.clear()
    return lost
  }

  /**
   * Rejects the waiting safe sends, because this member will not learn in time whether their messages are delivered.
   * @param cause  Given if this member stays in the group. Only the sends with `Traffic.mayFail` are rejected then.
   */
  abandon(cause?: TuttiError): void {
    this.#keepSafe(({ waiting }) => {
      if (cause !== undefined && !waiting.traffic.mayFail) return true
      waiting.reject(unknown(cause))
      return false
    })
  }

  /**
   * A minority of `servers` has closed the view, so the view change does not confirm the safe sends. Rejects the
   * messages and the requests among them. Changes of a state are not rejected, because they wait for a quorum anyway.
   */
  onUnconfirmed(): void {
    this.#keepSafe(({ waiting }) => {
      if (waiting.traffic !== MESSAGE && waiting.traffic !== REQUEST) return true
      waiting.reject(unconfirmed())
      return false
    })
  }

  // Removing entries

  /** Forgets the plain sends and the deliveries that lie PACKETS_MAX or more behind packet `seq`. */
  #forgetFarBehind(seq: number): void {
    if (this.#deliveredUpTo.size > 0) {
      for (const [order, last] of this.#deliveredUpTo)
        if (distance(seq, last) >= PACKETS_MAX) this.#deliveredUpTo.delete(order)
    }
    if (this.#plain.length > 0 && distance(seq, this.#plain[0].seq) >= PACKETS_MAX)
      this.#keepPlainAfter(plus(seq, -PACKETS_MAX))
  }

  #keepPlainAfter(last: number): void {
    this.#keepPlain(({ seq }) => distance(seq, last) > 0)
  }

  #keepPlain(isKept: (entry: PlainEntry) => boolean): void {
    this.#plain = this.#plain.filter(isKept)
    this.#pruneAtLength = Math.max(PRUNE_MIN, 2 * this.#plain.length)
  }

  /** @param isKept  It must resolve or reject each send for which it returns false. */
  #keepSafe(isKept: (entry: SafeEntry) => boolean): void {
    for (const [order, queue] of this.#safe) {
      const entries = queue.peek().filter(isKept)
      if (entries.length > 0) this.#safe.set(order, new Fifo(entries))
      else this.#safe.delete(order)
    }
  }
}

/** The error for a send that was still in flight at the outcome, or null if its message counts as delivered. */
function failureOf({ seq, order }: SendEntry, isSafe: boolean, outcome: ViewOutcome): TuttiError | null {
  const { upTo, isKnown, isCausalKnown } = outcome
  if (distance(seq, upTo) > 0) return isKnown ? notDelivered() : unknown()
  if (order === 'causal' && !isCausalKnown) return unknown()
  // Every member holds this message. But a safe send also promises its delivery, which only a decided cut can show.
  if (isSafe && !isKnown) return unknown()
  return null
}

const notDelivered = () =>
  new TuttiError('ERR_TUTTI_EXCLUDED', 'the group excluded this member, and did not deliver the message')

const unknown = (cause?: TuttiError) => {
  const why = cause === undefined ? 'this member or the receiver has left the group' : 'the send was given up'
  return new TuttiError('ERR_TUTTI_FATE_UNKNOWN', `${why}, so the message may or may not have been delivered`, {
    cause,
  })
}

export const unconfirmed = (): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'the group lost its quorum of `servers` before the safe message was committed, so it may or may not survive',
  )
