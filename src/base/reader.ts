import { NOTHING } from './async.js'

/** A loop or a callback of the application that takes buffered messages one at a time. `leave` lets it catch up. */
export interface Reader {
  /** What it reads, such as "the subscription 'orders.>'". */
  readonly subject: string
  /**
   * tutti sees the end of a callback. A loop shows that it has finished a message only by asking for the next one. So a
   * generator that nobody reads any more looks like a loop that is still at work.
   */
  readonly isCallback: boolean
  /** Whether it may have yet to finish a message that this member has received. */
  readonly isBehind: boolean
  /** The number of messages that it has not taken. */
  readonly unread: number
  /** Changes whenever it gets further. */
  readonly progress: number
  /** When it last took a message and left none unread. */
  readonly tookLastAtMs: number
}

const RESOLVED = Promise.resolve()
let running: Reader | undefined

const exit = (): void => {
  running = undefined
}

/**
 * Lets `isRunning` recognize the body of the loop that awaits `next`, up to its first `await`. The reactions of a
 * promise run in the order in which they were added, so the body runs between the two microtasks here. They would slow
 * a busy loop down, so pass only a promise that may hold the last buffered message.
 */
export function traceBody<T>(reader: Reader, next: Promise<T>): Promise<T> {
  next.then(() => {
    running = reader
    void RESOLVED.then(exit)
  }, NOTHING)
  return next
}

/** Whether the code that runs now is known to be the body of that reader. */
export const isRunning = (reader: Reader): boolean => reader === running
