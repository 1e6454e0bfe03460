import {
  Batch,
  type DeliveredEvent,
  Delivery,
  type GroupEvent,
  type Message,
  type MessageReader,
} from '../base/delivery.js'
import { optionError } from '../base/errors.js'
import type { Reader } from '../base/reader.js'
import type { ViewEvent } from '../base/types.js'
import { viewEvent } from '../protocol/view/published.js'
import { condense, type QueuedEvent } from './condensed-views.js'
import { type Iterated, iterate } from './event-iterator.js'
import type { Discarder } from './unread/discarder.js'

/** The events that are delivered in sequence. */
const SEQUENCE = new Set<string | symbol>(['view', 'message', 'batch', 'told', 'excluded', 'merged', 'recovered'])
/** How long messages wait for a 'message' or 'batch' listener after the first listener for any of these events. */
const LISTENER_WAIT_MS = 1_000
/** Messages that must not be dropped are reported when they have waited this long for such a listener. */
const LISTENER_OVERDUE_MS = 10_000

/** Gets the messages to the group or the channel in their order, whoever reads them and however far behind that is. */
export type Tap = (delivery: Delivery) => void

/** A callback at a position in the queue. The application does not see it. */
interface Mark {
  readonly type: 'mark'
  /** The application has processed the events before it. */
  onReached(): void
  /** Whether a joiner waits for the snapshot that is taken here. */
  readonly isAwaited?: (() => boolean) | undefined
}

/** A lazy sequence of events, such as a replay of the log. It is read when it reaches the front of the queue. */
interface Source {
  readonly type: 'source'
  /** Resolves with the next events; null after the last. Never rejects. */
  read(): Promise<DeliveredEvent[] | null>
}

/** The application, as the event queue sees it. */
export interface EventQueueOutlet {
  /** Names the group or the channel in warnings. */
  readonly subject: string
  /** The application has read these messages. */
  consume(delivery: Delivery): void
  /** Calls the listeners for an event that is not a message. */
  emit(event: Exclude<DeliveredEvent, Delivery>): void
  /** Calls the 'batch' listeners. */
  emitBatch(batch: Batch): void
  emitMessage(message: Message<'message'> | Message<'told'>): void
  /** Messages are dropped, because there is no listener for them. */
  onDrop(): void
  /** Messages have waited for a listener for that long. */
  onOverdue(ms: number): void
  /** See `UnreadMonitor.onBehind`. */
  onBehind(loop: Reader): void
  now(): number
  after(ms: number, fire: () => void): void
  /** Whether there are 'batch' listeners, and 'message' listeners. */
  readonly takesBatches: boolean
  readonly takesMessages: boolean
}

/**
 * Passes views and messages to the application in sequence: to an iterator if there is one, otherwise to listeners.
 * Without either they wait. The senders' windows limit how many can wait, because unread messages are not consumed. Old
 * views are condensed.
 */
export class EventQueue {
  #held: (DeliveredEvent | Mark | Source)[] = []
  #head = 0
  /** Number of the sources among the held events. */
  #sources = 0
  /** Reads the first delivery, if the application has read only a part of it. */
  #partReader: Pick<MessageReader, 'left' | 'next'> | null = null
  #hasBegun = false
  #hasEnded = false
  #hasListener = false
  /** This member founded the group before `join` resolved. */
  #isFounder = false
  /**
   * Without a listener, messages 'wait' for the first one, and then 'drop' with a warning. After that warning
   * ('dropped'), or once there has been a listener ('wanted'), they are dropped silently. Messages that build a state
   * are always 'kept' for a listener.
   */
  #messages: 'wait' | 'wanted' | 'drop' | 'dropped' | 'kept'
  /** Set from when kept messages find no listener until one is added. */
  #overdueAlarm: (() => void) | undefined
  #taps: readonly Tap[] = []
  #isIterated = false
  #isFlushing = false
  #isPulling = false
  #wake: (() => void) | null = null
  #taken = 0
  /** A loop has taken a message, and has not asked for the next event. */
  #isHandlingMessage = false
  /** When a loop last took the last message of a delivery. */
  #tookLastAtMs = 0
  /** The loop that iterates over the events, if any. */
  loop: Reader | undefined
  /** Index of the last message in total order that the application has received. */
  position = 0
  /** Only a channel with `receive: false` has one. */
  discarder: Discarder | null = null
  readonly #outlet: EventQueueOutlet

  /** @param buildsState  a dropped message would be missing from the application's snapshots for good */
  constructor(outlet: EventQueueOutlet, buildsState: boolean) {
    this.#outlet = outlet
    this.#messages = buildsState ? 'kept' : 'wait'
  }

  get hasTaps(): boolean {
    return this.#taps.length > 0
  }

  /**
   * Adds a tap, which begins with the unread messages. It counts as a listener, unless the messages build a state.
   * @returns a function that removes it
   */
  tap(tap: Tap): () => void {
    this.#taps = [...this.#taps, tap]
    feed([tap], this.#held, this.#head)
    this.onListenerAdded(this.#messages === 'kept' ? 'view' : 'message')
    return () => {
      this.#taps = this.#taps.filter(other => other !== tap)
    }
  }

  /** Passes events to the taps. Behind a source, they have to wait until `#pull` has reached its end. */
  feedTaps(batch: readonly DeliveredEvent[]): void {
    if (this.hasTaps && this.#sources === 0) feed(this.#taps, batch, 0)
  }

  /** Adds events. The caller does not use the array again. */
  push(batch: DeliveredEvent[]): void {
    this.feedTaps(batch)
    if (this.loop !== undefined && !this.hasUnreadMessages) this.#outlet.onBehind(this.loop)
    if (this.#hasBegun && this.#head === this.#held.length) {
      this.#held = batch
      this.#head = 0
      return
    }
    // If the reader is always behind, the queue is never empty. So events that were read have to be removed in between.
    if (this.#head > this.#held.length / 2) {
      this.#held = this.#held.slice(this.#head)
      this.#head = 0
    }
    for (const event of batch) {
      if (!this.#hasBegun && event.type === 'view') {
        this.#isFounder ||= event.change.isFounder
        this.#held = keptBefore(event, this.#held, delivery => this.#outlet.consume(delivery))
      }
      if (!this.#hasBegun && event.type === 'excluded') this.#drop()
      else this.#held.push(event)
    }
    if (!this.hasReader && batch.some(({ type }) => type === 'view')) {
      this.#held = condense(this.#held.slice(this.#head))
      this.#head = 0
    }
  }

  /** Appends a `Source`. */
  source(read: () => Promise<DeliveredEvent[] | null>): void {
    this.#held.push({ type: 'source', read })
    this.#sources++
  }

  /** Reads more events of the source that is at the front of the queue. */
  #pull(source: Source): void {
    if (this.#isPulling) return
    this.#isPulling = true
    source.read().then(batch => {
      this.#isPulling = false
      const at = this.#held.indexOf(source, this.#head)
      if (at < 0) return
      if (this.loop !== undefined && !this.hasUnreadMessages) this.#outlet.onBehind(this.loop)
      this.#held.splice(at, batch === null ? 1 : 0, ...(batch ?? []))
      if (batch === null) this.#sources--
      if (this.hasTaps) feed(this.#taps, this.#held, at)
      this.flush()
    })
  }

  /** Calls `reached` once the application has processed the messages that have come so far. */
  mark(onReached: () => void, isAwaited?: () => boolean): void {
    const isBusy = this.#isFlushing || this.isInLoopBody
    if (!isBusy && this.#held.every(event => event === undefined || event.type === 'view')) return onReached()
    this.#held.push({ type: 'mark', onReached, isAwaited })
  }

  /** The messages to the group that a joiner has to keep, because its snapshot waits for the loop that reads here. */
  get keptByJoiner(): Delivery[] {
    if (!this.isInLoopBody) return []
    const at = this.#held.findIndex(event => event?.type === 'mark' && event.isAwaited?.())
    return at < 0 ? [] : (this.#held.slice(at).filter(({ type }) => type === 'messages') as Delivery[])
  }

  /** Like `mark`, but the application replaces its state then. Before `join` has resolved it needs no earlier event. */
  supersede(reached: () => void): void {
    if (!this.#hasBegun) {
      this.#drop()
      this.#isFounder = false
    }
    this.mark(reached)
  }

  /** The member was excluded before `join` resolved. The sequence begins with the next incarnation. */
  #drop(): void {
    for (const event of this.#held) if (event instanceof Delivery) this.#outlet.consume(event)
    this.#held = []
    this.#head = 0
    this.#sources = 0
    this.#partReader = null
  }

  /** `join` resolves, and the sequence begins with the current view. */
  begin(): void {
    this.#hasBegun = true
    // With a log, the first view comes after its messages, and is complete.
    const at = this.#held.findIndex(({ type }) => type === 'view' || type === 'source')
    const first = this.#held[at]
    if (first?.type === 'view') this.#held[at] = asFirstView(first, this.#isFounder)
    this.flush()
  }

  onListenerAdded(name: string | symbol): void {
    const isForMessages = name === 'message' || name === 'batch'
    if (!SEQUENCE.has(name) || (this.#hasListener && !(isForMessages && this.#awaitsListener()))) return
    const isFirst = !this.#hasListener
    this.#hasListener = true
    if (isForMessages) this.#overdueAlarm = undefined
    if (isForMessages && this.#messages !== 'kept') this.#messages = 'wanted'
    // Flush only after the code that adds this listener has run, because it may add more listeners.
    queueMicrotask(() => {
      if (isFirst && this.#messages === 'wait') this.#outlet.after(LISTENER_WAIT_MS, () => this.#stopWaiting())
      this.flush()
    })
  }

  #stopWaiting(): void {
    if (this.#messages !== 'wait') return
    this.#messages = this.discarder === null ? 'drop' : 'dropped'
    this.flush()
  }

  /** Whether messages must wait, because they have no listener and may not be dropped. */
  #awaitsListener(): boolean {
    if (this.#messages !== 'kept') return this.#messages === 'wait'
    return !this.#outlet.takesMessages && !this.#outlet.takesBatches
  }

  #watchKept(): void {
    if (this.#messages !== 'kept' || this.#overdueAlarm !== undefined) return
    const taken = this.#taken
    const alarm = (): void => {
      if (this.#overdueAlarm !== alarm) return
      if (this.#taken === taken) this.#outlet.onOverdue(LISTENER_OVERDUE_MS)
      else this.#overdueAlarm = undefined
    }
    this.#overdueAlarm = alarm
    this.#outlet.after(LISTENER_OVERDUE_MS, alarm)
  }

  /** Whether there is neither an iterator nor a listener that would take or drop messages. */
  get awaitsReader(): boolean {
    return !this.#isIterated && (!this.#hasListener || this.#messages === 'wait')
  }

  /**
   * Drops the messages that wait for a reader, without a warning. If there are listeners, the next `flush` does that.
   */
  discardUnread(): void {
    if (!this.awaitsReader) return
    this.#messages = 'dropped'
    if (this.#hasListener) return
    const held = this.#held.slice(this.#head)
    this.#held = held.filter(event => !(event instanceof Delivery))
    this.#head = 0
    this.#partReader = null
    for (const event of held) if (event instanceof Delivery) this.#outlet.consume(event)
  }

  flush(): void {
    if (!this.#hasBegun) return
    if (this.#isIterated) return this.#wake?.()
    // Events that a listener causes come after the current ones.
    if (this.#isFlushing) return
    this.#isFlushing = true
    // A listener may begin to iterate.
    while (this.#hasListener && !this.#isIterated && this.#head < this.#held.length) {
      const next = this.#held[this.#head]
      if (next.type === 'messages' && this.#awaitsListener()) {
        this.#watchKept()
        break
      }
      if (next.type === 'source') {
        this.#pull(next)
        break
      }
      this.#emitNext()
    }
    this.#isFlushing = false
  }

  /** Rises whenever a loop takes an event. If it stands still while sends wait, the loop is taken to be stuck. */
  get taken(): number {
    return this.#taken
  }

  /** A loop has taken a message that a listener had buffered for it. */
  onProgress(): void {
    this.#taken++
  }

  get hasReader(): boolean {
    return this.#isIterated || this.#hasListener
  }

  /** Whether events stay queued after `flush`: for an iterator, or for lack of a listener. */
  get isHolding(): boolean {
    const lacksListener = !this.#hasListener || (this.#messages === 'kept' && this.#awaitsListener())
    return this.#hasBegun && (this.#isIterated || lacksListener)
  }

  /** An iterator has yielded an event, and has not been asked for the next one. */
  get isInLoopBody(): boolean {
    return this.#isIterated && this.#wake === null
  }

  get hasUnread(): boolean {
    return this.#head < this.#held.length
  }

  /** Unlike `hasUnread`, this ignores views, which stay unread for ever at a member that only sends. */
  get hasUnreadMessages(): boolean {
    const last = this.hasUnread ? this.#held.findLastIndex(isDelivery) : -1
    return last > this.#head || (last === this.#head && this.#partReader?.left !== 0)
  }

  get unreadMessages(): number {
    let count = this.#partReader?.left ?? 0
    for (let i = this.#head + (this.#partReader === null ? 0 : 1); i < this.#held.length; i++) {
      const event = this.#held[i]
      if (event instanceof Delivery) count += event.count
    }
    return count
  }

  /**
   * The deliveries that wait: see `unreadAmong`. The rest of a delivery that was read in part is among them, so the
   * caller can move it.
   */
  unread(isLeftOut: (delivery: Delivery) => boolean, isKnown?: (delivery: Delivery) => boolean): Delivery[] {
    const unread = unreadAmong(this.#held, this.#head, isLeftOut, isKnown)
    const isApart = this.#partReader !== null && unread[0] === this.#held[this.#head]
    return isApart && !this.#putBack(unread[0]) ? unread.slice(1) : unread
  }

  end(): void {
    this.#hasEnded = true
    this.#wake?.()
  }

  /** Drops all events, and ends an iterator. */
  close(): void {
    this.#drop()
    this.end()
  }

  iterate(): AsyncIterableIterator<GroupEvent> {
    const loop = this.#newLoop()
    const events: Iterated = {
      open: () => {
        if (this.#isIterated)
          throw optionError('the group has an iterator already. Only one loop at a time can iterate over it')
        this.#isIterated = true
        this.loop = loop
        if (this.hasUnreadMessages) this.#outlet.onBehind(loop)
      },
      next: () => this.#next(),
      isLast: () =>
        this.#partReader === null
          ? !this.hasUnread
          : this.#partReader.left === 0 && this.#head + 1 === this.#held.length,
      more: () => {
        if (!this.#hasEnded) return this.#awoken()
        // The loop does not wait for the rest of a replay. Listeners must not get the events after that gap.
        this.#drop()
        return null
      },
      close: () => {
        this.#isIterated = false
        this.loop = undefined
        this.discarder?.onIteratorEnd()
        this.#wake?.()
        this.flush()
      },
    }
    return iterate(events, loop)
  }

  #newLoop(): Reader {
    const queue = this
    return {
      kind: 'loop',
      subject: this.#outlet.subject,
      isCallback: false,
      get isBehind() {
        // A replay can take any time, and its messages stay in the log.
        if (queue.loop !== this || queue.#sources > 0) return false
        return queue.#isHandlingMessage || queue.hasUnreadMessages
      },
      get unread() {
        return queue.unreadMessages
      },
      get backlog() {
        return queue.loop === this ? queue.unreadMessages : 0
      },
      get isBusy() {
        return queue.isInLoopBody
      },
      get progress() {
        return queue.taken
      },
      get tookLastAtMs() {
        return queue.#tookLastAtMs
      },
    }
  }

  /** Stops calling the listeners. Returns a function that resumes. */
  pause(): () => void {
    this.#isIterated = true
    return () => {
      this.#isIterated = false
      this.flush()
    }
  }

  #awoken(): Promise<void> {
    return new Promise(resolve => {
      this.#wake = () => {
        this.#wake = null
        resolve()
      }
    })
  }

  /** The next event for an iterator, or null. */
  #next(): GroupEvent | null {
    while (this.#hasBegun && this.#head < this.#held.length) {
      const next = this.#held[this.#head]
      if (next.type === 'source') {
        this.#pull(next)
        break
      }
      const event = this.#takeOne()
      if (event === null) continue
      this.#taken++
      this.#isHandlingMessage = this.#partReader !== null
      if (this.#partReader?.left === 0) this.#tookLastAtMs = this.#outlet.now()
      return event
    }
    this.#isHandlingMessage = false
    return null
  }

  /** The next event, or the next single message; null at the end of a delivery. */
  #takeOne(): GroupEvent | null {
    const event = this.#held[this.#head] as DeliveredEvent | Mark
    if (event instanceof Delivery) return this.#takeMessage(event)
    this.#advance(this.#head + 1)
    if (event.type !== 'mark') return event
    event.onReached()
    return null
  }

  /** The next message of the first delivery; null at its end. */
  #takeMessage(delivery: Delivery): Message<'message'> | Message<'told'> | null {
    this.#partReader ??= delivery.reader()
    const message = this.#partReader.next()
    if (message !== null) {
      if (message.index !== undefined) this.position = message.index
      return message
    }
    this.#partReader = null
    this.#advance(this.#head + 1)
    this.#outlet.consume(delivery)
    return null
  }

  /** Calls the listeners for the next event. 'batch' listeners get all consecutive messages at once. */
  #emitNext(): void {
    const event = this.#held[this.#head] as DeliveredEvent | Mark
    if (!(event instanceof Delivery)) {
      this.#advance(this.#head + 1)
      if (event.type === 'mark') event.onReached()
      else this.#outlet.emit(event)
    } else if (event.type === 'told' || (this.#outlet.takesMessages && !this.#outlet.takesBatches)) {
      this.#emitEach(event)
    } else this.#emitRun(event)
  }

  /** Calls the listeners for one message after another, until one of them begins to iterate, or none is left. */
  #emitEach(delivery: Delivery): void {
    while (!this.#isIterated && this.#held[this.#head] === delivery) {
      const message = this.#takeMessage(delivery)
      if (message === null) continue
      this.#outlet.emitMessage(message)
      if (this.#partReader?.left && this.#awaitsListener()) break
    }
  }

  #emitRun(first: Delivery): void {
    if (!this.#putBack(first)) return
    const held = this.#held
    const from = this.#head
    let to = from
    while (to < held.length && held[to].type === 'messages') to++
    const deliveries = (from === 0 && to === held.length ? held : held.slice(from, to)) as Delivery[]
    this.#advance(to)
    const last = deliveries.findLast(({ index }) => index !== undefined)
    if (last !== undefined) this.position = last.index! + last.count - 1
    const outlet = this.#outlet
    if (this.#messages === 'drop' && !outlet.takesBatches && !outlet.takesMessages) {
      this.#messages = 'dropped'
      outlet.onDrop()
    }
    if (outlet.takesBatches) outlet.emitBatch(new Batch(deliveries))
    if (outlet.takesMessages) {
      for (const delivery of deliveries) for (const message of delivery.messages()) outlet.emitMessage(message)
    }
    for (const delivery of deliveries) outlet.consume(delivery)
  }

  /** If a part of the first delivery was read, keeps the rest as a delivery. Returns false if nothing is left. */
  #putBack(first: Delivery): boolean {
    if (this.#partReader === null) return true
    const { left } = this.#partReader
    if (left > 0) {
      this.#partReader = null
      first.keepLast(left)
    } else this.#takeMessage(first)
    return left > 0
  }

  #advance(to: number): void {
    if (to === this.#held.length) {
      this.#held = []
      this.#head = 0
      return
    }
    for (let i = this.#head; i < to; i++) this.#held[i] = undefined!
    this.#head = to
  }
}

/** Passes the messages among `events` to the taps, from `from` up to the next source. */
function feed(taps: readonly Tap[], events: readonly (DeliveredEvent | Mark | Source)[], from: number): void {
  for (let i = from; i < events.length; i++) {
    const event = events[i]
    if (event.type === 'source') return
    if (event.type === 'messages') for (const tap of taps) tap(event)
  }
}

const isDelivery = (event: unknown): boolean => event instanceof Delivery

/** @internal The view as the first one that the application gets: all of its members have joined. */
export const asFirstView = ({ view, agreed }: ViewEvent, isFounder: boolean): ViewEvent =>
  viewEvent(view, { joined: view.members, left: [], departures: [], stayed: [], promoted: [], isFounder }, agreed, [])

/**
 * A view comes while `join` waits. Returns the earlier events that still matter to the application. Views without
 * messages do not. Nor do the messages before a gap: a joiner that has lost its group and enters it again lacks those
 * in between.
 */
function keptBefore<T extends QueuedEvent>(next: ViewEvent, held: T[], consume: (delivery: Delivery) => void): T[] {
  const isOfLineage = (event: QueuedEvent) => event.type === 'view' && event.view.lineage === next.view.lineage
  const hasGap = next.change.stayed.length === 0 && held.some(isOfLineage)
  if (!hasGap && held.some(event => event instanceof Delivery)) return held
  for (const event of held) if (event instanceof Delivery) consume(event)
  return held.filter(event => event.type !== 'view' && !(event instanceof Delivery))
}

/**
 * The deliveries among `events` from `from` on, in order.
 * @param isKnown  the search begins after the last delivery for which it holds
 */
export function unreadAmong(
  events: readonly unknown[],
  from: number,
  isLeftOut: (delivery: Delivery) => boolean,
  isKnown?: (delivery: Delivery) => boolean,
): Delivery[] {
  const unread: Delivery[] = []
  for (let i = events.length - 1; i >= from; i--) {
    const event = events[i]
    if (!(event instanceof Delivery)) continue
    if (isKnown?.(event)) break
    if (!isLeftOut(event)) unread.push(event)
  }
  return unread.reverse()
}
