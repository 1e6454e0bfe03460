import { once } from 'node:events'
import type { Group, TuttiError } from 'tutti'
import { abortable } from '../../base/async.js'
import { hasCode, isGone } from '../../base/errors.js'
import { type Lease, locksOf } from './locks.js'

/** A member's bid for a leadership or a shard. */
export interface Candidacy {
  /** The name of the lock. */
  readonly name: string
  /** Names the work in warnings, such as "the work of the leader mailer". */
  readonly subject: string
  readonly signal: AbortSignal | undefined
  readonly primaryOnly: boolean | undefined
  work(lease: Lease): unknown
}

/** Runs the work whenever this member gets the lock, until the signal aborts or the member leaves. */
export async function campaign(group: Group, candidacy: Candidacy): Promise<void> {
  const { name, signal, primaryOnly } = candidacy
  const isOver = () => signal?.aborted || group.signal.aborted
  while (!isOver()) {
    try {
      const locks = await abortable(locksOf(group), signal)
      await locks.call(name, lease => lead(group, candidacy, lease), signal, primaryOnly)
    } catch (error) {
      // The member no longer waits for the lock.
      if (!(isOver() && isInterruption(error))) throw error
    }
  }
}

async function lead(group: Group, { work, subject }: Candidacy, lease: Lease): Promise<void> {
  const { signal } = lease
  try {
    await work(lease)
  } catch (error) {
    const isAbort = error === signal.reason || (error instanceof Error && error.name === 'AbortError')
    if (!signal.aborted || !(isAbort || isInterruption(error))) throw error
    // The member stays a candidate after an exclusion, but what the work meant to save may be lost.
    if (!isAbort && isInterruption(error) && error.code !== 'ERR_TUTTI_ABORTED')
      group.internals.warn(error.code, `${subject} has failed after its lease ended: ${error.message}`)
  }
  if (!signal.aborted) await once(signal, 'abort')
}

/** The errors with which calls fail when a lease ends. */
const isInterruption = (error: unknown): error is TuttiError =>
  isGone(error) || hasCode(error, 'ERR_TUTTI_ABORTED', 'ERR_TUTTI_LEAVE_TIMEOUT')
