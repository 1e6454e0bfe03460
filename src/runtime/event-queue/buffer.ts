import { type DeliveredEvent, Delivery, type Message, type MessageReader } from '../../base/delivery.js'
import { invariant } from '../../base/errors.js'

/** A callback at a position in the queue. The application does not see it. */
export interface QueueMark {
  readonly type: 'mark'
  /** The application has processed the events before it. */
  onReached(): void
  /** Whether a joiner waits for the snapshot that is taken here. */
  readonly isAwaited?: (() => boolean) | undefined
}

/** A lazy sequence of events, such as a replay of the log. It is read when it reaches the front of the queue. */
export interface QueueSource {
  readonly type: 'source'
  /** Resolves with the next events; null after the last. Never rejects. */
  read(): Promise<DeliveredEvent[] | null>
  /** A call of `read` is pending. */
  isReading: boolean
}

export type QueuedEvent = DeliveredEvent | QueueMark | QueueSource

/**
 * The unread events of an `EventQueue`, and the reader's place in the first of them. The buffer knows nothing of who
 * reads.
 *
 * A delivery that is read one message at a time stays in front until the reader asks for one more than it has. Only
 * then has the application finished the last message, and the delivery is consumed.
 */
export class EventBuffer {
  /** Index of the last message in total order that was taken. */
  position = 0
  readonly #consume: (delivery: Delivery) => void
  /** The entries before `#head` are cleared. */
  #events: QueuedEvent[] = []
  #head = 0
  #sourceCount = 0
  /** Reads the first delivery, once a message has been taken from it. */
  #cursor: Pick<MessageReader, 'left' | 'next'> | null = null

  /** @param consume  reopens the sender's window for a delivery that was read or dropped */
  constructor(consume: (delivery: Delivery) => void) {
    this.#consume = consume
  }

  get first(): QueuedEvent | undefined {
    return this.isEmpty ? undefined : this.#events[this.#head]
  }

  get isEmpty(): boolean {
    return this.#head === this.#events.length
  }

  get hasSource(): boolean {
    return this.#sourceCount > 0
  }

  /** The number of messages that are left of a delivery that is being read. Undefined if none is being read. */
  get leftOfFirst(): number | undefined {
    return this.#cursor?.left
  }

  /** Whether there is nothing more to take, although a delivery may have yet to be consumed. */
  get isExhausted(): boolean {
    return this.#cursor === null ? this.isEmpty : this.#cursor.left === 0 && this.#head + 1 === this.#events.length
  }

  get hasMessages(): boolean {
    const last = this.isEmpty ? -1 : this.#events.findLastIndex(isDelivery)
    return last > this.#head || (last === this.#head && this.#cursor?.left !== 0)
  }

  get messageCount(): number {
    let count = this.#cursor?.left ?? 0
    for (let i = this.#head + (this.#cursor === null ? 0 : 1); i < this.#events.length; i++) {
      const event = this.#events[i]
      if (event instanceof Delivery) count += event.count
    }
    return count
  }

  /** The place of the first event for which `isWanted` holds, or -1. */
  findIndex(isWanted: (event: QueuedEvent) => boolean): number {
    for (let i = this.#head; i < this.#events.length; i++) if (isWanted(this.#events[i])) return i - this.#head
    return -1
  }

  /** A copy of the events from that place on. */
  slice(from = 0): QueuedEvent[] {
    return this.#events.slice(this.#head + from)
  }

  /** See `unreadAmong`. The rest of a delivery that was read in part is among them, so the caller can move it. */
  unread(isLeftOut: (delivery: Delivery) => boolean, isKnown?: (delivery: Delivery) => boolean): Delivery[] {
    const unread = unreadAmong(this.#events, this.#head, isLeftOut, isKnown)
    const isInPart = this.#cursor !== null && unread[0] === this.first
    return isInPart && !this.#putBack(unread[0]) ? unread.slice(1) : unread
  }

  // Adding

  add(event: QueuedEvent): void {
    this.#events.push(event)
    if (event.type === 'source') this.#sourceCount++
  }

  /** The caller does not use the array again. */
  addAll(batch: DeliveredEvent[]): void {
    if (this.isEmpty) return this.#reset(batch)
    // If the reader is always behind, the buffer is never empty. So the cleared entries have to be removed in between.
    if (this.#head > this.#events.length / 2) this.#reset(this.slice())
    for (const event of batch) this.#events.push(event)
  }

  /** Puts the events that the first source has given in front of it. Null removes the source. */
  expandSource(batch: readonly DeliveredEvent[] | null): void {
    invariant(this.first?.type === 'source', 'only the source in front is read')
    if (batch !== null) return void this.#events.splice(this.#head, 0, ...batch)
    this.#sourceCount--
    this.#advance(this.#head + 1)
  }

  /** Replaces all events. Their deliveries and sources must stay the same. */
  rewrite(events: QueuedEvent[]): void {
    invariant(this.#cursor === null || events[0] === this.first, 'a delivery that is being read stays in front')
    this.#reset(events)
  }

  // Taking

  /** Removes the first event, which is neither a delivery nor a source. */
  shift(): void {
    invariant(this.#cursor === null, 'no event overtakes a delivery that is being read')
    this.#advance(this.#head + 1)
  }

  /** The next message of the first delivery. At its end, the delivery is consumed, and the result is null. */
  takeMessage(first: Delivery): Message<'message'> | Message<'told'> | null {
    this.#cursor ??= first.reader()
    const message = this.#cursor.next()
    if (message !== null) {
      if (message.index !== undefined) this.position = message.index
      return message
    }
    this.#cursor = null
    this.#advance(this.#head + 1)
    this.#consume(first)
    return null
  }

  /**
   * Takes the consecutive multicasts in front, which the caller must consume. Returns null if the first delivery had no
   * message left.
   */
  takeRun(first: Delivery): Delivery[] | null {
    if (!this.#putBack(first)) return null
    const events = this.#events
    const from = this.#head
    let to = from
    while (to < events.length && events[to].type === 'messages') to++
    const run = (from === 0 && to === events.length ? events : events.slice(from, to)) as Delivery[]
    this.#advance(to)
    const last = run.findLast(({ index }) => index !== undefined)
    if (last !== undefined) this.position = last.index! + last.count - 1
    return run
  }

  /** Removes the events for which `isDropped` holds, and consumes the deliveries among them. */
  drop(isDropped: (event: QueuedEvent) => boolean = () => true): void {
    const events = this.slice()
    if (events.length > 0 && isDropped(events[0])) this.#cursor = null
    this.#reset(events.filter(event => !isDropped(event)))
    for (const event of events.filter(isDropped)) {
      if (event instanceof Delivery) this.#consume(event)
      else if (event.type === 'source') this.#sourceCount--
    }
  }

  /** If a part of the first delivery was read, keeps the rest as a delivery. Returns false if nothing is left. */
  #putBack(first: Delivery): boolean {
    if (this.#cursor === null) return true
    const { left } = this.#cursor
    if (left > 0) {
      this.#cursor = null
      first.keepLast(left)
    } else this.takeMessage(first)
    return left > 0
  }

  #advance(to: number): void {
    if (to === this.#events.length) return this.#reset([])
    for (let i = this.#head; i < to; i++) this.#events[i] = undefined!
    this.#head = to
  }

  #reset(events: QueuedEvent[]): void {
    this.#events = events
    this.#head = 0
  }
}

export const isDelivery = (event: unknown): event is Delivery => event instanceof Delivery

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
