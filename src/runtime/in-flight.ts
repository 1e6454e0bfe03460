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

const PRUNE_MIN = 1_024
/**
 * No window holds this many packets, so sends that lie further behind have been delivered. Packet numbers wrap around,
 * and could not be compared over a much greater distance.
 */
const PACKETS_MAX = 2 ** 24

interface SendEntry {
  readonly sent: Sent
  /** Number of the packet in which the message ends. */
  readonly seq: number
  readonly order: Order
  readonly spansViews?: boolean | undefined
}

interface PlainEntry extends SendEntry {
  /** Further messages that end in the same packet. */
  readonly more: Sent[]
}

interface SafeEntry extends SendEntry {
  /** The send, which is settled once the message is delivered as safe. */
  readonly waiting: PendingSend
}

/** A send that has resolved, but whose message was not delivered, or may not have been. */
export interface Lost {
  readonly sent: Sent
  readonly error: TuttiError
}

/** The end of this member's part in a view. */
export interface ViewOutcome {
  /** Null if the outcome applies to every lineage. */
  readonly lineage: string | null
  /** The last packet that the receivers are known to have. */
  readonly upTo: number
  /** Later packets have certainly not been delivered. */
  readonly isKnown: boolean
  /** Causal messages up to `upTo` depend on nothing that the other members lack. */
  readonly isCausalKnown: boolean
}

/**
 * Sends to one destination (the group in its current view, or one member) that are not known to have reached every
 * receiver. If this member or the receiver is excluded, the application learns what became of each of them. A safe send
 * stays pending here until its message is safe.
 */
export class InFlight {
  /** No delivery settles a plain send, so these are examined only when a view ends or their number has doubled. */
  #plain: PlainEntry[] = []
  #pruneAtLength = PRUNE_MIN
  /** Packet numbers rise within an order, so the sends that a delivery settles stand at the front. */
  readonly #safe = new Map<Order, Fifo<SafeEntry>>()
  /** The last view that was given to the application, unless this member has lost it. */
  #view: View | null = null
  /** The lineages of the views that this member has closed on its way there. Survivors continue in a new one. */
  readonly #closedLineages = new Set<string>()
  /** By order: the packet of that view up to which this member has delivered its own safe messages. */
  readonly #deliveredUpTo = new Map<Order, number>()

  /** The engine has accepted a message. That settles a plain send; a safe one is settled by its delivery. */
  add(waiting: PendingSend, { lineage, view, takenUpTo: seq, stable, spansViews }: SendProgress): Sent {
    const sent = { lineage, view }
    const order = orderNameOf(waiting.class)
    this.#forgetFarBehind(seq)
    if (isSafeClass(waiting.class)) {
      this.#addSafe({ sent, seq, order, spansViews, waiting })
      return sent
    }
    waiting.resolve(sent)
    const last = this.#plain.at(-1)
    if (last?.seq === seq && last.order === order && last.sent.view === view && last.sent.lineage === lineage) {
      last.more.push(sent)
      return sent
    }
    this.#plain.push({ sent, seq, order, more: [] })
    if (this.#plain.length >= this.#pruneAtLength) this.#keepPlainAfter(stable)
    return sent
  }

  /**
   * Resolves the safe sends that `batch` delivers.
   * @param incarnation  this member's
   * @param held  the next delivery, if it is held back. The sends in its first packet wait for it
   */
  settle(batch: readonly (DeliveredEvent | StateEvent)[], incarnation: string, held?: Delivery): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'view') {
        this.#settleDelivered()
        if (this.#view !== null) this.#closedLineages.add(this.#view.lineage)
        this.#view = event.view
        this.#deliveredUpTo.clear()
        this.#settleDelivered()
      } else if (
        event.type === 'messages' &&
        (event.safe !== false || this.#hasPacketNumbers) &&
        event.from.incarnation === incarnation
      ) {
        this.#forgetFarBehind(event.last)
        const isPartial = held?.from === event.from && held.first === event.last
        if (event.safe !== false) this.#settleUpTo(event.order, isPartial ? plus(event.last, -1) : event.last)
      }
    }
  }

  /**
   * This member has lost its view. Settles the safe sends, and returns the plain ones that are or may be lost. Sends in
   * a later lineage are unaffected.
   */
  onViewLost({ lineage, upTo, isKnown, isCausalKnown }: ViewOutcome): Lost[] {
    const lost: Lost[] = []
    const isOver = ({ sent }: SendEntry) => lineage === null || sent.lineage === lineage
    const errorOf = ({ seq, order }: SendEntry, isSafe: boolean) => {
      const isBeyond = distance(seq, upTo) > 0
      const isDoubtful = order === 'causal' && !isCausalKnown
      // A safe message that was not delivered here must lie within the decided cut: that every member holds it is not
      // enough.
      if (!isBeyond && !isDoubtful && (!isSafe || isKnown)) return null
      return isBeyond && isKnown ? notDelivered() : unknown()
    }
    this.#settleDelivered()
    this.#keepPlain(entry => {
      if (!isOver(entry)) return true
      const error = errorOf(entry, false)
      if (error !== null) for (const sent of [entry.sent, ...entry.more]) lost.push({ sent, error })
      return false
    })
    this.#keepSafe(entry => {
      if (!isOver(entry)) return true
      const error = errorOf(entry, true)
      if (error === null) entry.waiting.resolve(entry.sent)
      else entry.waiting.reject(error)
      return false
    })
    this.#view = null
    this.#closedLineages.clear()
    return lost
  }

  /**
   * Rejects the safe sends that wait, because nobody can tell in time whether their messages are delivered.
   * @param cause  why they are given up while this member stays in the group; then only those that may fail are
   */
  abandon(cause?: TuttiError): void {
    this.#keepSafe(({ waiting }) => {
      if (cause !== undefined && !waiting.traffic.mayFail) return true
      waiting.reject(unknown(cause))
      return false
    })
  }

  /** A minority has closed the view. Changes of a state are not rejected, because they wait for a quorum themselves. */
  onUnconfirmed(): void {
    this.#keepSafe(({ waiting }) => {
      if (waiting.traffic !== MESSAGE && waiting.traffic !== REQUEST) return true
      waiting.reject(unconfirmed())
      return false
    })
  }

  /** A safe send waits for its delivery. */
  get isWaiting(): boolean {
    return this.#safe.size > 0
  }

  /** The first safe send of the order in which sends have waited for the longest time. */
  get firstWaiting(): Sent | undefined {
    const [queue] = this.#safe.values()
    return queue?.first?.sent
  }

  get #hasPacketNumbers(): boolean {
    return this.#plain.length > 0 || this.#safe.size > 0 || this.#deliveredUpTo.size > 0
  }

  /** Drops the entries so far behind packet `seq` that their numbers could soon wrap around. */
  #forgetFarBehind(seq: number): void {
    if (this.#deliveredUpTo.size > 0)
      for (const [order, last] of this.#deliveredUpTo)
        if (distance(seq, last) >= PACKETS_MAX) this.#deliveredUpTo.delete(order)
    if (this.#plain.length > 0 && distance(seq, this.#plain[0].seq) >= PACKETS_MAX)
      this.#keepPlainAfter(plus(seq, -PACKETS_MAX))
  }

  #addSafe(entry: SafeEntry): void {
    // The end of a message of several packets may be reported after its delivery.
    if (this.#isDelivered(entry)) return entry.waiting.resolve(entry.sent)
    const queue = this.#safe.get(entry.order)
    if (queue === undefined) this.#safe.set(entry.order, new Fifo([entry]))
    else queue.push(entry)
  }

  /** This member has delivered its own safe messages of that order up to packet `last` of the view. */
  #settleUpTo(order: Order, last: number): void {
    // Of the deliveries of several channels from one train, a later one may end in an earlier packet.
    this.#deliveredUpTo.set(order, later(last, this.#deliveredUpTo.get(order) ?? last))
    const queue = this.#safe.get(order)
    if (queue === undefined) return
    while (queue.size > 0 && this.#isDelivered(queue.first!)) {
      const { waiting, sent } = queue.shift()!
      waiting.resolve(sent)
    }
    if (queue.size === 0) this.#safe.delete(order)
  }

  #settleDelivered(): void {
    this.#keepPlain(entry => !this.#isDelivered(entry))
    this.#keepSafe(entry => {
      if (!this.#isDelivered(entry)) return true
      entry.waiting.resolve(entry.sent)
      return false
    })
  }

  /** Every member has a message that was delivered as safe, and all that its sender sent before it in that order. */
  #isDelivered({ sent, order, seq, spansViews }: SendEntry): boolean {
    const view = this.#view
    if (view === null) return false
    if (sent.view !== view.id && !spansViews) return this.#closedLineages.has(sent.lineage) && sent.view < view.id
    if (sent.lineage !== view.lineage) return false
    const last = this.#deliveredUpTo.get(order)
    return last !== undefined && distance(seq, last) <= 0
  }

  #keepPlainAfter(last: number): void {
    this.#keepPlain(({ seq }) => distance(seq, last) > 0)
  }

  #keepPlain(isKept: (entry: PlainEntry) => boolean): void {
    this.#plain = this.#plain.filter(isKept)
    this.#pruneAtLength = Math.max(PRUNE_MIN, 2 * this.#plain.length)
  }

  #keepSafe(isKept: (entry: SafeEntry) => boolean): void {
    for (const [order, queue] of this.#safe) {
      const entries = queue.peek().filter(isKept)
      if (entries.length > 0) this.#safe.set(order, new Fifo(entries))
      else this.#safe.delete(order)
    }
  }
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
