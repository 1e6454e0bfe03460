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

/** @internal */
export const sizeOf = ({ data }: Exported): number => data.length + OVERHEAD_BYTES

/** The backlog may lack the messages after one token, and up to another. */
export interface Hole {
  readonly after: bigint
  readonly upTo: bigint
}

/** What a group with logs adds to the head of a snapshot. A checkpoint from before 0.11 lacks it. */
type LoggedHead = [holeAfter: bigint, holeUpTo: bigint, lost: bigint, seen: bigint, written: bigint]
type Head = [stored: bigint, newest: bigint, ...(LoggedHead | [])]

const NO_HOLE: Hole = { after: 0n, upTo: 0n }
const min = (a: bigint, b: bigint): bigint => (a < b ? a : b)
const max = (a: bigint, b: bigint): bigint => (a > b ? a : b)

/**
 * The messages that are not yet known to be in the stream, in total order. Every member keeps them, so that any member
 * can take over the export. Those for which there is no room leave a hole. With logs, the writer reads the hole from
 * the servers' history. Without logs, it skips the hole.
 */
export class ExportBacklog {
  /** Every message up to this token is in the stream. */
  stored = 0n
  /** Token of the last message that the stream has confirmed. It is below `stored` if the writer has passed a hole. */
  written = 0n
  /** Token of the last message that was added here or at another member. */
  newest = 0n
  /** With logs: the writer has last skipped messages up to this token. */
  lost = 0n
  #hole = NO_HOLE
  /** The last restored snapshot accounts for all messages up to this token. */
  #restoredUpTo = 0n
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

  /** Undefined if the backlog has every message that the stream lacks. */
  get hole(): Hole | undefined {
    const { after, upTo } = this.#hole
    return upTo > this.stored ? { after: max(after, this.stored), upTo } : undefined
  }

  /** Adds the next message. If there is no room, removes the oldest ones. */
  add(message: Exported): void {
    if (message.token <= this.newest) return
    this.newest = message.token
    this.#messages.push(message)
    this.#bytes += sizeOf(message)
    this.#removeWhile(({ token }) => {
      if (this.#bytes <= this.#bytesMax) return false
      this.#widenHole({ after: token - 1n, upTo: token })
      return true
    })
  }

  /** Records that the stream has every message up to this token, including any that this member has yet to receive. */
  store(token: bigint): void {
    this.written = max(this.written, token)
    this.pass(token)
  }

  /** Like `store`, but the token need not be that of a message in the stream. */
  pass(token: bigint): void {
    // A member that has written a message which this one lacks may not have had the inherited ones.
    if (token > this.#inheritedUpTo && this.#hasInherited && !this.#messages.peek().some(each => each.token === token))
      this.#loseInherited()
    if (token > this.stored) this.stored = token
    if (token > this.newest) this.newest = token
    this.#removeWhile(message => message.token <= token)
  }

  /** Like `pass`, but the stream lacks some of these messages for good. */
  skip(token: bigint): void {
    if (token > this.stored) this.lost = token
    this.pass(token)
  }

  /** This member is now in a group whose other members may never have had the messages so far. */
  markInherited(): void {
    this.#inheritedUpTo = this.newest
  }

  /** Returns the oldest messages up to a token: at most `count`, stopping once they reach `bytes` bytes. */
  first(count: number, bytes: number, upTo: bigint = this.newest): Exported[] {
    const messages = this.#messages.peek(count).filter(({ token }) => token <= upTo)
    let end = 0
    for (let left = bytes; end < messages.length && left > 0; end++) left -= sizeOf(messages[end])
    return messages.slice(0, end)
  }

  /**
   * Encodes the backlog for a member that has missed messages. Later changes do not affect the result.
   * @param seen  with logs: the token of the last message of any channel that this member has received
   */
  snapshot(seen?: bigint): Iterable<Uint8Array> {
    const { after, upTo } = this.#hole
    const logged: LoggedHead | [] = seen === undefined ? [] : [after, upTo, this.lost, seen, this.written]
    return parts([this.stored, this.newest, ...logged], this.#messages.peek())
  }

  /** Adopts another member's backlog, and keeps the local messages that are newer than it. */
  restore(bytes: Uint8Array, isLogged = false): void {
    const [[stored, newest, ...logged], ...others] = decodeMulti(bytes, { useBigInt64: true }) as Iterable<never> as [
      Head,
      ...[token: bigint, from: string, data: Uint8Array][][],
    ]
    const messages = others.flat().map(([token, from, data]) => ({ token, from, data }))
    if (stored <= this.#inheritedUpTo) this.store(stored)
    // The leader has the backlog of the snapshot, so it will skip whatever that lacks.
    if (this.#hasInherited && !messages.some(({ token }) => token === this.#inheritedUpTo)) this.#loseInherited()
    this.#merge(messages, newest)
    this.store(stored)
    if (!isLogged) return
    const [after, upTo, lost, seen, written] = logged.length === 0 ? this.#guessHead(stored, newest, messages) : logged
    const own = this.#hole
    this.#hole = { after, upTo }
    this.#widenHole({ after: max(own.after, newest), upTo: own.upTo })
    this.lost = max(this.lost, lost)
    this.written = written
    this.#restoredUpTo = max(newest, seen)
  }

  /**
   * Adds the messages of the log, which may precede those that are here.
   * @param trimmed  the log was trimmed up to this token after the restored snapshot had been taken, or 0n
   */
  async backfill(messages: AsyncIterable<Exported>, trimmed: bigint, signal: AbortSignal): Promise<void> {
    const logged = new ExportBacklog(this.#bytesMax)
    logged.store(this.stored)
    for await (const message of messages) logged.add(message)
    if (signal.aborted) return
    this.#widenHole({ after: this.#restoredUpTo, upTo: trimmed })
    this.#widenHole(logged.#hole)
    const read = logged.#messages.peek()
    if (read.length > 0)
      this.#merge([...this.#messages.peek().filter(({ token }) => token < read[0].token), ...read], logged.newest)
  }

  /** Forgets the messages that the stream lacks. */
  clear(): void {
    this.#removeWhile(() => true)
    this.newest = this.stored
    this.#hole = NO_HOLE
    this.#restoredUpTo = 0n
  }

  /** One hole covers all, so it can include messages that are here. */
  #widenHole({ after, upTo }: Hole): void {
    if (upTo <= after || upTo <= this.stored) return
    const known = this.hole ?? { after, upTo }
    this.#hole = { after: min(after, known.after), upTo: max(upTo, known.upTo) }
    this.newest = max(this.newest, upTo)
  }

  /** A snapshot from before 0.11 does not tell whether it has a hole. It may have one if it is full. */
  #guessHead(stored: bigint, newest: bigint, messages: readonly Exported[]): LoggedHead {
    const sizes = messages.map(sizeOf)
    const room = sizes.reduce((left, size) => left - size, this.#bytesMax)
    if (messages.length === 0) return [0n, newest, 0n, 0n, stored]
    return [0n, sizes.some(size => size > room) ? messages[0].token - 1n : 0n, 0n, 0n, stored]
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

function* parts(head: Head, messages: readonly Exported[]): Generator<Uint8Array, undefined> {
  yield encode(head, { useBigInt64: true })
  for (let i = 0; i < messages.length; i += PART_MESSAGES) {
    const part = messages.slice(i, i + PART_MESSAGES).map(({ token, from, data }) => [token, from, data])
    yield encode(part, { useBigInt64: true })
  }
}
