import type { Group } from 'tutti'
import { onAbort } from '../base/async.js'
import { listenTo } from './shared-listeners.js'

export interface PartitionOptions {
  /**
   * For groups with `partition: 'continue'`. If true, the call waits while this member is on a side that has continued
   * without a quorum. If false, it runs on every side. Default: it runs on every side, and warns.
   */
  primaryOnly?: boolean | undefined
}

/** By group: the warnings that it has given. */
const WARNED = new WeakMap<Group, Set<string>>()
/** By group: the calls that wait for the primary side. */
const WAITING = new WeakMap<Group, Set<() => void>>()

/** Warns if the call can succeed on both sides of a partition, and its caller has not chosen that. */
export function warnOfBothSides(group: Group, call: string, primaryOnly: boolean | undefined): void {
  if (primaryOnly !== undefined || !group.internals.continuesApart) return
  const remedy = 'Pass primaryOnly: true to run it only on the side with a quorum, or primaryOnly: false to accept this'
  warnOnce(
    group,
    'TUTTI_BOTH_SIDES',
    `with partition: 'continue', ${call} succeeds on both sides of a partition. ${remedy}`,
  )
}

export function warnOfWait(group: Group): void {
  const why = `this side of a partition (view.lineage ${group.view.lineage}) has continued without a quorum`
  const remedy =
    'They continue when the sides merge. If the primary side is gone for good, stop all members and start them again'
  warnOnce(group, 'TUTTI_NOT_PRIMARY', `calls with primaryOnly are waiting, because ${why}. ${remedy}`)
}

/** Resolves when this member is on the primary side, has left, or the signal has aborted. */
export function untilPrimary(group: Group, signal: AbortSignal | undefined): Promise<void> {
  warnOfWait(group)
  const waiting = WAITING.get(group) ?? watch(group)
  return new Promise(resolve => {
    const wake = () => {
      waiting.delete(wake)
      forget()
      resolve()
    }
    const forget = onAbort(signal, wake)
    waiting.add(wake)
  })
}

function watch(group: Group): Set<() => void> {
  const waiting = new Set<() => void>()
  const wakeAll = () => {
    for (const wake of waiting) wake()
  }
  // A listener for views on the group itself would start the flow of the application's messages.
  group.channel('tutti/primary-side').on('view', ({ primary }) => primary && wakeAll())
  listenTo(group, 'left', wakeAll)
  WAITING.set(group, waiting)
  return waiting
}

function warnOnce(group: Group, code: string, text: string): void {
  const warned = WARNED.get(group) ?? new Set()
  if (warned.has(text)) return
  WARNED.set(group, warned.add(text))
  group.internals.warn(code, text)
}
