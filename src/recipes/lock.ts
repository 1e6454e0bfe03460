import type { Group } from 'tutti'
import { abortable, checkSignal } from '../base/async.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import { checkFlag, checkFunction, checkKey } from './arguments.js'
import { type Lease, locksOf } from './lock/locks.js'
import { type PartitionOptions, warnOfBothSides } from './primary-side.js'

export type { Lease }

export interface LockOptions extends PartitionOptions {
  /** Ends the wait. While the function runs, it aborts the signal of the lease. */
  signal?: AbortSignal | undefined
}

export interface TryLockOptions extends LockOptions {
  /**
   * If true, and another call holds the lock or waits for it, the function gets null instead of a lease. Default:
   * false.
   */
  ifAvailable?: boolean | undefined
}

const OPTIONS = new Set(['signal', 'primaryOnly', 'ifAvailable'])

/**
 * Calls `work` while no other member holds the lock with that name. Members get the lock in the total order of their
 * calls. The lock is free when `work` has settled, or when its member is out of the group and can no longer act for it.
 *
 * @returns the result of `work`
 * @throws the error of `work`; before that, ERR_TUTTI_ABORTED if `signal` aborts, and ERR_TUTTI_LEFT if this member
 *   leaves
 */
export function lock<T>(
  group: Group | Promise<Group>,
  name: string,
  work: (lease: Lease) => T | Promise<T>,
  options?: LockOptions & { ifAvailable?: false | undefined },
): Promise<T>
/** With `ifAvailable`, calls `work` with null if the lock is taken, as Web Locks do. */
export function lock<T>(
  group: Group | Promise<Group>,
  name: string,
  work: (lease: Lease | null) => T | Promise<T>,
  options: TryLockOptions,
): Promise<T>
export async function lock<T>(
  group: Group | Promise<Group>,
  name: string,
  work: (lease: Lease) => T | Promise<T>,
  options: TryLockOptions = {},
): Promise<T> {
  rejectUnknownOptions('lock', options, OPTIONS)
  const { signal, primaryOnly, ifAvailable = false } = options
  checkKey(name, 'the name of a lock')
  checkFunction(work, 'lock')
  checkSignal(signal)
  checkFlag('primaryOnly', primaryOnly)
  checkFlag('ifAvailable', ifAvailable)
  const locks = await abortable(locksOf(group), signal)
  warnOfBothSides(await group, 'lock', primaryOnly)
  if (ifAvailable) return locks.callIfAvailable(name, work as (lease: Lease | null) => T, signal, primaryOnly)
  return locks.call(name, work, signal, primaryOnly, { isReported: true })
}
