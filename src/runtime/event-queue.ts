import { NOTHING } from '../base/async.js'
import { Batch, type DeliveredEvent, Delivery, type GroupEvent, isView, type Message } from '../base/delivery.js'
import { optionError } from '../base/errors.js'
import type { Reader } from '../base/reader.js'
import { EventBuffer, isDelivery, type QueuedEvent, type QueueSource } from './event-queue/buffer.js'
import { condense } from './event-queue/condensed-views.js'
import { FirstView } from './event-queue/first-view.js'
import { type ListenerOutlet, ListenerWait, type UnheardPolicy } from './event-queue/listener-wait.js'
import { type LoopedQueue, QueueLoop } from './event-queue/loop.js'
import { nextPhase, nextReader, type QueuePhase, type QueueReader } from './event-queue/states.js'
import type { Discarder } from './unread/discarder.js'

/** Gets the messages to the group or the channel in their order, whoever reads them and however far behind that is. */
export type Tap = (delivery: Delivery) => void

/** The application, as the event queue sees it. */
export interface EventQueueOutlet extends ListenerOutlet {
  /** Names the group or the channel in warnings. */
  readonly subject: string
  /** The application has read these messages. */
  readonly consume: (delivery: Delivery) => void
  /** Calls the listeners for an event that is not a message. */
  emit(event: Exclude<DeliveredEvent, Delivery>): void
  /** Calls the 'batch' listeners. */
  emitBatch(batch: Batch): void
  emitMessage(message: Message<'message'> | Message<'told'>): void
  /** See `UnreadMonitor.onBehind`. */
  onBehind(loop: Reader): void
  /** `isRead` may be about to become true. */
  onReader(): void
  now(): number
}

/**
 * Passes the views and messages of the group or a channel to the application, in sequence:
 *
 *     push ──► EventBuffer ──► flush ──► listeners
 *       │           └────────► take ───► QueueLoop
 *       └────► taps
 *
 * Two states decide what happens to an event: the `QueuePhase` and the `QueueReader`. Without a reader, events wait.
 * The senders' windows limit how many can wait, because unread messages are not consumed. Old views are condensed.
 */
export class EventQueue {
  /** Only a channel with `receive: false` has one. */
  discarder: Discarder | null = null
  /** A bus listens all the time. This says whether its listeners have anybody to pass a message to. */
  hasAudience: (() => boolean) | null = null
  readonly #outlet: EventQueueOutlet
  readonly #buffer: EventBuffer
  readonly #firstView: FirstView
  readonly #wait: ListenerWait
  #phase: QueuePhase = 'joining'
  #reader: QueueReader = 'nobody'
  /** Defined exactly while the reader is 'loop'. */
  #loop: QueueLoop | undefined
  /** `flush` is on the stack. That is no state of the reader, because a listener can change the reader. */
  #isFlushing = false
  #taken = 0
  #taps: readonly Tap[] = []

  constructor(outlet: EventQueueOutlet, policy: UnheardPolicy) {
    this.#outlet = outlet
    this.#buffer = new EventBuffer(outlet.consume)
    this.#firstView = new FirstView(this.#buffer)
    this.#wait = new ListenerWait(policy, outlet, this)
  }

  // The phase

  /** `join` resolves, and the sequence begins with the current view. */
  begin(): void {
    this.#phase = nextPhase(this.#phase, this.#phase === 'aborted' ? 'ended' : 'open')
    this.#firstView.settle()
    this.flush()
  }

  /** Lets a loop end once it has taken the queued events. */
  end(): void {
    if (!this.#hasEnded()) this.#phase = nextPhase(this.#phase, this.#hasBegun() ? 'ended' : 'aborted')
    this.#loop?.wake()
  }

  /** Drops all events, and ends a loop. */
  close(): void {
    this.#buffer.drop()
    this.end()
  }

  #hasBegun(): boolean {
    return this.#phase === 'open' || this.#phase === 'ended'
  }

  #hasEnded(): boolean {
    return this.#phase === 'ended' || this.#phase === 'aborted'
  }

  // The reader

  onListenerAdded(name: string | symbol): void {
    this.#wait.onListenerAdded(name)
    if (name === 'message' || name === 'batch') this.#outlet.onReader()
    if (this.#reader === 'nobody' && this.#wait.hasHadListener) this.#passTo('listeners')
  }

  iterate(): AsyncIterableIterator<GroupEvent> {
    return new QueueLoop(this.#outlet.subject, this.#forLoops, this.#buffer).iterator()
  }

  /** Stops calling the listeners. Call the returned function once to resume. */
  pause(): () => void {
    // The application may iterate over the channel of a bus, whose listeners are not called then.
    if (this.#reader === 'loop') return NOTHING
    this.#passTo('pause')
    return () => this.#handBack()
  }

  readonly #forLoops: LoopedQueue = {
    attach: loop => {
      if (this.#reader === 'loop' || this.#reader === 'pause')
        throw optionError('the group has an iterator already. Only one loop at a time can iterate over it')
      this.#passTo('loop', loop)
      this.#outlet.onReader()
      if (this.#buffer.hasMessages) this.#outlet.onBehind(loop)
    },
    detach: () => {
      this.discarder?.onIteratorEnd()
      this.#handBack()
    },
    take: () => this.#take(),
    hasEnded: () => this.#hasEnded(),
    taken: () => this.#taken,
    now: () => this.#outlet.now(),
  }

  /** A loop or a pause has ended. */
  #handBack(): void {
    this.#passTo(this.#wait.hasHadListener ? 'listeners' : 'nobody')
    this.flush()
  }

  #passTo(reader: QueueReader, loop?: QueueLoop): void {
    this.#reader = nextReader(this.#reader, reader)
    this.#loop = loop
  }

  // Adding events

  /** Adds events. The caller does not use the array again. */
  push(batch: DeliveredEvent[]): void {
    this.feedTaps(batch)
    this.#noteArrival()
    if (this.#hasBegun()) this.#buffer.addAll(batch)
    else for (const event of batch) this.#firstView.add(event)
    if (this.#reader === 'nobody' && batch.some(isView)) this.#buffer.rewrite(condense(this.#buffer.slice()))
  }

  /** Appends a `QueueSource`. */
  source(read: QueueSource['read']): void {
    this.#buffer.add({ type: 'source', read, isReading: false })
  }

  /** Calls `onReached` once the application has processed the messages that have come so far. */
  mark(onReached: () => void, isAwaited?: () => boolean): void {
    const isReached = !this.#isFlushing && !this.isReaderBusy && this.#buffer.findIndex(event => !isView(event)) < 0
    if (isReached) onReached()
    else this.#buffer.add({ type: 'mark', onReached, isAwaited })
  }

  /** Like `mark`, but the application replaces its state then. Before `join` has resolved it needs no earlier event. */
  supersede(onReached: () => void): void {
    if (!this.#hasBegun()) this.#firstView.restart()
    this.mark(onReached)
  }

  /** Reads more events of the source in front. */
  #pull(source: QueueSource): void {
    if (source.isReading) return
    source.isReading = true
    source.read().then(batch => {
      source.isReading = false
      const wasDropped = this.#buffer.first !== source
      if (wasDropped) return
      this.#noteArrival()
      this.#buffer.expandSource(batch)
      if (this.hasTaps) feed(this.#taps, this.#buffer.slice())
      this.flush()
    })
  }

  /** Events are about to be added, so a loop that had caught up is behind from now on. */
  #noteArrival(): void {
    if (this.#loop !== undefined && !this.#buffer.hasMessages) this.#outlet.onBehind(this.#loop)
  }

  // Passing events on

  /** Passes the queued events to the listeners, or wakes the loop. */
  flush(): void {
    if (!this.#hasBegun()) return
    if (this.#loop !== undefined) return this.#loop.wake()
    // Events that a listener causes come after the current ones.
    if (this.#isFlushing) return
    this.#isFlushing = true
    // Any listener may begin a loop or a pause.
    while (this.#reader === 'listeners' && this.#emitFirst());
    this.#isFlushing = false
  }

  /** Calls the listeners for the first event. Returns false if there is none, or it has to wait. */
  #emitFirst(): boolean {
    const event = this.#buffer.first
    if (event === undefined) return false
    if (event instanceof Delivery) return this.#emitDelivery(event)
    if (event.type === 'source') {
      this.#pull(event)
      return false
    }
    this.#buffer.shift()
    if (event.type === 'mark') event.onReached()
    else this.#outlet.emit(event)
    return true
  }

  #emitDelivery(first: Delivery): boolean {
    if (first.type === 'messages' && this.#wait.holdsMessages) {
      this.#wait.onHeld()
      return false
    }
    if (first.type === 'told' || (this.#outlet.takesMessages && !this.#outlet.takesBatches)) this.#emitEach(first)
    else this.#emitRun(first)
    return true
  }

  /** Emits one message after another, until a listener changes the reader, closes the channel or removes itself. */
  #emitEach(first: Delivery): void {
    const buffer = this.#buffer
    while (this.#reader === 'listeners' && buffer.first === first) {
      const message = buffer.takeMessage(first)
      if (message === null) return
      this.#outlet.emitMessage(message)
      if (buffer.leftOfFirst && this.#wait.holdsMessages) return
    }
  }

  /** Gives all consecutive multicasts to the 'batch' listeners at once. Without any listener, this drops them. */
  #emitRun(first: Delivery): void {
    const run = this.#buffer.takeRun(first)
    if (run === null) return
    const outlet = this.#outlet
    this.#wait.onPassed()
    if (outlet.takesBatches) outlet.emitBatch(new Batch(run))
    if (outlet.takesMessages)
      for (const delivery of run) for (const message of delivery.messages()) outlet.emitMessage(message)
    for (const delivery of run) outlet.consume(delivery)
  }

  /** The next event for the loop, or null if none is ready. */
  #take(): GroupEvent | null {
    const buffer = this.#buffer
    if (!this.#hasBegun()) return null
    for (let first = buffer.first; first !== undefined; first = buffer.first) {
      let event: GroupEvent | null = null
      if (first instanceof Delivery) event = buffer.takeMessage(first)
      else if (first.type === 'source') {
        this.#pull(first)
        return null
      } else {
        buffer.shift()
        if (first.type === 'mark') first.onReached()
        else event = first
      }
      if (event === null) continue
      this.#taken++
      return event
    }
    return null
  }

  /** Drops the messages that wait for a reader, without a warning. With listeners, the next `flush` does that. */
  discardUnread(): void {
    if (!this.awaitsReader) return
    this.#wait.endGrace()
    if (this.#reader === 'nobody') this.#buffer.drop(isDelivery)
  }

  // Taps

  get hasTaps(): boolean {
    return this.#taps.length > 0
  }

  /**
   * Adds a tap, which begins with the unread messages. It counts as a listener, unless the messages build a state.
   * @returns a function that removes it
   */
  tap(tap: Tap): () => void {
    this.#taps = [...this.#taps, tap]
    this.#outlet.onReader()
    feed([tap], this.#buffer.slice())
    this.onListenerAdded(this.#wait.policy === 'keep' ? 'view' : 'message')
    return () => {
      this.#taps = this.#taps.filter(other => other !== tap)
    }
  }

  /** Passes events to the taps. Behind a source, they have to wait until `#pull` has reached its end. */
  feedTaps(batch: readonly DeliveredEvent[]): void {
    if (this.hasTaps && !this.#buffer.hasSource) feed(this.#taps, batch)
  }

  // How far the application has read

  /** Index of the last message in total order that the application has received. */
  get position(): number {
    return this.#buffer.position
  }

  set position(index: number) {
    this.#buffer.position = index
  }

  /** Rises whenever a loop takes an event. If it stands still while sends wait, the loop is taken to be stuck. */
  get taken(): number {
    return this.#taken
  }

  /** A loop has taken a message that a listener had buffered for it. */
  onProgress(): void {
    this.#taken++
  }

  /** The loop that iterates over the events, if any. */
  get loop(): Reader | undefined {
    return this.#loop
  }

  /** Whether anybody takes the messages as soon as they are delivered. */
  get isRead(): boolean {
    const { takesBatches, takesMessages } = this.#outlet
    return this.#loop !== undefined || this.hasTaps || takesBatches || (takesMessages && (this.hasAudience?.() ?? true))
  }

  get hasReader(): boolean {
    return this.#reader !== 'nobody'
  }

  /** Whether there is neither a loop nor a listener that would take or drop messages. */
  get awaitsReader(): boolean {
    return this.#reader === 'nobody' || (this.#reader === 'listeners' && this.#wait.isInGrace)
  }

  /**
   * Whether the application is at work on an event, and may be awaiting a call. A pause counts, because a bus pauses
   * its channel while the loop over a full subscription is at work.
   */
  get isReaderBusy(): boolean {
    return this.#loop?.isBusy ?? this.#reader === 'pause'
  }

  /** Whether events stay queued after `flush`: for a loop, during a pause, or for lack of a listener. */
  get isHolding(): boolean {
    return this.#hasBegun() && (this.#reader !== 'listeners' || this.#wait.isKeeping)
  }

  get hasUnread(): boolean {
    return !this.#buffer.isEmpty
  }

  /** Unlike `hasUnread`, this ignores views, which stay unread for ever at a member that only sends. */
  get hasUnreadMessages(): boolean {
    return this.#buffer.hasMessages
  }

  get unreadMessages(): number {
    return this.#buffer.messageCount
  }

  /** See `EventBuffer.unread`. */
  unread(isLeftOut: (delivery: Delivery) => boolean, isKnown?: (delivery: Delivery) => boolean): Delivery[] {
    return this.#buffer.unread(isLeftOut, isKnown)
  }

  /** The messages to the group that a joiner has to keep, because its snapshot waits for the loop that reads here. */
  get keptByJoiner(): Delivery[] {
    if (!this.isReaderBusy) return []
    const at = this.#buffer.findIndex(event => event.type === 'mark' && event.isAwaited?.() === true)
    return at < 0 ? [] : (this.#buffer.slice(at).filter(({ type }) => type === 'messages') as Delivery[])
  }
}

/** Passes the multicasts among `events` to the taps, up to the first source. */
function feed(taps: readonly Tap[], events: readonly QueuedEvent[]): void {
  for (const event of events) {
    if (event.type === 'source') return
    if (event.type === 'messages') for (const tap of taps) tap(event)
  }
}
