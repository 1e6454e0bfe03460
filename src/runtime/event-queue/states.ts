import { invariant } from '../../base/errors.js'

/** Where an `EventQueue` is in its life. */
export type QueuePhase =
  /** `join` has not resolved. Events are collected, and no reader gets them. */
  | 'joining'
  | 'open'
  /** The member has left, or the channel is closed. Readers get what is queued, and then a loop ends. */
  | 'ended'
  /** The queue has ended while it was joining. */
  | 'aborted'

const NEXT_PHASES: Record<QueuePhase, readonly QueuePhase[]> = {
  joining: ['open', 'aborted'],
  open: ['ended'],
  ended: [],
  // A member whose transfer has failed can still complete its join while it leaves.
  aborted: ['ended'],
}

/** Who gets the next event of an `EventQueue`. */
export type QueueReader =
  /** The application has never had a listener, and no loop runs. Events wait. */
  | 'nobody'
  | 'listeners'
  /** A `for await` loop. Listeners get nothing meanwhile. */
  | 'loop'
  /** A listener has no room for more. Events wait. */
  | 'pause'

const NEXT_READERS: Record<QueueReader, readonly QueueReader[]> = {
  nobody: ['listeners', 'loop', 'pause'],
  // Once the application has had a listener, events no longer wait for one.
  listeners: ['loop', 'pause'],
  loop: ['nobody', 'listeners'],
  pause: ['nobody', 'listeners'],
}

export function nextPhase(from: QueuePhase, to: QueuePhase): QueuePhase {
  invariant(NEXT_PHASES[from].includes(to), `an event queue that is ${from} is never ${to} next`)
  return to
}

export function nextReader(from: QueueReader, to: QueueReader): QueueReader {
  invariant(NEXT_READERS[from].includes(to), `an event queue never passes from ${from} to ${to}`)
  return to
}
