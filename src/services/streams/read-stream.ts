import { Readable } from 'node:stream'
import { onAbort } from '../../base/async.js'
import { AsyncScope } from '../../base/async-scope.js'
import { messageOf, optionError, TuttiError } from '../../base/errors.js'
import type { ClockPort } from '../../base/ports.js'
import type { Member } from '../../base/types.js'
import type { ChannelId } from '../../wire/channel-id.js'
import { REPORTS_PER_WINDOW, type StreamReport } from './messages.js'
import type { StreamMeta } from './meta.js'

/** Unread chunks are joined up to this size, because their objects would take more memory than their bytes. */
const JOINED_BYTES_MAX = 4_096
/** A slow reader reports after this time too, so that the sender can tell it from a stuck one. */
const REPORT_MS = 500

/** @internal What a reader needs of its member. */
export interface ReaderLink {
  readonly id: number
  readonly channel: ChannelId
  readonly windowBytes: number
  readonly clock: ClockPort
  /** Aborts when the member is about to leave its view. */
  readonly leaving: AbortSignal
  report(report: StreamReport): void
  /** The stream has failed, and has no listener for that. */
  onUnheardError(error: TuttiError): void
}

/** The bytes that another member writes to `createWriteStream`. It ends only after all of them, and fails otherwise. */
export class GroupReadStream extends Readable {
  readonly from: Member
  /** The sender's first argument of `createWriteStream`. */
  readonly meta: StreamMeta
  readonly #link: ReaderLink
  /** Chunks that have arrived, and are not in the buffer of the Readable yet. */
  #chunks: Buffer[] = []
  #arrivedBytes = 0
  #readBytes = 0
  #reportedBytes = 0
  #reportedAtMs: number
  #isWhole = false
  #isWanted = false
  /** Number of the promises of `waitUntil` that have not settled. */
  #unsettled = 0
  /** The promises of the listeners that are still running. */
  readonly #listening = new Set<PromiseLike<unknown>>()
  /** The last report has been sent to the sender. */
  #isOver = false

  /** @internal */
  constructor(from: Member, meta: StreamMeta, link: ReaderLink) {
    super()
    this.from = from
    this.meta = meta
    this.#link = link
    this.#reportedAtMs = link.clock.now()
    new AsyncScope().adopt(this)
    // A listener for 'end' may still call `waitUntil`.
    this.once('end', () => queueMicrotask(() => this.#reportIfDone()))
  }

  /**
   * Makes the sender wait for `work` too, such as storing the bytes. If it rejects, the stream is destroyed, and the
   * sender sees this member as 'failed'. Call it before the stream ends. Settles as `work` does.
   */
  async waitUntil<T>(work: PromiseLike<T>): Promise<T> {
    if (typeof work?.then !== 'function') throw optionError('waitUntil takes a promise')
    const isLate = this.#isOver && this.readableEnded
    this.#unsettled++
    try {
      const result = await work
      if (isLate) throw optionError('waitUntil came after the end, so the sender has not waited')
      return result
    } catch (error) {
      this.refuse(error)
      throw error
    } finally {
      this.#unsettled--
      this.#reportIfDone()
    }
  }

  /**
   * @internal Makes the sender wait for an async listener, which may fail after the last byte. The wait ends when this
   * member leaves, because the listener itself may await that.
   */
  waitForListener(running: PromiseLike<unknown>): void {
    const end = (): void => {
      detach()
      this.#listening.delete(running)
      this.#reportIfDone()
    }
    const detach = onAbort(this.#link.leaving, end)
    this.#listening.add(running)
    running.then(end, end)
  }

  /** @internal */
  get channel(): ChannelId {
    return this.#link.channel
  }

  /** @internal Returns false if the sender has broken the protocol. */
  onChunk(offset: number, chunk: Uint8Array): boolean {
    if (offset !== this.#arrivedBytes) return this.#failBroken('a part of it is missing')
    this.#arrivedBytes += chunk.length
    if (this.#arrivedBytes > this.#reportedBytes + this.#link.windowBytes)
      return this.#failBroken('it exceeds its window')
    const last = this.#chunks.at(-1)
    if (last !== undefined && last.length + chunk.length <= JOINED_BYTES_MAX)
      this.#chunks[this.#chunks.length - 1] = Buffer.concat([last, chunk])
    else if (chunk.length > 0) this.#chunks.push(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    this.#pump()
    return true
  }

  /** @internal Returns false if the sender has broken the protocol. */
  onEnd(length: number): boolean {
    if (length !== this.#arrivedBytes) return this.#failBroken('a part of it is missing')
    this.#isWhole = true
    this.#pump()
    return true
  }

  /**
   * @internal The rest will not arrive. Another member can cause that at any time, so it never crashes this process.
   */
  fail(error: TuttiError): void {
    if (this.destroyed) return
    this.prependOnceListener('error', () => this.listenerCount('error') > 0 || this.#link.onUnheardError(error))
    this.destroy(error)
  }

  /** @internal The application has failed to process the stream, and has that error already. */
  refuse(error: unknown): void {
    this.#reportLast(['failed', this.#link.id, messageOf(error)])
    this.destroy()
  }

  /** @internal */
  override _read(): void {
    this.#isWanted = true
    this.#pump()
  }

  /** @internal */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const { id } = this.#link
    this.#chunks = []
    if (!this.readableEnded) this.#reportLast(error ? ['failed', id, messageOf(error)] : ['discarded', id])
    done(error)
  }

  #pump(): void {
    while (this.#isWanted && !this.destroyed && (this.#chunks.length > 0 || this.#isWhole)) {
      const chunk = this.#chunks.shift() ?? null
      this.#isWanted = false
      if (chunk === null) return void this.push(null)
      this.#read(chunk.length)
      if (this.push(chunk)) this.#isWanted = true
    }
  }

  #read(bytes: number): void {
    this.#readBytes += bytes
    const nowMs = this.#link.clock.now()
    const isLittle = this.#readBytes - this.#reportedBytes < this.#link.windowBytes / REPORTS_PER_WINDOW
    if (isLittle && nowMs < this.#reportedAtMs + REPORT_MS) return
    this.#reportedAtMs = nowMs
    this.#reportedBytes = this.#readBytes
    this.#link.report(['read', this.#link.id, this.#readBytes])
  }

  #reportIfDone(): void {
    if (this.readableEnded && this.#unsettled + this.#listening.size === 0) this.#reportLast(['done', this.#link.id])
  }

  #reportLast(report: StreamReport): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#link.report(report)
  }

  #failBroken(why: string): false {
    this.fail(new TuttiError('ERR_TUTTI_STREAM', `the stream of ${this.from.name} is incomplete: ${why}`))
    return false
  }
}
