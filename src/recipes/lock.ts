import type { Group } from 'tutti'
import { abortable, checkSignal } from '../async.js'
import { warnOfUnknownOptions } from '../unknown-options.js'
import { checkFunction, checkKey } from './arguments.js'
import { type Lease, locksOf } from './locks.js'
import { checkPrimaryOnly, type PartitionOptions, warnOfBothSides } from './primary-side.js'

export type { Lease }

export interface LockOptions extends PartitionOptions {
  /** Ends the wait. While the function runs, it aborts the signal of the lease. */
  signal?: AbortSignal | undefined
}

const OPTIONS = new Set(['signal', 'primaryOnly'])

/**
 * Calls `work` while no other member holds the lock with that name. Members get the lock in the total order of their calls. It is free when `work` has
 * settled, or when its member is out of the group and cannot act for it any longer.
 *
 * @returns the result of `work`
 * @throws the error of `work`; before that, ERR_TUTTI_ABORTED if `signal` aborts, and ERR_TUTTI_LEFT if this member leaves
 */
export async function lock<T>(
  group: Group | Promise<Group>,
  name: string,
  work: (lease: Lease) => T | Promise<T>,
  options: LockOptions = {},
): Promise<T> {
  warnOfUnknownOptions('lock', options, OPTIONS)
  const { signal, primaryOnly } = options
  checkKey(name, 'the name of a lock')
  checkFunction(work, 'lock')
  checkSignal(signal)
  checkPrimaryOnly(primaryOnly)
  const locks = await abortable(locksOf(group), signal)
  warnOfBothSides(await group, 'lock', primaryOnly)
  return locks.call(name, work, signal, primaryOnly)
}
