import type { AgreedView } from './agreed-view.js'
import { INSPECT, type Inspect, print } from './inspect.js'
import { lengthAt, Message, MessageReader, PREFIX_BYTES, type Safe } from './message.js'
import type { SizeClassPool, Slab } from './slab.js'
import type { ExcludedEvent, Member, MergedEvent, Order, RecoveredEvent, ViewEvent } from './types.js'

export { Message, MessageReader, type Safe }

/** The events that an iterator over a group yields, in sequence. */
export type GroupEvent = ViewEvent | Message<'message'> | Message<'told'> | ExcludedEvent | MergedEvent | RecoveredEvent

/** The same events, with the messages of one train in one object. */
export type DeliveredEvent = ViewEvent | Delivery | ExcludedEvent | MergedEvent | RecoveredEvent

export const isView = (event: { readonly type: string }): event is ViewEvent => event.type === 'view'

/** Precedes a view in which members exchange the application's state. It is not for the application itself. */
export interface StateEvent {
  readonly type: 'state'
  /** The view that follows. */
  readonly view: AgreedView
  /** Incarnation of the member that sends the state to this one, or null if this member already has it. */
  readonly provider: string | null
  /** Incarnations of the members to which this one sends it. */
  readonly receivers: readonly string[]
  /** Index of the last message in total order before the view. */
  readonly index: number
  /** Whether this member was not in the previous view. */
  readonly isFirst: boolean
  /** A joiner has brought a later state, which replaces the one that this member has or is receiving. */
  readonly isReplaced?: boolean
  /** Present in a Byzantine group, where no single member provides the state. */
  readonly checkpoint?: CheckpointTask
}

/**
 * One of three tasks: to start with these members, from the state of a certified checkpoint if there is one; to note
 * the members before and after this point; or to save the state at this point, with null if it is not available.
 */
export type CheckpointTask =
  | { readonly restore: Uint8Array | undefined; readonly epoch: EpochMembers }
  | { readonly before: readonly Member[]; readonly after: EpochMembers }
  | {
      /** The checkpoint's first chunk. The state follows, and the digest covers both. */
      readonly head: Uint8Array
      /** New members wait for this checkpoint, and the next one may be far off. */
      readonly opensEpoch: boolean
      readonly save: (checkpoint: { readonly chunks: readonly Uint8Array[]; readonly digest: string } | null) => void
    }

/** The members of one epoch of a Byzantine group. */
export interface EpochMembers {
  /** By rank. */
  readonly members: readonly Member[]
  /** Whether all of them have signed that they know the rules of that level. */
  certifies(level: number, certificate: Uint8Array): boolean
}

/** The numbers that messages take from their view. */
export interface ViewNumbers {
  readonly id: number
  readonly tokenBase: number
}

/** @internal */
type DeliveryHead = Pick<Delivery, 'type' | 'from' | 'order' | 'safe' | 'rank' | 'first'> &
  Partial<Pick<Delivery, 'index' | 'isAssembled' | 'channel' | 'check' | 'replay' | 'isFromLog' | 'sharesPacket'>> & {
    readonly view: ViewNumbers
    readonly slab: Slab
    readonly packetsMax?: number | undefined
  }

/**
 * If the number of packets in a delivery is not known in advance, it starts with room for this many, and has no limit.
 */
const PACKETS_AT_FIRST = 8
const UNBOUNDED = 2 ** 30
/** A span is copied as a whole, and should fit into the smallest block of memory for messages. */
const SPAN_BYTES_MAX = 8_192

/**
 * Consecutive messages of one sender and channel: those in the packets of one train, or those that were assembled in
 * one slab. The hot path creates this object instead of one for each message.
 */
export class Delivery {
  readonly type: 'messages' | 'told'
  readonly from: Member
  /** Number of the view in which the messages were sent and delivered. */
  readonly view: number
  readonly order: Order
  readonly safe: Safe
  #index: number | undefined
  /** @internal Rank of the sender, and numbers of the first and the last packet in which messages end. */
  readonly rank: number
  /** @internal */
  readonly first: number
  #last: number
  #count = 0
  /** The memory of the messages. */
  #slab: Slab
  /** The start and the end of each packet's messages in the slab: start, end, start, end, ... */
  readonly #spans: number[]
  #packets = 0
  /** The most packets that this delivery can have. */
  readonly #packetsMax: number
  /** @internal The messages were copied out of their packets, and this delivery holds their slab. */
  readonly isAssembled: boolean
  /** @internal */
  readonly tokenBase: number
  /** @internal Tag of the channel to which the messages belong; 0: none. */
  readonly channel: number
  /** @internal The check that the sender has given them (wire/channel-id.ts); 0: none. */
  readonly check: number
  /** @internal The first message follows one of another channel in its packet. */
  readonly sharesPacket: boolean
  /** @internal The messages were read from this member's log, so they hold up no sender. */
  readonly isFromLog: boolean
  /** Whether this member may have had the messages before, or they are the history that a new log has received. */
  readonly replay: boolean

  /** @internal */
  constructor(head: DeliveryHead) {
    const { type, from, view, order, safe, index, rank, first, slab, packetsMax } = head
    const { isAssembled = false, channel = 0, check = 0, replay = false, sharesPacket = false } = head
    this.type = type
    this.from = from
    this.view = view.id
    this.tokenBase = view.tokenBase
    this.order = order
    this.safe = safe
    this.#index = index
    this.rank = rank
    this.first = first
    this.#last = first
    this.#slab = slab
    this.isAssembled = isAssembled
    this.channel = channel
    this.check = check
    this.replay = replay
    this.isFromLog = head.isFromLog ?? false
    this.sharesPacket = sharesPacket
    this.#packetsMax = packetsMax ?? UNBOUNDED
    this.#spans = new Array(2 * (packetsMax ?? (sharesPacket ? 1 : PACKETS_AT_FIRST)))
  }

  /** Number of messages. */
  get count(): number {
    return this.#count
  }

  /** Index of the first message in total order, counted from 1; undefined in other orders. */
  get index(): number | undefined {
    return this.#index
  }

  /** @internal A service has consumed these messages, and passed them on to a channel. */
  get isMirrored(): boolean {
    return false
  }

  /** @internal */
  get last(): number {
    return this.#last
  }

  /** @internal Adds `count` messages that end in packet `seq` and lie in the same slab from `offset` to `end`. */
  add(seq: number, offset: number, end: number, count: number): void {
    const spans = this.#spans
    const at = 2 * this.#packets
    // Assembled messages lie side by side.
    if (at > 0 && spans[at - 1] === offset && end - spans[at - 2] <= SPAN_BYTES_MAX) spans[at - 1] = end
    else {
      spans[at] = offset
      spans[at + 1] = end
      this.#packets++
    }
    this.#last = seq
    this.#count += count
    // The slab was held for each part, and is released once.
    if (this.isAssembled && at > 0) this.#slab.release()
  }

  /** @internal Whether the next messages of the view, which lie in `slab`, can belong to this delivery. */
  mayAdd(rank: number, order: Order, safe: Safe, channel: number, check: number, slab: Slab): boolean {
    const isAlike = this.rank === rank && this.order === order && this.safe === safe && this.channel === channel
    // A new delivery costs less than growing this one.
    return isAlike && this.check === check && this.#slab === slab && this.#packets < this.#packetsMax
  }

  /** @internal Removes all messages but the last `count`, because the application has read the others. */
  keepLast(count: number): void {
    const spans = this.#spans
    for (let taken = this.#count - count; taken > 0; taken--) {
      spans[0] += PREFIX_BYTES + lengthAt(this.#slab.bytes, spans[0])
      if (spans[0] === spans[1]) {
        spans.splice(0, 2)
        this.#packets--
      }
      if (this.#index !== undefined) this.#index++
    }
    this.#count = count
  }

  /** @internal Size of the messages, with their length prefixes. */
  get bytes(): number {
    const spans = this.#spans
    let length = 0
    for (let i = 0; i < 2 * this.#packets; i += 2) length += spans[i + 1] - spans[i]
    return length
  }

  /** @internal Copies the messages, with their length prefixes. */
  copyTo(target: Uint8Array, at: number): void {
    const { bytes } = this.#slab
    const spans = this.#spans
    for (let i = 0; i < 2 * this.#packets; i += 2) {
      target.set(bytes.subarray(spans[i], spans[i + 1]), at)
      at += spans[i + 1] - spans[i]
    }
  }

  /**
   * @internal Copies the messages to memory of their own, so that they can be read after `release`. The caller
   * releases the result once they have been read.
   */
  moveOut(pool: SizeClassPool): Slab | undefined {
    const copy = pool.take(this.bytes)
    const { bytes } = this.#slab
    const spans = this.#spans
    let at = 0
    for (let i = 0; i < 2 * this.#packets; i += 2) {
      copy.bytes.set(bytes.subarray(spans[i], spans[i + 1]), at)
      const end = at + spans[i + 1] - spans[i]
      spans[i] = at
      spans[i + 1] = end
      at = end
    }
    if (this.isAssembled) {
      copy.hold()
      this.#slab.release()
    }
    this.#slab = copy
    return copy
  }

  /**
   * Calls `take` for each message. The bytes are valid only during the call. Do not change them: they may be resent to
   * other members.
   */
  forEach(take: (bytes: Uint8Array, offset: number, length: number, delivery: Delivery) => void): void {
    const { bytes } = this.#slab
    const spans = this.#spans
    const spansEnd = 2 * this.#packets
    for (let i = 0; i < spansEnd; i += 2) {
      const end = spans[i + 1]
      for (let at = spans[i]; at < end;) {
        const length = lengthAt(bytes, at)
        at += PREFIX_BYTES
        take(bytes, at, length, this)
        at += length
      }
    }
  }

  /** Returns the messages as objects that the application can keep. */
  messages(): Message<'message'>[] {
    const reader = this.reader()
    return Array.from({ length: this.#count }, () => reader.next() as Message<'message'>)
  }

  /** @internal */
  reader(): Pick<MessageReader, 'left' | 'next'> {
    return new MessageReader(this, this.#slab.bytes, this.#spans, 2 * this.#packets)
  }

  /** @internal The application has read all messages. */
  release(): void {
    if (this.isAssembled) this.#slab.release()
  }

  [INSPECT](depth: number, options: object, inspect: Inspect): string {
    const { from, view, order, count } = this
    return print('Delivery', { from: from.name, view, order, count }, depth, options, inspect)
  }
}

/**
 * Consecutive messages, for the 'batch' event. `forEach` is the fastest way to read them. Their memory is reused after
 * the listener returns, so copy the bytes that you keep, or use `messages()`.
 */
export class Batch {
  readonly deliveries: readonly Delivery[]
  /** Number of messages. */
  readonly length: number

  constructor(deliveries: readonly Delivery[]) {
    this.deliveries = deliveries
    let length = 0
    for (const { count } of deliveries) length += count
    this.length = length
  }

  /**
   * Calls `take` for each message, with its position in `bytes` and the delivery that it belongs to. Do not change the
   * bytes: they may be resent to other members.
   */
  forEach(take: (bytes: Uint8Array, offset: number, length: number, delivery: Delivery) => void): void {
    for (const delivery of this.deliveries) delivery.forEach(take)
  }

  /** Returns the messages as objects that the application can keep. */
  messages(): Message<'message'>[] {
    return this.deliveries.flatMap(delivery => delivery.messages())
  }

  [INSPECT](depth: number, options: object, inspect: Inspect): string {
    const { length, deliveries } = this
    return print('Batch', { length, deliveries }, depth, options, inspect)
  }
}
