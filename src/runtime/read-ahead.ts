import { type DeliveredEvent, Delivery } from '../delivery.js'
import { TuttiError } from '../errors.js'
import { windowOf } from '../multicast/flow-control.js'
import { DIRECT_WINDOW_BYTES } from '../view/direct-stream.js'
import type { MemberContext } from './context.js'
import type { EventQueue } from './event-queue.js'
import { type AwaitedCall, LoopCalls } from './loop-calls.js'
import { DELIVERY_BYTES, type Parking } from './parking.js'
import type { SendManager } from './send-manager.js'

/**
 * The most unread bytes that may count as consumed, in multiples of this member's largest window. Its own messages, and
 * those that a call waits for, each have a separate allowance of that size.
 */
const WINDOWS_MAX = 4
const ALLOWANCES = 3
/**
 * After how long without progress more bytes may count. Progress is an event that was read, or a message that was
 * accepted.
 */
const STALL_MS = 100
/** After how long without progress, with no more bytes allowed, the sends that wait are rejected. */
const READER_STUCK_MS = 5_000

/**
 * Small messages on alternating channels can be one delivery each. With `DELIVERY_BYTES` counted, the bound would end
 * before one window of them does, and the window would never open. So that overhead counts for them only once this many
 * times the size of all windows has been set aside.
 */
const SHARED_PACKETS_WINDOWS = 2

/**
 * Lets a loop that reads the group wait for its own `send`. The window opens when every member has consumed what this
 * one sent, and this one consumes nothing while its loop waits. So its unread messages count as consumed, up to a
 * bound, which also frees other members whose loops wait for this one. They are copied, because the engine uses their
 * memory again. The same lets a loop wait for a reply or a lock that another member has queued behind its messages to
 * this one.
 *
 * The bound begins with the size of all senders' windows and doubles while nothing makes progress, so that a reader
 * that is merely slow still holds the senders back.
 */
export class ReadAhead {
  readonly #context: MemberContext
  readonly #sends: SendManager
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #parking: Parking
  readonly #hasDrainListener: () => boolean
  readonly #calls: LoopCalls
  /** By stalled call: for how long the bound has kept it waiting. */
  #fullMs = new Map<AwaitedCall, number>()
  #isWatchingCalls = false
  /** Unread deliveries that count as consumed, with their bytes. */
  readonly #ahead = new Map<Delivery, number>()
  #bytes = 0
  /**
   * Deliveries that count as consumed only because they were in the way. They have an allowance of their own, which no
   * large message of another sender uses up.
   */
  readonly #extra = new Set<Delivery>()
  #extraBytes = 0
  /**
   * This member's own messages have an allowance of their own too. They hold up its sends, whatever an earlier call has
   * needed.
   */
  readonly #own = new Set<Delivery>()
  #ownBytes = 0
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
    parking: Parking,
    hasDrainListener: () => boolean,
  ) {
    this.#context = context
    this.#sends = sends
    this.#queues = queues
    this.#parking = parking
    this.#hasDrainListener = hasDrainListener
    this.#calls = new LoopCalls(queues)
  }

  /** A send or a call has to wait, perhaps for this member's reader. */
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

  /** Reads ahead if a loop waits for that call. Returns a function for its end. */
  during(call: AwaitedCall): () => void {
    if (!this.#calls.add(call)) return NOTHING
    if (!this.#isWatchingCalls) this.#watchCalls()
    return () => this.#calls.delete(call)
  }

  /** Whether these unread messages count as read. */
  has(delivery: Delivery): boolean {
    return this.#ahead.has(delivery)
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
    if (bytes === undefined) {
      if (this.#parking.remove(delivery) === undefined) this.#context.driver.consume(delivery)
      return
    }
    this.#ahead.delete(delivery)
    this.#bytes -= bytes
    if (this.#extra.delete(delivery)) this.#extraBytes -= bytes
    else if (this.#own.delete(delivery)) this.#ownBytes -= bytes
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
    const doSendsWait = sends.isWaiting || isDrainAwaited
    if (this.#context.engine.isStranded || !(doSendsWait || this.#calls.stalled.length > 0)) return
    const progress = this.#progressNow
    if (progress !== this.#progress || !this.#isFull || !doSendsWait) this.#stalledMs = 0
    else {
      this.#stalledMs += STALL_MS
      if (this.#stalledMs >= READER_STUCK_MS) return sends.reject(stuck(this.#bytes))
      this.#allowMore()
    }
    this.#progress = progress
    this.#watch()
  }

  #allowMore(): void {
    this.#allowedBytes = Math.min(2 * this.#allowedBytes, this.#allowedBytesMax)
  }

  get #allowedBytesMax(): number {
    return Math.max(WINDOWS_MAX * this.#context.options.windowBytesMax, 2 * this.#windowsBytes)
  }

  /** The most that this member reads ahead, in all allowances together. */
  get bytesMax(): number {
    return ALLOWANCES * this.#allowedBytesMax
  }

  #watchCalls(): void {
    this.#isWatchingCalls = true
    this.#context.driver.after(STALL_MS, () => this.#pollCalls())
  }

  #pollCalls(): void {
    this.#calls.look()
    const blocked = this.#context.engine.isStranded ? [] : this.#blockedCalls()
    this.#fullMs = new Map(blocked.map(call => [call, (this.#fullMs.get(call) ?? 0) + STALL_MS]))
    for (const [call, fullMs] of this.#fullMs)
      if (fullMs >= READER_STUCK_MS && this.#calls.isAwaited(call)) call.reject?.(stuckCall(this.#bytes))
    this.#isWatchingCalls = false
    if (!this.#calls.isEmpty) this.#watchCalls()
  }

  /**
   * Reads further ahead for the stalled calls. Returns those that still wait for a member whose window this one keeps
   * closed.
   */
  #blockedCalls(): AwaitedCall[] {
    const { stalled } = this.#calls
    if (stalled.length === 0) return []
    if (this.#isFull && this.#isWatching) this.#allowMore()
    this.begin()
    if (!this.#isFull) return []
    const { view } = this.#context.engine
    const { windowBytes } = windowOf(view, this.#context.options.windowBytesMax)
    const isHeld = (type: Delivery['type'], sender: string): boolean =>
      this.#heldBytes(type, sender) >= (type === 'told' ? DIRECT_WINDOW_BYTES : windowBytes) / 2
    return stalled.filter(call =>
      view.members.some(
        ({ incarnation }) => isHeld(call.behind, incarnation) && call.awaits(incarnation, this.#context.hasParking),
      ),
    )
  }

  /** How much of a sender's window this member's unread messages take. Beside a release before 0.3, none is parked. */
  #heldBytes(type: Delivery['type'], sender: string): number {
    const { engine, hasParking } = this.#context
    if (engine.parked === undefined) return 0
    if (hasParking) return engine.parked.of(type, sender)
    return [...this.#queues.values()]
      .flatMap(queue => queue.unread(each => this.has(each)))
      .filter(delivery => delivery.type === type && delivery.from.incarnation === sender)
      .reduce((sum, { bytes }) => sum + bytes + DELIVERY_BYTES, 0)
  }

  /** Changes whenever the application reads an event, or a waiting message makes progress. */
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
      if (sequence.isHolding) for (const delivery of sequence.unread(each => this.has(each))) this.#count(delivery)
    }
  }

  /** Counts an unread delivery as consumed, if that is allowed. */
  #count(delivery: Delivery): void {
    const engine = this.#context.engine
    // No window waits for messages of a view that has ended, unless they are parked.
    const isOver = delivery.type === 'messages' && delivery.view !== engine.progress(null)?.view
    if (isOver && !this.#parking.has(delivery)) return
    const allowed = this.#allowedBytes
    const hasExtraRoom = this.#extraBytes < allowed || this.#bytes < 2 * allowed
    const isOwn = delivery.from.incarnation === engine.self.incarnation
    if (this.#bytes < allowed) this.setAside(delivery)
    else if (isOwn && (this.#ownBytes < allowed || this.#bytes < 2 * allowed)) {
      this.#own.add(delivery)
      this.#ownBytes += this.setAside(delivery)
    } else if (!isOwn && hasExtraRoom && this.#isInTheWay(delivery)) {
      this.#extra.add(delivery)
      this.#extraBytes += this.setAside(delivery)
    } else this.#isFull = true
  }

  /**
   * Whether these messages of another member hold up what this member waits for, so that others must not take their
   * place.
   */
  #isInTheWay(delivery: Delivery): boolean {
    const { incarnation } = delivery.from
    if (this.#parking.holdsAllWindows(delivery)) return true
    return this.#calls.stalled.some(
      call => call.behind === delivery.type && call.awaits(incarnation, this.#context.hasParking),
    )
  }

  /** Sets aside the messages that have come for `sequence` since the last call, whatever their size. */
  setAsideAll(sequence: EventQueue): void {
    const isAhead = (delivery: Delivery): boolean => this.has(delivery)
    for (const delivery of sequence.unread(isAhead, isAhead)) this.setAside(delivery)
  }

  /** Copies unread messages, and counts them as consumed. Returns their bytes. */
  setAside(delivery: Delivery): number {
    const isShared = delivery.sharesPacket && this.#bytes < this.#sharedBytesMax
    const isParked = this.#parking.remove(delivery) !== undefined
    const bytes = (isParked ? delivery.bytes : delivery.moveOut()) + (isShared ? 0 : DELIVERY_BYTES)
    this.#ahead.set(delivery, bytes)
    this.#bytes += bytes
    if (!isParked) this.#context.driver.consume(delivery)
    return bytes
  }
}

const stuck = (bytes: number) =>
  new TuttiError(
    'ERR_TUTTI_UNREAD',
    `this send waits for the window while ${bytes} bytes that came for this member are not read: read in one loop and ` +
      'send in another, or do not await `send` in the loop that reads',
  )

const stuckCall = (bytes: number) =>
  new TuttiError(
    'ERR_TUTTI_UNREAD',
    `the result of this call waits behind more than the ${bytes} bytes that came for this member and are not read: do not ` +
      'await it in the loop that reads, or raise limits.windowBytesMax',
  )

const NOTHING = (): void => {}
