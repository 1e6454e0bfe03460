import { FastBuffer, type MessageMemory, NO_MEMORY, reservable, reserveReceived } from './copies.js'
import { INSPECT, type Inspect, print } from './inspect.js'
import type { Member, Order } from './types.js'

/** Size of the length prefix that precedes each message of a delivery. */
export const PREFIX_BYTES = 4
/** A gap before a span is copied along if the span is this many times as long. */
const SPAN_PER_GAP_MIN = 16

/**
 * Whether a message was delivered as safe. `true` means that every member of its view holds it, and 'close' that every
 * member of the next view does.
 */
export type Safe = boolean | 'close'

/** What the messages of one delivery have in common. */
interface DeliveryHeader {
  readonly type: 'messages' | 'told'
  readonly from: Member
  readonly view: number
  readonly order: Order
  readonly safe: Safe
  readonly replay: boolean
  readonly tokenBase: number
  readonly count: number
  /** Size of the messages, with their length prefixes. */
  readonly bytes: number
  /** Index of the first message. */
  readonly index: number | undefined
}

/**
 * Creates the message objects of a delivery one at a time, so that the garbage collector finds few of them alive. Their
 * bytes are copies: the engine may still send the packets to members that missed them.
 */
export class MessageReader {
  /** Number of unread messages. */
  left: number
  readonly #delivery: DeliveryHeader
  #index: number | undefined
  readonly #bytes: Uint8Array
  readonly #spans: readonly number[]
  readonly #spansEnd: number
  readonly #messageBytes: number
  /** Index in `#spans` of the next span. */
  #span = 0
  /** Offset in `#bytes` of the next message, and of the end of its span. */
  #at = 0
  #end = 0
  /** The spans before this index are copied. Those of the last run lie in `#memory`, at their offsets plus `#shift`. */
  #copied = 0
  #memory = NO_MEMORY
  #shift = 0

  /** @param spans  the start and the end of each packet's messages in `bytes`, up to index `spansEnd` */
  constructor(delivery: DeliveryHeader, bytes: Uint8Array, spans: readonly number[], spansEnd: number) {
    this.left = delivery.count
    this.#delivery = delivery
    this.#index = delivery.index
    this.#bytes = bytes
    this.#spans = spans
    this.#spansEnd = spansEnd
    this.#messageBytes = (delivery.bytes / delivery.count) | 0
  }

  /** Returns the next message, or null after the last. */
  next(): Message<'message'> | Message<'told'> | null {
    if (this.left === 0) return null
    this.left--
    if (this.#at === this.#end) this.#beginSpan()
    const length = lengthAt(this.#bytes, this.#at)
    const offset = this.#at + this.#shift + PREFIX_BYTES
    this.#at += PREFIX_BYTES + length
    const index = this.#index
    if (index !== undefined) this.#index = index + 1
    return new Message<'message'>(this.#delivery, index, this.#memory, offset, length)
  }

  #beginSpan(): void {
    if (this.#span === this.#copied) this.#copyRun()
    this.#at = this.#spans[this.#span++]
    this.#end = this.#spans[this.#span++]
  }

  /**
   * Copies the next span, and as many of the following ones as lie close behind it and fit into its block. One long
   * copy takes much less time than one for each packet, so the headers between them are copied along.
   */
  #copyRun(): void {
    const spans = this.#spans
    const from = spans[this.#span]
    let to = spans[this.#span + 1]
    const lengthMax = reservable(to - from, this.#messageBytes)
    let next = this.#span + 2
    for (; next < this.#spansEnd; next += 2) {
      // A repaired packet can lie before its predecessor, and the packets of other senders in between.
      const gap = spans[next] - to
      const end = spans[next + 1]
      if (gap < 0 || gap * SPAN_PER_GAP_MIN > end - spans[next] || end - from > lengthMax) break
      to = end
    }
    this.#copied = next
    this.#memory = reserveReceived(to - from)
    this.#shift = this.#memory.used - to
    this.#memory.bytes.set(this.#bytes.subarray(from, to), from + this.#shift)
  }
}

export const lengthAt = (bytes: Uint8Array, at: number): number =>
  (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]

/** A delivered message, which the application can keep. The type 'told' means that it was sent to this member alone. */
export class Message<Type extends 'message' | 'told' = 'message' | 'told'> {
  // With `declare`, the constructor writes each field once. Otherwise V8 would first set it to undefined.
  declare readonly type: Type
  declare readonly from: Member
  /** Number of the view in which the message was sent and delivered. */
  declare readonly view: number
  declare readonly order: Order
  /**
   * The position of a message in total order, counted from 1 without gaps; undefined in other orders. The messages of
   * all channels share one sequence, and the count continues when the survivors of a lost quorum re-form the group.
   */
  declare readonly index: number | undefined
  declare readonly safe: Safe
  /** Whether the message is replayed from this member's log after a restart. */
  declare readonly replay: boolean
  declare readonly length: number
  readonly #tokenBase: number
  readonly #memory: MessageMemory
  readonly #offset: number
  #data: Buffer | undefined

  /** @internal */
  constructor(
    delivery: DeliveryHeader,
    index: number | undefined,
    memory: MessageMemory,
    offset: number,
    length: number,
  ) {
    this.type = (delivery.type === 'told' ? 'told' : 'message') as Type
    this.from = delivery.from
    this.view = delivery.view
    this.order = delivery.order
    this.index = index
    this.safe = delivery.safe
    this.replay = delivery.replay
    this.length = length
    this.#tokenBase = delivery.tokenBase
    this.#memory = memory
    this.#offset = offset
  }

  /**
   * The bytes of the message, which the application may keep and change. Like Node's own small buffers, messages share
   * an ArrayBuffer, so a kept message keeps up to 64 KiB alive. `new Uint8Array(message.data)` makes an exact copy.
   */
  get data(): Buffer {
    this.#data ??= new FastBuffer(this.#memory.buffer, this.#offset, this.length)
    return this.#data
  }

  /**
   * The fencing token of a message in total order; undefined in other orders. It is higher than that of every earlier
   * message, even after the group was founded again. A resource that refuses lower tokens is safe from a member that
   * acts too late. See docs/guides/leader-and-lock.md.
   */
  get token(): bigint | undefined {
    return this.index === undefined ? undefined : BigInt(this.#tokenBase + this.index)
  }

  /** @internal The block in which `data` lies, from `start` on. */
  get block(): Buffer {
    return this.#memory.bytes
  }

  /** @internal */
  get start(): number {
    return this.#offset
  }

  /** @internal Returns the byte at that offset of `data`, without creating the Buffer. */
  byteAt(offset: number): number {
    return this.#memory.bytes[this.#offset + offset]
  }

  /** @internal The same as `data.subarray(offset)`. */
  dataFrom(offset: number): Buffer {
    return new FastBuffer(this.#memory.buffer, this.#offset + offset, this.length - offset)
  }

  /** The data as UTF-8 text. Malformed sequences become U+FFFD. */
  text(): string {
    return this.#memory.bytes.utf8Slice(this.#offset, this.#offset + this.length)
  }

  /** The data parsed as JSON. Throws a SyntaxError if it is malformed. */
  json<T = unknown>(): T {
    return JSON.parse(this.text())
  }

  [INSPECT](depth: number, options: object, inspect: Inspect): string {
    const { type, from, view, order, index, safe, length } = this
    const text = length <= TEXT_BYTES_SHOWN ? this.text() : MALFORMED
    const data = text.includes(MALFORMED) ? { data: this.data } : { text }
    const place = index === undefined ? {} : { index }
    return print('Message', { type, from: from.name, view, order, ...place, safe, ...data }, depth, options, inspect)
  }
}

/** A longer message is printed as bytes, of which `util.inspect` shows the first 50. */
const TEXT_BYTES_SHOWN = 1_000
/** The replacement character, which stands for bytes that are not UTF-8. */
const MALFORMED = '\ufffd'
