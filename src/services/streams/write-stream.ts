import { Writable } from 'node:stream'
import { aborted, onAbort } from '../../base/async.js'
import { AsyncScope } from '../../base/async-scope.js'
import { messageOf } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { ChannelId } from '../../wire/channel-id.js'
import { REPORTS_PER_WINDOW, type StreamPart, type StreamReport } from './messages.js'
import type { StreamMeta } from './meta.js'
import { Receivers, type StreamReceiver } from './receivers.js'

export interface StreamOptions {
  /** Destroys the stream with ERR_TUTTI_ABORTED. */
  signal?: AbortSignal | undefined
}

/** Nothing overtakes a message that is partly sent, so a larger chunk would delay the member's other messages. */
const CHUNK_BYTES_MAX = 32_768
const ALL = Number.POSITIVE_INFINITY

type Done = (error?: Error | null) => void

/** @internal What a writer needs of its member. */
export interface WriterLink {
  readonly id: number
  readonly channel: ChannelId
  readonly windowBytes: number
  /** Largest chunk that fits into a message. */
  readonly chunkBytesMax: number
  /** Resolves when the message is on its way. */
  send(part: StreamPart): Promise<unknown>
  nextTurn(): Promise<void>
  /** The writer begins to wait for its receivers. */
  onWait(): void
  /** Whether all members hold what the writer had sent when it began to wait. */
  hasArrived(): boolean
  onClosed(): void
}

/**
 * A stream of bytes to the other members of one view. It finishes when each of them has read or discarded it. If one of
 * them fails or leaves instead, the stream fails once the others are done.
 */
export class GroupWriteStream extends Writable {
  readonly meta: StreamMeta
  /** @internal Called when `receivers` may have changed. */
  onReceivers = (): void => {}
  /** @internal All bytes are written and no receiver is reading, so `receivers` is final. */
  isConcluded = false
  readonly #link: WriterLink
  readonly #detach: () => void
  /** Null until this member has delivered the beginning of the stream, whose view has the receivers. */
  #receivers: Receivers | null = null
  /** Reports that arrived before the receivers were known. */
  readonly #early: [Member, StreamReport][] = []
  #sentBytes = 0
  /** Bytes that nobody needed, since the event loop last ran. */
  #skippedBytes = 0
  /** The writer continues when every receiver has read this many bytes. */
  #awaited: { readonly bytes: number; readonly resume: () => void } | null = null

  /** @internal */
  constructor(meta: StreamMeta, link: WriterLink, signal: AbortSignal | undefined) {
    super({ highWaterMark: 2 * CHUNK_BYTES_MAX })
    this.meta = meta
    this.#link = link
    new AsyncScope().adopt(this)
    this.#detach = onAbort(signal, () => this.destroy(aborted(signal!)))
  }

  /** The other members of the view in which the stream has started, as they are now. Empty until then. */
  get receivers(): StreamReceiver[] {
    return this.#receivers?.all ?? []
  }

  /** Number of bytes that are on their way, or that no receiver needs. */
  get bytesWritten(): number {
    return this.#sentBytes
  }

  /** @internal */
  get channel(): ChannelId {
    return this.#link.channel
  }

  /** @internal The receivers for which the writer waits now. */
  get awaited(): StreamReceiver[] {
    return this.#awaited === null ? [] : (this.#receivers?.behind(this.#awaited.bytes) ?? [])
  }

  /** @internal Like `awaited`, but empty while the network causes the wait. */
  get laggards(): StreamReceiver[] {
    return this.#awaited !== null && this.#link.hasArrived() ? this.awaited : []
  }

  /** @internal Stops waiting for a receiver, which counts as 'failed'. Its reader fails once it is a window behind. */
  drop(receiver: Member, reason: string): void {
    this.onReport(receiver, ['failed', this.#link.id, reason])
  }

  /** @internal */
  onStarted(receivers: readonly Member[]): void {
    this.#receivers = new Receivers(receivers)
    for (const [from, report] of this.#early.splice(0)) this.onReport(from, report)
    this.#resumeIfRead()
  }

  /** @internal */
  onReport(from: Member, report: StreamReport): void {
    if (this.#receivers === null) return void this.#early.push([from, report])
    this.#receivers.onReport(from, report, this.#sentBytes)
    this.#resumeIfRead()
  }

  /** @internal See `Receivers.keep`. */
  keep(stayed: ReadonlySet<string>): void {
    this.#receivers?.keep(stayed)
    this.#resumeIfRead()
  }

  /** @internal */
  override _writev(chunks: { chunk: Buffer }[], done: Done): void {
    const bytes = chunks.length === 1 ? chunks[0].chunk : Buffer.concat(chunks.map(({ chunk }) => chunk))
    this.#settle(this.#send(bytes), done)
  }

  /** @internal */
  override _final(done: Done): void {
    this.#settle(this.#finish(), done)
  }

  /** @internal */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#detach()
    this.#link.onClosed()
    this.#awaited?.resume()
    this.#awaited = null
    // Also after the end, which may be lost with this member's view. If the send fails, the receivers' next view lacks
    // the member.
    if (!this.writableFinished) this.#link.send(['abort', this.#link.id, error ? messageOf(error) : '']).catch(() => {})
    done(error)
  }

  /** Outside of the promise, so that an error of the application's callback is not taken for one of the stream. */
  #settle(work: Promise<void>, done: Done): void {
    work.then(
      () => queueMicrotask(() => done(this.destroyed ? (this.errored ?? destroyed()) : null)),
      error => queueMicrotask(() => done(error)),
    )
  }

  async #send(bytes: Buffer): Promise<void> {
    const { id, windowBytes, chunkBytesMax } = this.#link
    const step = Math.min(CHUNK_BYTES_MAX, chunkBytesMax, Math.floor(windowBytes / REPORTS_PER_WINDOW))
    for (let at = 0; at < bytes.length; at += step) {
      const chunk = new Uint8Array(bytes.buffer, bytes.byteOffset + at, Math.min(step, bytes.length - at))
      await this.#untilRead(this.#sentBytes + chunk.length - windowBytes)
      if (this.destroyed) return
      const offset = this.#sentBytes
      this.#sentBytes += chunk.length
      if (this.#receivers!.isAnyBehind(ALL)) await this.#link.send(['data', id, offset, chunk])
      else await this.#skip(chunk.length)
    }
  }

  /** Without a receiver no window closes, and a synchronous source would keep the event loop from running. */
  async #skip(bytes: number): Promise<void> {
    this.#skippedBytes += bytes
    if (this.#skippedBytes < this.#link.windowBytes) return
    this.#skippedBytes = 0
    await this.#link.nextTurn()
  }

  async #finish(): Promise<void> {
    await this.#untilRead(0)
    if (this.destroyed) return
    await this.#link.send(['end', this.#link.id, this.#sentBytes])
    await this.#untilRead(ALL)
    if (this.destroyed) return
    this.isConcluded = true
    const { failure } = this.#receivers!
    if (failure !== null) throw failure
  }

  /** Waits until the stream has started and every receiver has read that many bytes, or until it is destroyed. */
  #untilRead(bytes: number): Promise<void> | undefined {
    if (this.destroyed || this.#receivers?.isAnyBehind(bytes) === false) return undefined
    this.#link.onWait()
    return new Promise(resume => {
      this.#awaited = { bytes, resume }
    })
  }

  #resumeIfRead(): void {
    this.onReceivers()
    if (this.#awaited === null || this.#receivers?.isAnyBehind(this.#awaited.bytes) !== false) return
    this.#awaited.resume()
    this.#awaited = null
  }
}

const destroyed = (): Error =>
  Object.assign(new Error('the stream was destroyed before this write was sent'), { code: 'ERR_STREAM_DESTROYED' })
