import { decodeMulti, encode } from '@msgpack/msgpack'
import { NOTHING } from '../../base/async.js'
import { Fifo } from '../../runtime/fifo.js'

/** A message on its way to the stream. */
export interface Exported {
  /** The fencing token of the message: see `message.token`. */
  readonly token: bigint
  /** Name of the member that sent the message. */
  readonly from: string
  readonly data: Uint8Array
}

/** The approximate memory that the objects of a message take, in addition to its data. */
const OVERHEAD_BYTES = 200
/** Number of messages in one part of an encoded backlog. */
const PART_MESSAGES = 256

const sizeOf = ({ data }: Exported): number => data.length + OVERHEAD_BYTES

/**
 * The messages that are not yet known to be in the stream, in total order. Every member keeps them, so that any member
 * can take over the export.
 */
export class ExportBacklog {
  /** Every message up to this token is in the stream. */
  stored = 0n
  /** Token of the last message that was added here or at another member. */
  newest = 0n
  /** Token of the last message that was removed because there was no room. */
  dropped = 0n
  #messages = new Fifo<Exported>()
  #bytes = 0
  /** The messages up to this token come from a lineage that the group does not continue. */
  #inheritedUpTo = 0n
  readonly #bytesMax: number
  readonly #onLoss: () => void

  /** @param onLoss  called when inherited messages are removed, although the stream may lack them */
  constructor(bytesMax: number, onLoss: () => void = NOTHING) {
    this.#bytesMax = bytesMax
    this.#onLoss = onLoss
  }

  /** Adds the next message. If there is no room, removes the oldest ones. */
  add(message: Exported): void {
    if (message.token <= this.newest) return
    this.newest = message.token
    this.#messages.push(message)
    this.#bytes += sizeOf(message)
    this.#removeWhile(({ token }) => {
      if (this.#bytes <= this.#bytesMax) return false
      this.dropped = token
      return true
    })
  }

  /** Records that the stream has every message up to this token, including any that this member has yet to receive. */
  store(token: bigint): void {
    // A member that has written a message which this one lacks may not have had the inherited ones.
    if (token > this.#inheritedUpTo && this.#hasInherited && !this.#messages.peek().some(each => each.token === token))
      this.#loseInherited()
    if (token > this.stored) this.stored = token
    if (token > this.newest) this.newest = token
    this.#removeWhile(message => message.token <= token)
  }

  /** This member is now in a group whose other members may never have had the messages so far. */
  markInherited(): void {
    this.#inheritedUpTo = this.newest
  }

  /** Returns the oldest messages: at most `count`, stopping once they reach `bytes` bytes. */
  first(count: number, bytes: number): Exported[] {
    const messages = this.#messages.peek(count)
    let end = 0
    for (let left = bytes; end < messages.length && left > 0; end++) left -= sizeOf(messages[end])
    return messages.slice(0, end)
  }

  /** Encodes the backlog for a member that has missed messages. Later changes do not affect the result. */
  snapshot(): Iterable<Uint8Array> {
    return parts(this.stored, this.newest, this.#messages.peek())
  }

  /** Adopts another member's backlog, and keeps the local messages that are newer than it. */
  restore(bytes: Uint8Array): void {
    const [[stored, newest], ...others] = decodeMulti(bytes, { useBigInt64: true }) as Iterable<never> as [
      [stored: bigint, newest: bigint],
      ...[token: bigint, from: string, data: Uint8Array][][],
    ]
    const messages = others.flat().map(([token, from, data]) => ({ token, from, data }))
    if (stored <= this.#inheritedUpTo) this.store(stored)
    // The leader has the backlog of the snapshot, so it will skip whatever that lacks.
    if (this.#hasInherited && !messages.some(({ token }) => token === this.#inheritedUpTo)) this.#loseInherited()
    this.#merge(messages, newest)
    this.store(stored)
  }

  /** Adds the messages of the log, which may precede those that are here. */
  async backfill(messages: AsyncIterable<Exported>, signal: AbortSignal): Promise<void> {
    const logged = new ExportBacklog(this.#bytesMax)
    logged.store(this.stored)
    for await (const message of messages) logged.add(message)
    if (signal.aborted) return
    if (logged.dropped > this.dropped) this.dropped = logged.dropped
    const read = logged.#messages.peek()
    if (read.length > 0)
      this.#merge([...this.#messages.peek().filter(({ token }) => token < read[0].token), ...read], logged.newest)
  }

  /** Forgets the messages that the stream lacks. */
  clear(): void {
    this.#removeWhile(() => true)
    this.newest = this.stored
  }

  get #hasInherited(): boolean {
    return this.#messages.size > 0 && this.#messages.first!.token <= this.#inheritedUpTo
  }

  #loseInherited(): void {
    this.#removeWhile(({ token }) => token <= this.#inheritedUpTo)
    // Otherwise a later `flush` would wait for them.
    if (this.#messages.size === 0) this.newest = this.stored
    this.#onLoss()
  }

  /** Replaces the messages up to the token `newest`. */
  #merge(messages: readonly Exported[], newest: bigint): void {
    const later = this.#messages.peek().filter(({ token }) => token > newest)
    this.#messages = new Fifo([...messages.filter(({ token }) => token > this.stored), ...later])
    this.#bytes = this.#messages.peek().reduce((sum, message) => sum + sizeOf(message), 0)
    if (newest > this.newest) this.newest = newest
  }

  /** Removes messages from the front. */
  #removeWhile(isRemoved: (message: Exported) => boolean): void {
    while (this.#messages.size > 0 && isRemoved(this.#messages.first!)) this.#bytes -= sizeOf(this.#messages.shift()!)
  }
}

function* parts(stored: bigint, newest: bigint, messages: readonly Exported[]): Generator<Uint8Array, undefined> {
  yield encode([stored, newest], { useBigInt64: true })
  for (let i = 0; i < messages.length; i += PART_MESSAGES) {
    const part = messages.slice(i, i + PART_MESSAGES).map(({ token, from, data }) => [token, from, data])
    yield encode(part, { useBigInt64: true })
  }
}
