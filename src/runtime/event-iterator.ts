import type { GroupEvent } from '../base/delivery.js'
import { onIteratorTaken, type Reader, traceBody } from '../base/reader.js'

/** The sequence of events over which an iterator runs. */
export interface Iterated {
  /** The iterator begins. @throws TuttiError if there is another one */
  open(): void
  /** The next event, or null. */
  next(): GroupEvent | null
  /** Whether the event that `next` has returned is the last one so far. */
  isLast(): boolean
  /** Resolves when there may be another event; null: there will be none. */
  more(): Promise<void> | null
  /** The iterator has ended, and the rest of the events is for others. */
  close(): void
}

/**
 * The iterator begins with the first call of `next`. `return` ends it at once, even if it waits, and loses no event. A
 * generator would wait for the next event first.
 */
export function iterate(events: Iterated, reader: Reader): AsyncIterableIterator<GroupEvent> {
  let state: 'new' | 'open' | 'over' = 'new'
  onIteratorTaken(reader, () => state)
  const end = (): void => {
    const wasOpen = state === 'open'
    state = 'over'
    if (wasOpen) events.close()
  }
  const next = async (): Promise<IteratorResult<GroupEvent>> => {
    if (state === 'new') {
      events.open()
      state = 'open'
    }
    while (state === 'open') {
      const event = events.next()
      if (event !== null) return { done: false, value: event }
      const more = events.more()
      if (more === null) end()
      else await more
    }
    return { done: true, value: undefined }
  }
  // Calls of `next` are answered in sequence. The first one takes effect at once, so that listeners receive nothing
  // more.
  let last: Promise<unknown> | null = null
  const iterator: AsyncIterableIterator<GroupEvent> = {
    next: () => {
      // An event that has come already costs one resolved promise.
      const event = state === 'open' && last === null ? events.next() : null
      if (event !== null) {
        const ready = Promise.resolve<IteratorResult<GroupEvent>>({ done: false, value: event })
        return events.isLast() ? traceBody(reader, ready) : ready
      }
      const result = last === null ? next() : last.then(next)
      const done = () => {
        if (last === settled) last = null
      }
      const settled = result.then(done, done)
      last = settled
      return traceBody(reader, result)
    },
    return: async () => {
      end()
      return { done: true, value: undefined }
    },
    [Symbol.asyncIterator]: () => iterator,
  }
  return iterator
}
