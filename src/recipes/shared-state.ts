import type { Group } from 'tutti'
import { isLost, stateError } from '../base/errors.js'
import { refuseForeignGroup } from '../base/foreign-group.js'

/** Opens a replicated state once for each group, because all callers in a process share their member's copy. */
export function oncePerGroup<T>(open: (group: Group) => Promise<T>): (group: Group | Promise<Group>) => Promise<T> {
  const all = new WeakMap<Group, Promise<T>>()
  return async joining => {
    const group = await joining
    refuseForeignGroup(group)
    const opened = all.getOrInsertComputed(group, () => open(group))
    opened.catch(() => all.delete(group))
    return opened
  }
}

/**
 * Waits for a change that the sender can repeat. Resolves to false if the group has continued without this member, and
 * may or may not have applied the change.
 */
export async function isConfirmed(change: Promise<void>): Promise<boolean> {
  try {
    await change
    return true
  } catch (error) {
    if (!isLost(error)) throw error
    return false
  }
}

/** Reports a failure of work that no caller waits for. Once this member is leaving, the others take that work over. */
export function report(group: Group, what: string, cause: unknown): void {
  if (group.signal.aborted) return
  const error = stateError(what, cause)
  if (group.listenerCount('error') > 0) group.emit('error', error)
  else group.internals.warn(error.code, error.message)
}
