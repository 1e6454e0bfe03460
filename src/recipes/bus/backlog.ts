import type { Member } from 'tutti'
import { Fifo } from '../../runtime/fifo.js'
import { ValueReader } from '../../services/msgpack/reader.js'
import type { Overflow } from './types.js'

/** A message whose value is still packed. All subscriptions share it. */
export interface Publication {
  readonly topic: string
  readonly value: Uint8Array
  /** Only this range of `value` counts. A view of it would cost as much as decoding it. */
  readonly start?: number
  readonly end?: number
  readonly from: Member
  /** True if nothing else reads `value`, so that byte arrays in the data need not be copied. */
  readonly isExclusive?: boolean
  /** True if it was published with `retain`. */
  readonly isRetain?: boolean
}

/** @throws Error if the value is malformed */
export const dataOf = ({ value, start, end }: Publication, isInPlace = false): unknown =>
  new ValueReader(value, isInPlace ? 'view' : 'buffer', start, end).readAll()

const lengthOf = ({ value, start = 0, end = value.length }: Publication): number => end - start

/** The memory that an unread message takes besides its value. */
const MESSAGE_BYTES = 256

export const bytesOf = (publication: Publication): number => lengthOf(publication) + MESSAGE_BYTES

/** The limit for the unread messages of a reader that has not chosen one. */
export const UNREAD_BYTES_MAX = 64 * 1_048_576

/** The unread messages of a subscription. */
export class SubscriptionBacklog {
  readonly #overflow: Overflow
  readonly #highWaterMark: number
  readonly #loadPerByte: number
  #bytes = 0
  readonly #queue = new Fifo<Publication>()
  /**
   * With 'latest', the newest message of each queued topic, from an overflow until the reader has caught up. It keeps
   * the queue position of the topic's first message, because a busy topic that moved to the back might never be read.
   */
  #newest: Map<string, Publication> | undefined

  constructor(overflow: Overflow, highWaterMark: number, bytesMax: number | undefined) {
    this.#overflow = overflow
    this.#highWaterMark = highWaterMark
    this.#loadPerByte = bytesMax === undefined ? 0 : highWaterMark / bytesMax
  }

  get size(): number {
    return this.#queue.size
  }

  /** The number of messages, or more if they are large: it reaches `highWaterMark` at `bytesMax` at the latest. */
  get load(): number {
    return Math.max(this.#queue.size, this.#bytes * this.#loadPerByte)
  }

  get first(): Publication | undefined {
    const { first } = this.#queue
    return this.#newest?.get(first!.topic) ?? first
  }

  /** Returns the number of messages that were dropped. */
  push(publication: Publication): number {
    const queue = this.#queue
    const { size } = queue
    if (this.load >= this.#highWaterMark && this.#newest === undefined) this.#makeRoom()
    this.#bytes += lengthOf(publication)
    if (this.#newest !== undefined) this.#conflate(publication)
    else queue.push(publication)
    return size + 1 - queue.size
  }

  shift(): Publication | undefined {
    const { first } = this
    if (first === undefined) return undefined
    this.#queue.shift()
    this.#bytes -= lengthOf(first)
    this.#newest?.delete(first.topic)
    if (this.#newest?.size === 0) this.#newest = undefined
    return first
  }

  #makeRoom(): void {
    if (this.#overflow === 'drop-oldest') while (this.load >= this.#highWaterMark) this.shift()
    if (this.#overflow !== 'latest') return
    this.#newest = new Map()
    for (const publication of this.#queue.takeAll()) this.#conflate(publication)
  }

  #conflate(publication: Publication): void {
    // Copy the value. Otherwise a quiet topic would keep alive the whole buffer that it shares with other messages.
    const { value, start, end, ...rest } = publication
    const own = { value: new Uint8Array(value.subarray(start, end)), ...rest }
    const replaced = this.#newest!.get(own.topic)
    if (replaced === undefined) this.#queue.push(own)
    else this.#bytes -= lengthOf(replaced)
    this.#newest!.set(own.topic, own)
  }
}
