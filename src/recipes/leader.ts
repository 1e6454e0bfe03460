import type { Group } from 'tutti'
import { abortable, checkSignal, onAbort } from '../base/async.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import { checkFlag, checkFunction, checkKey } from './arguments.js'
import { campaign } from './lock/candidacy.js'
import type { Lease, LockOptions } from './lock.js'
import { warnOfBothSides } from './primary-side.js'

export type { Lease }

const OPTIONS = new Set(['signal', 'primaryOnly'])

/**
 * Calls `work` at one member of the group: the first one that has called `leader` with this name. When that member is
 * gone, the next one follows. The leader holds the lock with this name.
 *
 * `work` has to stop when the signal of its lease aborts. The next member follows when `work` has settled, or when this
 * member is out of the group. A member that leaves waits up to 5 s for `work`, which can still write meanwhile.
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
  rejectUnknownOptions('leader', options, OPTIONS)
  const { signal, primaryOnly } = options
  checkKey(name, 'the name of a leader')
  checkFunction(work, 'leader')
  checkSignal(signal)
  checkFlag('primaryOnly', primaryOnly)
  const group = await abortable(joining, signal).catch(error => {
    if (!signal?.aborted) throw error
  })
  if (group === undefined) return
  refuseForeignGroup(group)
  warnOfBothSides(group, 'leader', primaryOnly)
  const subject = `the work of the leader ${String(name)}`
  const remedy =
    `${subject} is still running although its signal has aborted, and \`leave\` waits for it. ` +
    'Pass the signal to everything that the work awaits, and do not await `leave` inside the work'
  const delayLeaving = async (lease: Lease): Promise<void> => {
    const settled = Promise.withResolvers<void>()
    const forget = group.internals.beforeLeaving(() => group.internals.watchTask(settled.promise, remedy))
    try {
      await work(lease)
    } finally {
      forget()
      settled.resolve()
    }
  }
  if (signal?.aborted || group.internals.lifecycle.isLeaving) return
  const resignation = new AbortController()
  const forgetSignal = onAbort(signal, () => resignation.abort(signal!.reason))
  // A leaving member keeps its locks for its handlers, but the next leader need not wait for those.
  const forgetLeaving = group.internals.beforeLeaving(() => void resignation.abort())
  try {
    await campaign(group, { name, subject, signal: resignation.signal, primaryOnly, work: delayLeaving })
  } finally {
    forgetSignal()
    forgetLeaving()
  }
}
