import type { Channel } from 'tutti'
import type { MemberGap, TokenRange } from '../../services/feed/gaps.js'
import type { Entry } from '../../services/feed/messages.js'
import type { KnownTopic } from '../../services/feed/selector.js'
import type { Tailer } from '../../services/feed/tailer.js'
import type { Publication } from './backlog.js'

/** One subscription, or the subscribers of a bus. */
export interface LaggingReader {
  readonly pattern: string
  isGone(): boolean
  hasRoom(): boolean
  take(publication: Publication): void
}

/** The live messages of the bus. */
export interface LiveChannel {
  readonly channel: Channel
  /** The token up to which the channel has been read. */
  readToken(): number
  /** Leaves the channel unread until the returned function is called. */
  pause(): () => void
}

/**
 * Gives a reader its messages from the history, at the reader's own pace, until it has reached the place of the
 * channel. The live copies pass it meanwhile, so it holds nobody up.
 */
export class GapFill {
  /** Undefined once the reader lacks more than this gap. */
  gap: MemberGap | undefined
  readonly #live: LiveChannel
  readonly #reader: LaggingReader
  #wake: (() => void) | undefined
  #resume: (() => void) | undefined

  constructor(live: LiveChannel, reader: LaggingReader, gap: MemberGap) {
    this.#live = live
    this.#reader = reader
    this.gap = gap
  }

  /**
   * @param isPlainOnly  the reader gets the retained values in place of the retained messages of the range
   * @param onCurrent  called before the channel's next message, which is the reader's next one. It is not called if the
   *   reader has gone or this member has closed
   * @throws TuttiError if the history lacks a message
   */
  async run({ after, until }: TokenRange, isPlainOnly: boolean, onCurrent: () => void): Promise<void> {
    // Even an empty gap must not end within the event of its view, which restarts the readers that are not held.
    await Promise.resolve()
    if (isPlainOnly) await this.#read(after, until)
    await this.#read(isPlainOnly ? until : after, undefined, onCurrent)
  }

  /** The reader may have room again, or may have gone. */
  wake(): void {
    this.#wake?.()
  }

  /** @param plainUntil  it reads only plain messages, up to this token */
  async #read(after: number, plainUntil: number | undefined, onEnd?: () => void): Promise<void> {
    const reader = this.#reader
    const { channelId, name, group } = this.#live.channel
    const { budget, feed } = group.internals
    // The voters sync every message while a tailer is open, so a hung reader opens none.
    while (!reader.hasRoom() && !reader.isGone()) await this.#sleep()
    if (reader.isGone()) return
    const bus = plainUntil === undefined ? { bus: { name, pattern: reader.pattern } } : {}
    const tailer = feed.follow({ channel: channelId, ...bus }, { token: after })
    try {
      for (let token = after; !reader.isGone();) {
        const until = plainUntil ?? this.#live.readToken()
        if (token >= until) return onEnd?.()
        if (!reader.hasRoom()) {
          this.#holdChannel(false)
          await this.#sleep()
          continue
        }
        const entry = tailer.shift()
        if (entry !== undefined) {
          token = entry.source.tokenBase + entry.index
          if (token <= until) this.#deliver(entry, tailer)
          if (token >= until) return onEnd?.()
          if (budget.spend()) await budget.renewed()
        } else if (tailer.isCurrent && !tailer.hasUntaken) return onEnd?.()
        else {
          if (tailer.isEnded) return
          // The tailer has only durable messages, so it would never reach a channel that keeps moving.
          this.#holdChannel(tailer.isCurrent)
          await this.#sleep(tailer.changed())
        }
      }
    } finally {
      tailer.close()
      this.#holdChannel(false)
    }
  }

  #holdChannel(isHeld: boolean): void {
    const resume = this.#resume
    this.#resume = isHeld ? (resume ?? this.#live.pause()) : undefined
    if (!isHeld) resume?.()
  }

  #deliver({ bytes, start, end, source }: Entry, { selector }: Tailer): void {
    let known: KnownTopic
    try {
      known = selector.topicOf(bytes, start, end - start)
    } catch {
      return this.#live.channel.countMalformed()
    }
    const topic = known.topic as string
    this.#reader.take({ topic, value: bytes, start: start + known.head.length, end, from: source.from })
  }

  #sleep(until?: Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = resolve
    void until?.then(resolve)
    return promise
  }
}
