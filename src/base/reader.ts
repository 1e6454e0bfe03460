import { NOTHING } from './async.js'
import type { UnreadStats } from './types.js'

/** A loop that has taken nothing for this time may be waiting for its own unread messages, and gets to read ahead. */
export const STALL_MS = 100
/** What a loop awaits is rejected after its unread messages have held it up for this time. */
export const READER_STUCK_MS = 5_000

/** For the warnings about a subscription in a group with logs. */
export const FROM_ADVICE = 'A subscription with the option `from` misses nothing, and holds nobody up'

/** A loop or a callback of the application that takes buffered messages one at a time. `leave` lets it catch up. */
export interface Reader extends Pick<UnreadStats, 'kind' | 'subject'> {
  /**
   * tutti sees the end of a callback. A loop shows that it has finished a message only by asking for the next one. So a
   * generator that nobody reads any more looks like a loop that is still at work.
   */
  readonly isCallback: boolean
  /** Whether it may have yet to finish a message that this member has received. */
  readonly isBehind: boolean
  /** The number of messages that it has not taken. */
  readonly unread: number
  /**
   * The part of `unread` that waits for this reader itself, and not behind another one. It is 0 once no further message
   * can come, so that the member does not keep a reader that the application has dropped.
   */
  readonly backlog: number
  /** Whether a loop or a callback has taken something, and has not asked for more. */
  readonly isBusy: boolean
  /** Changes whenever it gets further. */
  readonly progress: number
  /** When it last took a message and left none unread. */
  readonly tookLastAtMs: number
  /** The group has excluded its member for reading too slowly. */
  onExcludedAsSlow?(): void
}

const RESOLVED = Promise.resolve()
let running: Reader | undefined

const exit = (): void => {
  running = undefined
}

/**
 * Lets `isRunning` recognize the body of the loop that awaits `next`, up to its first `await`. The reactions of a
 * promise run in the order in which they were added, so the body runs between the two reactions here. They would slow
 * a busy loop down, so pass only a promise that may hold the last buffered message.
 */
export function traceBody<T>(reader: Reader, next: Promise<T>): Promise<T> {
  next.then(() => {
    running = reader
  }, NOTHING)
  // The loop adds its reaction first. A microtask of `exit` alone would come behind unrelated ones, such as the result
  // of the `publish` that has sent this message.
  void RESOLVED.then(() => next.then(exit, NOTHING))
  return next
}

/** Whether the code that runs now is known to be the body of that reader. */
export const isRunning = (reader: Reader): boolean => reader === running

const streamed = new WeakSet<Reader>()

/**
 * Lets `feedsStream` tell a loop from a stream such as `Readable.from(subscription)`. `for await` calls `next` as soon
 * as it has the iterator. A stream waits until something reads from it.
 * @param asked  changes with a call of `next`
 */
export function onIteratorTaken(reader: Reader, asked: () => unknown): void {
  const before = asked()
  process.nextTick(() => (asked() === before ? streamed.add(reader) : streamed.delete(reader)))
}

/** Whether the application reads through a stream, which it may pause on purpose. */
export const feedsStream = (reader: Reader): boolean => streamed.has(reader)
