import { type DeliveredEvent, Delivery } from '../delivery.js'
import { TuttiError } from '../errors.js'
import { windowOf } from '../multicast/flow-control.js'
import type { MemberContext } from './context.js'
import type { EventQueue } from './event-queue.js'
import type { SendManager } from './send-manager.js'

/** Number of this member's largest windows that may count as consumed in the end; own messages may fill as many again. */
const WINDOWS_MAX = 4
/** After how long without progress more bytes may count. Progress is an event that was read, or a message that was accepted. */
const STALL_MS = 100
/** After how long without progress, with no more bytes allowed, the sends that wait are rejected. */
const READER_STUCK_MS = 5_000

/** Memory that a delivery needs besides its messages, which may be empty. */
const DELIVERY_BYTES = 512
/**
 * Small messages on alternating channels can be one delivery each. With that memory counted, the bound would end before one window of
 * them does, and the window would never open. So it does not count for them until the size of all windows is set aside so many times.
 */
const SHARED_PACKETS_WINDOWS = 2

/**
 * Lets a loop that reads the group wait for its own `send`. The window opens when every member has consumed what this
 * one sent, and this one consumes nothing while its loop waits. So its unread messages count as consumed, up to a bound,
 * which also frees other members whose loops wait for this one. They are copied, because the engine uses their memory
 * again.
 *
 * The bound begins with the size of all senders' windows and doubles while nothing gets on, so that a reader that is
 * merely slow still holds the senders back.
 */
export class ReadAhead {
  readonly #context: MemberContext
  readonly #sends: SendManager
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #hasDrainListener: () => boolean
  /** Unread deliveries that count as consumed, with their bytes. */
  readonly #ahead = new Map<Delivery, number>()
  #bytes = 0
  #allowedBytes = 0
  /** Up to here, a delivery that shares its packet counts with its messages alone. */
  #sharedBytesMax = 0
  /** Something is unread that would count if more bytes were allowed. */
  #isFull = false
  #isWatching = false
  #progress = 0
  #stalledMs = 0

  /** @param queues  of the group and its open channels */
  constructor(
    context: MemberContext,
    sends: SendManager,
    queues: ReadonlyMap<number, EventQueue>,
    hasDrainListener: () => boolean,
  ) {
    this.#context = context
    this.#sends = sends
    this.#queues = queues
    this.#hasDrainListener = hasDrainListener
  }

  /** A send has to wait: for its window, or until its message is safe. */
  begin(): void {
    // Without a quorum nothing is sent, however much counts as consumed.
    if (this.#isWatching || this.#context.engine.isStranded) return
    this.#stalledMs = 0
    this.#progress = this.#progressNow
    const windowsBytes = this.#windowsBytes
    if (this.#bytes === 0) this.#allowedBytes = windowsBytes
    this.#sharedBytesMax = SHARED_PACKETS_WINDOWS * windowsBytes
    this.#watch()
  }

  /** These events have come for a sequence, and the application has not read them. */
  add(batch: readonly DeliveredEvent[], sequence: EventQueue): void {
    if (!this.#isWatching || !sequence.isHolding) return
    for (const event of batch) if (event instanceof Delivery) this.#count(event)
  }

  /** Counts the messages to the group as read, and returns the other events. */
  discard(batch: readonly DeliveredEvent[]): DeliveredEvent[] {
    return batch.filter(event => {
      if (event.type === 'messages') this.consume(event)
      return event.type !== 'messages'
    })
  }

  /** The application has read these messages. */
  consume(delivery: Delivery): void {
    const bytes = this.#ahead.get(delivery)
    if (bytes === undefined) return this.#context.driver.consume(delivery)
    this.#ahead.delete(delivery)
    this.#bytes -= bytes
    if (this.#isFull && this.#bytes < this.#allowedBytes / 2) this.#countAll()
  }

  #watch(): void {
    this.#isWatching = true
    this.#countAll()
    this.#context.driver.after(STALL_MS, () => this.#poll())
  }

  #poll(): void {
    this.#isWatching = false
    const sends = this.#sends
    const isDrainAwaited = sends.isOfferRefused && this.#hasDrainListener()
    if (this.#context.engine.isStranded || !(sends.isWaiting || isDrainAwaited)) return
    const progress = this.#progressNow
    if (progress !== this.#progress || !this.#isFull) this.#stalledMs = 0
    else {
      this.#stalledMs += STALL_MS
      if (this.#stalledMs >= READER_STUCK_MS) return sends.reject(stuck(this.#bytes))
      const bytesMax = Math.max(WINDOWS_MAX * this.#context.options.windowBytesMax, 2 * this.#windowsBytes)
      this.#allowedBytes = Math.min(2 * this.#allowedBytes, bytesMax)
    }
    this.#progress = progress
    this.#watch()
  }

  /** Changes whenever the application reads an event, or a message that waits gets on. */
  get #progressNow(): number {
    let taken = 0
    for (const sequence of this.#queues.values()) taken += sequence.taken
    return taken + this.#sends.progress
  }

  /** Size of the windows of all senders together. */
  get #windowsBytes(): number {
    const { view } = this.#context.engine
    return windowOf(view, this.#context.options.windowBytesMax).totalBytes
  }

  #countAll(): void {
    this.#isFull = false
    for (const sequence of this.#queues.values()) {
      for (const delivery of sequence.unread(delivery => this.#ahead.has(delivery))) this.#count(delivery)
    }
  }

  /** Counts an unread delivery as consumed, if that is allowed. */
  #count(delivery: Delivery): void {
    const engine = this.#context.engine
    // No window waits for messages of a view that has ended.
    if (delivery.type === 'messages' && delivery.view !== engine.progress(null)?.view) return
    // This member's own messages keep its window closed for certain: those of others must not take their place.
    const isOwn = delivery.from.incarnation === engine.self.incarnation
    if (this.#bytes >= (isOwn ? 2 : 1) * this.#allowedBytes) {
      this.#isFull = true
      return
    }
    this.setAside(delivery)
  }

  /** Sets aside the messages that have come for `sequence` since the last call, whatever their size. */
  setAsideAll(sequence: EventQueue): void {
    for (const delivery of sequence.after(delivery => this.#ahead.has(delivery))) this.setAside(delivery)
  }

  /** Copies unread messages, and counts them as consumed. Returns their bytes. */
  setAside(delivery: Delivery): number {
    const isShared = delivery.sharesPacket && this.#bytes < this.#sharedBytesMax
    const bytes = delivery.moveOut() + (isShared ? 0 : DELIVERY_BYTES)
    this.#ahead.set(delivery, bytes)
    this.#bytes += bytes
    this.#context.driver.consume(delivery)
    return bytes
  }
}

const stuck = (bytes: number) =>
  new TuttiError(
    'ERR_TUTTI_UNREAD',
    `this send waits for the window while ${bytes} bytes that came for this member are not read: read in one loop and ` +
      'send in another, or do not await `send` in the loop that reads',
  )
