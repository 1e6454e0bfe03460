import { once } from 'node:events'
import { type Group, TuttiError } from 'tutti'
import { abortable, checkSignal } from '../async.js'
import { warnOfUnknownOptions } from '../unknown-options.js'
import { checkFunction, checkKey } from './arguments.js'
import type { Lease, LockOptions } from './lock.js'
import { locksOf } from './locks.js'
import { checkPrimaryOnly, warnOfBothSides } from './primary-side.js'

export type { Lease }

const OPTIONS = new Set(['signal', 'primaryOnly'])

/**
 * Calls `work` at one member of the group: the first one that has called `leader` with this name. When that member is
 * gone, the next one follows. The leader holds the lock with this name.
 *
 * `work` has to stop when the signal of its lease aborts. The next member follows when `work` has settled, or when this
 * member is out of the group.
 * - If `work` returns earlier, this member remains the leader. So `work` can start a timer or a server, and return.
 * - If `work` throws, the next member follows, and the promise rejects with the error. This member does not lead again.
 * - After a partition or an exclusion, this member waits for its turn again.
 *
 * Resolves when `signal` has aborted or this member has left, and `work` has settled.
 */
export async function leader(
  joining: Group | Promise<Group>,
  name: string,
  work: (lease: Lease) => unknown,
  options: LockOptions = {},
): Promise<void> {
  warnOfUnknownOptions('leader', options, OPTIONS)
  const { signal, primaryOnly } = options
  checkKey(name, 'the name of a leader')
  checkFunction(work, 'leader')
  checkSignal(signal)
  checkPrimaryOnly(primaryOnly)
  const group = await abortable(joining, signal).catch(error => {
    if (!signal?.aborted) throw error
  })
  if (group === undefined) return
  warnOfBothSides(group, 'leader', primaryOnly)
  const isOver = () => signal?.aborted || group.signal.aborted
  while (!isOver()) {
    try {
      const locks = await abortable(locksOf(group), signal)
      await locks.call(name, lease => lead(work, lease), signal, primaryOnly)
    } catch (error) {
      // The member no longer waits for the lock.
      if (!(isOver() && isInterruption(error))) throw error
    }
  }
}

async function lead(work: (lease: Lease) => unknown, lease: Lease): Promise<void> {
  const { signal } = lease
  try {
    await work(lease)
  } catch (error) {
    const isAbort = error === signal.reason || (error instanceof Error && error.name === 'AbortError')
    // Sends fail too if the group has excluded this member.
    if (!signal.aborted || !(isAbort || isInterruption(error))) throw error
  }
  if (!signal.aborted) await once(signal, 'abort')
}

const INTERRUPTIONS = [
  'ERR_TUTTI_ABORTED',
  'ERR_TUTTI_LEFT',
  'ERR_TUTTI_LEAVE_TIMEOUT',
  'ERR_TUTTI_EXCLUDED',
  'ERR_TUTTI_FATE_UNKNOWN',
  'ERR_TUTTI_NOT_MEMBER',
]

/** The errors with which calls fail when a lease ends. */
const isInterruption = (error: unknown): boolean => error instanceof TuttiError && INTERRUPTIONS.includes(error.code)
