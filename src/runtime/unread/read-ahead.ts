import { NOTHING } from '../../base/async.js'
import { type DeliveredEvent, Delivery } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import { windowOf } from '../../protocol/multicast/flow-control.js'
import { DIRECT_WINDOW_BYTES } from '../../protocol/view/direct-stream.js'
import { hasFeature, MACHINES } from '../../wire/features.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { MemberContext } from '../context.js'
import type { EventQueue } from '../event-queue.js'
import type { SendManager } from '../send-manager.js'
import { DELIVERY_BYTES, type ReadAllowance, type UnreadLedger } from './ledger.js'
import { type AwaitedCall, LoopCalls } from './loop-calls.js'

/** The size of an allowance at most, in multiples of this member's largest window. */
const WINDOWS_MAX = 4
const ALLOWANCES = 3
/** The allowances double after this time in which no event was read and no message was accepted. */
const STALL_MS = 100
/** Waiting calls are rejected after this time without progress, if the allowances are used up. */
const READER_STUCK_MS = 5_000

/**
 * Small messages on alternating channels can be one delivery each. With `DELIVERY_BYTES` counted, the bound would end
 * before one window of them does, and the window would never open. So that overhead counts for them only once this many
 * times the size of all windows counts as read.
 */
const SHARED_PACKETS_WINDOWS = 2

/**
 * Lets a loop that reads the group await its own `send`. The window opens when every member has read what this one
 * sent, and this one reads nothing while its loop waits. So its unread messages count as read, up to an allowance,
 * which also frees other members whose loops wait for this one. The same lets a loop await a reply or a lock that
 * another member has queued behind its messages to this one.
 *
 * The allowance begins with the size of all senders' windows and doubles while nothing makes progress, so that a reader
 * that is merely slow still holds the senders back. This member's own messages, and those that hold up a call, each
 * have a further allowance of that size, which other senders cannot use up.
 */
export class ReadAhead {
  readonly #context: MemberContext
  readonly #sends: SendManager
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #ledger: UnreadLedger
  readonly #hasDrainListener: () => boolean
  readonly #calls: LoopCalls
  /** By stalled call: for how long the bound has kept it waiting. */
  #callsStuckMs = new Map<AwaitedCall, number>()
  /** The windows of the last view, and the least that a joiner keeps there. */
  #windows = { windowBytes: 0, totalBytes: 0, keptBytesMin: 0 }
  /** The current size of each allowance. */
  #allowanceBytes = 0
  /** Something is unread that would count if more bytes were allowed. */
  #lacksAllowance = false
  #isReadingAhead = false
  #lastProgress = 0
  #sendsStuckMs = 0
  /** The bytes that counted as read at the last poll of the calls. */
  #lastCountedBytes = 0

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
    this.#ledger = context.unread
    this.#ledger.onRefund = () => {
      if (this.#lacksAllowance && this.#ledger.countedBytes < this.#allowanceBytes / 2) this.#countAll()
    }
    this.#hasDrainListener = hasDrainListener
    this.#calls = new LoopCalls(queues)
  }

  onView(view: AgreedView): void {
    const keptBytesMin = hasFeature(view, MACHINES) ? ALLOWANCES * 2 * windowOf(view, 0).totalBytes : 0
    this.#windows = { keptBytesMin, ...windowOf(view, this.#context.options.windowBytesMax) }
    this.#allowanceBytes ||= this.#windows.totalBytes
  }

  /** A send or a call has to wait, perhaps for this member's reader. */
  begin(): void {
    // Without a quorum nothing is sent, however much counts as read.
    if (this.#isReadingAhead || this.#context.engine.isStranded) return
    this.#sendsStuckMs = 0
    this.#lastProgress = this.#progress
    if (this.#ledger.countedBytes === 0) this.#allowanceBytes = this.#windows.totalBytes
    this.#ledger.sharedBytesMax = SHARED_PACKETS_WINDOWS * this.#windows.totalBytes
    this.#readAheadUntilTick()
  }

  /** Reads ahead if a loop waits for that call. Returns a function for its end. */
  during(call: AwaitedCall): () => void {
    if (!this.#calls.add(call)) return NOTHING
    this.#context.driver.schedule(STALL_MS, this.#tickCalls)
    return () => this.#calls.delete(call)
  }

  /** These events are about to enter `queue`. */
  onQueued(batch: readonly DeliveredEvent[], queue: EventQueue): void {
    if (!this.#isReadingAhead || !queue.isHolding) return
    for (const event of batch) if (event instanceof Delivery) this.#count(event)
  }

  #readAheadUntilTick(): void {
    this.#isReadingAhead = true
    this.#countAll()
    this.#context.driver.after(STALL_MS, () => this.#tick())
  }

  #tick(): void {
    this.#isReadingAhead = false
    const sends = this.#sends
    const isDrainAwaited = sends.isOfferRefused && this.#hasDrainListener()
    const doSendsWait = sends.isWaiting || isDrainAwaited
    if (this.#context.engine.isStranded || !(doSendsWait || this.#calls.stalled.length > 0)) return
    const progress = this.#progress
    const isStuck = this.#lacksAllowance || this.#sendersHeldByJoiner.includes(this.#context.engine.self.incarnation)
    if (progress !== this.#lastProgress || !isStuck || !doSendsWait) this.#sendsStuckMs = 0
    else {
      this.#sendsStuckMs += STALL_MS
      if (this.#sendsStuckMs >= READER_STUCK_MS) return sends.reject(stuckSend(this.#ledger.countedBytes))
      this.#doubleAllowances()
    }
    this.#lastProgress = progress
    this.#readAheadUntilTick()
  }

  #doubleAllowances(): void {
    this.#allowanceBytes = Math.min(2 * this.#allowanceBytes, this.#allowanceBytesMax)
  }

  get #allowanceBytesMax(): number {
    return Math.max(WINDOWS_MAX * this.#context.options.windowBytesMax, 2 * this.#windows.totalBytes)
  }

  /** The most that this member reads ahead, in all allowances together. */
  get bytesMax(): number {
    return ALLOWANCES * this.#allowanceBytesMax
  }

  readonly #tickCalls = (): void => {
    this.#calls.poll()
    const blocked = this.#context.engine.isStranded ? [] : this.#blockedCalls()
    this.#callsStuckMs = new Map(blocked.map(call => [call, (this.#callsStuckMs.get(call) ?? 0) + STALL_MS]))
    for (const [call, stuckMs] of this.#callsStuckMs)
      if (stuckMs >= READER_STUCK_MS && this.#calls.isAwaited(call)) call.reject(stuckCall(this.#ledger.countedBytes))
    if (!this.#calls.isEmpty) this.#context.driver.schedule(STALL_MS, this.#tickCalls)
  }

  /**
   * Reads further ahead for the stalled calls. Returns those that still wait for a member whose window this one keeps
   * closed, itself or through a joiner.
   */
  #blockedCalls(): AwaitedCall[] {
    const { stalled } = this.#calls
    if (stalled.length === 0) return []
    if (this.#lacksAllowance && this.#isReadingAhead) this.#doubleAllowances()
    this.begin()
    const hasNews = this.#lastCountedBytes !== this.#ledger.countedBytes
    this.#lastCountedBytes = this.#ledger.countedBytes
    const stopped = hasNews ? [] : this.#sendersHeldByJoiner
    const { windowBytes } = this.#windows
    const isHeld = (type: Delivery['type'], sender: string): boolean =>
      (type === 'messages' && stopped.includes(sender)) ||
      (this.#lacksAllowance &&
        this.#heldBytes(type, sender) >= (type === 'told' ? DIRECT_WINDOW_BYTES : windowBytes) / 2)
    return stalled.filter(call =>
      this.#senders.some(sender => isHeld(call.behind, sender) && this.#awaits(call, sender)),
    )
  }

  /**
   * The senders whose windows a joiner may keep closed while its snapshot waits for a loop of this member. Reading
   * ahead here opens none of them. Its limits are unknown, but since 0.4 it keeps the `bytesMax` of some window.
   */
  get #sendersHeldByJoiner(): string[] {
    const kept = [...this.#queues.values()].flatMap(queue => queue.keptByJoiner)
    const { windowBytes, keptBytesMin } = this.#windows
    if (kept.length === 0 || bytesOf(kept) < keptBytesMin) return []
    return this.#senders.filter(
      sender => bytesOf(kept.filter(({ from }) => from.incarnation === sender)) >= windowBytes / 2,
    )
  }

  get #senders(): string[] {
    return this.#context.engine.view?.members.map(({ incarnation }) => incarnation) ?? []
  }

  #awaits(call: AwaitedCall, sender: string): boolean {
    return call.awaits?.(sender) === true || (!this.#context.hasParking && call.awaitsProtocol?.() === true)
  }

  /** How much of a sender's window this member's unread messages take. */
  #heldBytes(type: Delivery['type'], sender: string): number {
    const { engine, hasParking } = this.#context
    if (engine.crashTolerant === undefined) return 0
    if (hasParking) return engine.crashTolerant.parked.of(type, sender)
    const unread = [...this.#queues.values()].flatMap(queue => queue.unread(this.#ledger.countsAsRead))
    return bytesOf(unread.filter(delivery => delivery.type === type && delivery.from.incarnation === sender))
  }

  /** Changes whenever the application reads an event, or a waiting message makes progress. */
  get #progress(): number {
    let taken = 0
    for (const queue of this.#queues.values()) taken += queue.taken
    return taken + this.#sends.progress
  }

  #countAll(): void {
    this.#lacksAllowance = false
    for (const queue of this.#queues.values()) {
      if (queue.isHolding) for (const delivery of queue.unread(this.#ledger.countsAsRead)) this.#count(delivery)
    }
  }

  /** Counts an unread delivery as read, if that is allowed. */
  #count(delivery: Delivery): void {
    const engine = this.#context.engine
    if (engine.view === null) return
    // No window waits for messages of a view that has ended, unless they are parked.
    const isOver = delivery.type === 'messages' && delivery.view !== engine.progress(null)?.view
    if (isOver && !this.#ledger.isParked(delivery)) return
    const allowance = this.#allowanceFor(delivery)
    if (allowance === undefined) this.#lacksAllowance = true
    else this.#ledger.countAsRead(delivery, allowance)
  }

  #allowanceFor(delivery: Delivery): ReadAllowance | undefined {
    const allowed = this.#allowanceBytes
    if (this.#ledger.countedBytes < allowed) return 'general'
    const isOwn = delivery.from.incarnation === this.#context.engine.self.incarnation
    const allowance = isOwn ? 'own' : 'awaited'
    const hasRoom = this.#ledger.chargedTo(allowance) < allowed || this.#ledger.countedBytes < 2 * allowed
    return hasRoom && (isOwn || this.#isInTheWay(delivery)) ? allowance : undefined
  }

  /** Whether these messages of another member hold up a send or a call of this one. */
  #isInTheWay(delivery: Delivery): boolean {
    if (this.#holdsAllWindows(delivery)) return true
    return this.#calls.stalled.some(
      call => call.behind === delivery.type && this.#awaits(call, delivery.from.incarnation),
    )
  }

  /** Whether these messages count against the windows of all members, because their sender has gone. */
  #holdsAllWindows(delivery: Delivery): boolean {
    if (!this.#ledger.isParked(delivery) || this.#context.engine.crashTolerant!.parked.excess === 0) return false
    return !this.#senders.includes(delivery.from.incarnation)
  }

  /** Counts the messages that have entered `queue` since the last call as read, whatever their size. */
  countUnbounded(queue: EventQueue): void {
    const { countsAsRead } = this.#ledger
    for (const delivery of queue.unread(countsAsRead, countsAsRead)) this.#ledger.countAsRead(delivery)
  }
}

const bytesOf = (deliveries: readonly Delivery[]): number =>
  deliveries.reduce((sum, { bytes }) => sum + bytes + DELIVERY_BYTES, 0)

const stuckSend = (bytes: number) =>
  new TuttiError(
    'ERR_TUTTI_UNREAD',
    `this send cannot continue until this member reads its own incoming messages (${bytes} bytes are unread). ` +
      'Read in one loop and send in another, or do not await `send` in the loop that reads',
  )

const stuckCall = (bytes: number) =>
  new TuttiError(
    'ERR_TUTTI_UNREAD',
    `the result of this call is queued behind more than ${bytes} bytes of messages that this member has not read. ` +
      'Do not await the call in the loop that reads, or raise limits.windowBytesMax',
  )
