import type { Delivery } from '../../base/delivery.js'
import type { MemberContext } from '../context.js'

/** How long messages wait for a reader after the channel was opened, or its iterator has ended. */
const GRACE_MS = 1_000

/** The event queue of a channel, as its discarder sees it. */
export interface Discarded {
  readonly awaitsReader: boolean
  push(batch: Delivery[]): void
  discardUnread(): void
  flush(): void
}

/**
 * Discards the messages of a channel with `receive: false` while nobody reads them. There are two grace periods:
 *
 * - A program may add its listener a little after it has opened the channel. No sender waits for that: the messages are
 *   copied, and more than a window of them ends the period.
 * - A program may read with one iterator after another. It is a reader in between, and senders wait for it.
 */
export class Discarder {
  readonly #events: Discarded
  readonly #context: MemberContext
  #grace: 'opened' | 'iterated' | null = null
  #deadlineMs = 0
  #copiedBytes = 0

  constructor(events: Discarded, context: MemberContext) {
    this.#events = events
    this.#context = context
    this.#beginGrace('opened')
  }

  onIteratorEnd(): void {
    this.#beginGrace('iterated')
  }

  /** Takes messages that have come. Returns false if they are for a reader. */
  take(delivery: Delivery): boolean {
    if (this.#grace === 'opened' && this.#copiedBytes >= this.#context.options.windowBytesMax) this.#endGrace()
    if (this.#grace === 'iterated' || !this.#events.awaitsReader) return false
    if (this.#grace === null) this.#context.unread.consume(delivery)
    else {
      this.#copiedBytes += this.#context.unread.countAsRead(delivery)
      this.#events.push([delivery])
    }
    return true
  }

  #beginGrace(grace: 'opened' | 'iterated'): void {
    this.#grace = grace
    this.#deadlineMs = this.#context.clock.now() + GRACE_MS
    this.#awaitDeadline()
  }

  readonly #awaitDeadline = (): void => {
    const leftMs = this.#deadlineMs - this.#context.clock.now()
    if (leftMs > 0) return this.#context.driver.schedule(leftMs, this.#awaitDeadline)
    this.#endGrace()
    this.#events.flush()
  }

  #endGrace(): void {
    this.#grace = null
    this.#events.discardUnread()
  }
}
