import { inspect } from 'node:util'
import type { Channel } from 'tutti'
import { aborted, NOTHING, onAbort } from '../../base/async.js'
import { type Reader, traceBody } from '../../base/reader.js'
import { cursorOf, suffixOf } from '../../services/feed/cursor.js'
import type { Entry } from '../../services/feed/messages.js'
import type { Tailer, TailerOrigin } from '../../services/feed/tailer.js'
import { ValueReader } from '../../services/msgpack/reader.js'
import { checkOrigin } from './origin.js'
import type { CursorMessage, CursorSubscription, HistoryOptions } from './types.js'

type Result = IteratorResult<CursorMessage, undefined>

const DONE: Result = Object.freeze({ done: true, value: undefined })

/** A subscription with the option `from`. It does not read the bus's channel, so it cannot hold that channel up. */
export class LogSubscription implements CursorSubscription, Reader {
  readonly kind = 'subscription'
  readonly subject: string
  readonly isCallback: boolean
  readonly dropped = 0
  /** The messages that it does not take stay in the logs, so `leave` loses none. */
  readonly unread = 0
  readonly backlog = 0
  progress = 0
  tookLastAtMs = 0
  readonly #pattern: string
  readonly #origin: TailerOrigin
  readonly #tailMax: number | undefined
  /** Resolves when it is open or closed. */
  readonly #opening = Promise.withResolvers<void>()
  readonly #cleanups: (() => void)[]
  /** Undefined while the member is joining. */
  #open: { readonly channel: Channel; readonly tailer: Tailer } | undefined
  /** The calls of `next` that wait, and the last one of them. */
  #waiting = 0
  #lastWait: Promise<unknown> = Promise.resolve()
  #isIterated = false
  #isClosed = false
  /** The error with which the next call of `next` rejects. */
  #error: unknown
  #suffix = { tag: 0, text: '' }

  constructor(pattern: string, options: HistoryOptions & { readonly callback?: unknown }, onClosed: () => void) {
    const { from, highWaterMark, callback, signal } = options
    this.subject = `the subscription ${inspect(pattern)}`
    this.isCallback = callback !== undefined
    this.#pattern = pattern
    this.#origin = checkOrigin(from)
    this.#tailMax = highWaterMark
    this.#cleanups = [onClosed, onAbort(signal, () => this.fail(aborted(signal!)))]
  }

  get cursor(): string | undefined {
    const origin = this.#origin
    const position = this.#open?.tailer.position ?? (typeof origin === 'object' && 'tag' in origin ? origin : undefined)
    return position && cursorOf(position)
  }

  get isBusy(): boolean {
    return this.#isIterated && this.progress > 0 && this.#waiting === 0
  }

  get isBehind(): boolean {
    return this.isBusy || (this.#isIterated && this.#waiting > 0 && this.#open?.tailer.hasUntaken === true)
  }

  /** @throws TuttiError if the group has no logs */
  open(channel: Channel): void {
    const { feed, readers } = channel.group.internals
    const selection = { channel: channel.channelId, bus: { name: channel.name, pattern: this.#pattern } }
    const tailer = feed.follow(selection, this.#origin, this.#tailMax)
    this.#open = { channel, tailer }
    this.#cleanups.push(
      readers.add(() => [this]),
      // A member that leaves waits for the message in the loop, but not until the loop has read a long past.
      channel.group.internals.beforeLeaving(() => void (tailer.isLive || tailer.close())),
    )
    this.#opening.resolve()
  }

  next(): Promise<Result> {
    const open = this.#open
    // A loop that always finds a message would never let the event loop run.
    const isSpent = open?.channel.group.internals.budget.spend() ?? false
    const result = this.#waiting === 0 && !isSpent ? this.#take() : undefined
    if (result !== undefined && result !== DONE) return Promise.resolve(result)
    this.#waiting++
    const next = this.#lastWait.then(() => this.#wait(isSpent))
    this.#lastWait = next.catch(NOTHING)
    return traceBody(this, next)
  }

  async return(): Promise<Result> {
    this.close()
    return DONE
  }

  fail(error: unknown): void {
    if (!this.#isClosed) this.#error = error
    this.close()
  }

  close(): void {
    this.#isClosed = true
    this.#isIterated = false
    this.#open?.tailer.close()
    this.#opening.resolve()
    for (const cleanup of this.#cleanups.splice(0)) cleanup()
  }

  [Symbol.asyncIterator](): this {
    this.#isIterated = !this.#isClosed
    return this
  }

  [Symbol.dispose](): void {
    this.close()
  }

  async #wait(isSpent: boolean): Promise<Result> {
    try {
      if (this.#open === undefined) await this.#opening.promise
      else if (isSpent) await this.#open.channel.group.internals.budget.renewed()
      let result = this.#take()
      for (; result === undefined; result = this.#take()) await this.#open!.tailer.changed()
      const error = this.#error
      this.#error = undefined
      if (error !== undefined) throw error
      this.tookLastAtMs = this.#open?.channel.group.internals.clock.now() ?? 0
      return result
    } finally {
      this.#waiting--
    }
  }

  /** Returns undefined if the reader has to wait. */
  #take(): Result | undefined {
    if (this.#isClosed) return DONE
    if (this.#open === undefined) return undefined
    const { channel, tailer } = this.#open
    try {
      for (let entry = tailer.shift(); entry !== undefined; entry = tailer.shift()) {
        const value = this.#messageOf(entry, tailer)
        this.progress++
        if (value !== undefined) return { done: false, value }
        channel.countMalformed()
      }
      if (!tailer.isEnded) return undefined
      this.close()
    } catch (error) {
      this.fail(error)
    }
    return DONE
  }

  /** Undefined if the message is malformed. */
  #messageOf({ tag, index, source, bytes, start, end }: Entry, { selector }: Tailer): CursorMessage | undefined {
    if (tag !== this.#suffix.tag) this.#suffix = { tag, text: suffixOf(tag) }
    try {
      const { topic, head } = selector.topicOf(bytes, start, end - start)
      const data = new ValueReader(bytes, 'buffer', start + head.length, end).readAll()
      return { topic: topic as string, data, from: source.from, retained: false, cursor: index + this.#suffix.text }
    } catch {
      return undefined
    }
  }
}
