import { type Group, TuttiError } from 'tutti'
import { abortable, checkSignal, throwIfAborted } from '../base/async.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import {
  CRON_MARK,
  RUN_ONCE_MACHINE,
  RUN_ONCE_STATE,
  type RunWinners,
  successorTimeOf,
} from '../services/machines/run-once.js'
import { checkFlag, checkKey } from './arguments.js'
import { type PartitionOptions, untilPrimary, warnOfBothSides } from './primary-side.js'
import { isConfirmed, oncePerGroup } from './shared-state.js'

const OPTIONS = new Set(['signal', 'primaryOnly'])
const COORDINATOR_OPTIONS = new Set(['primaryOnly'])

export interface RunOnceOptions extends PartitionOptions {
  /** Ends the wait for the group. */
  signal?: AbortSignal | undefined
}

/** The coordinator of distributed tasks in node-cron 4.6, as far as tutti implements it. */
export interface RunCoordinator {
  shouldRun(key: string, ttlMs: number): Promise<boolean>
  /** The run for which `shouldRun` has returned true has ended. */
  onComplete(key: string): void
  /**
   * Resolves when this member neither competes for a run nor executes one. `cron.shutdown` does not wait for a member
   * that is still competing.
   */
  idle(): Promise<void>
}

/** For each group, a function that claims a key, and returns whether its claim was the first one. */
const claimsOf = oncePerGroup(async group => {
  const winners = await group.replicate(RUN_ONCE_STATE, RUN_ONCE_MACHINE)
  let calls = 0
  return async (key: string, { signal, primaryOnly }: RunOnceOptions, isCron: boolean): Promise<boolean> => {
    const id = `${group.self.incarnation} ${++calls}${isCron ? CRON_MARK : ''}`
    const mustWait = () => primaryOnly && !group.view.primary
    while (mustWait() || (winners.state.get(key) ?? id) === id) {
      if (mustWait()) {
        throwIfAborted(signal)
        if (group.signal.aborted)
          throw new TuttiError('ERR_TUTTI_LEFT', 'this member has left the group', { cause: group.signal.reason.cause })
        await untilPrimary(group, signal)
        continue
      }
      // A member whose states are current wins first.
      if (group.internals.refreshingStates !== undefined) {
        await abortable(group.internals.refreshingStates, signal)
        continue
      }
      // This copy may show a claim that the group has lost, so only a confirmed one wins.
      const isDecided = await isConfirmed(winners.send({ key, id }, { signal }))
      if (isDecided && isCron && !winners.state.has(key) && checkSuperseded(group, winners.state, key)) return false
      const hasWon = isDecided && winners.state.get(key) === id
      // The run must read what earlier runs have written. The merge that brings that may also bring another winner, so
      // the claim is confirmed again afterwards.
      if (hasWon && group.internals.refreshingStates === undefined && !mustWait()) return true
    }
    return false
  }
})

/**
 * Returns whether a later run of the job has refused this one.
 * @throws ERR_TUTTI_STATE if that run lies in the future, because the job would be skipped until then
 */
function checkSuperseded(group: Group, winners: RunWinners, key: string): boolean {
  const time = successorTimeOf(winners, key)
  if (time === undefined || Date.parse(time) <= group.internals.clock.timeOfDay()) return time !== undefined
  const problem = `the run ${key} is skipped, because its job has already run for ${time}, which is in the future here`
  throw new TuttiError('ERR_TUTTI_STATE', `${problem}. Correct this clock. If another clock was ahead, rename the job`)
}

/**
 * Returns true at one member of the group for each key, and false at all others. If that member crashes, no other one
 * gets true for the key. The members remember the last 10,000 keys.
 *
 * @throws ERR_TUTTI_ABORTED if `signal` aborts before the group has answered; ERR_TUTTI_LEFT if this member has left
 */
export async function runOnce(
  group: Group | Promise<Group>,
  key: string,
  options: RunOnceOptions = {},
): Promise<boolean> {
  rejectUnknownOptions('runOnce', options, OPTIONS)
  return claimKey(group, key, options, false)
}

async function claimKey(
  group: Group | Promise<Group>,
  key: string,
  { signal, primaryOnly }: RunOnceOptions,
  isCron: boolean,
): Promise<boolean> {
  checkKey(key, 'the key of runOnce')
  checkSignal(signal)
  checkFlag('primaryOnly', primaryOnly)
  const claim = await abortable(claimsOf(group), signal)
  warnOfBothSides(await group, 'runOnce', primaryOnly)
  return abortable(claim(key, { signal, primaryOnly }, isCron), signal)
}

/** No other member repeats a run. So `leave` waits for it, and a member that is leaving competes for none. */
function delayLeaving({ internals }: Group, key: string, run: Promise<void>): void {
  if (internals.lifecycle.isLeaving) throw internals.lifecycle.error
  const remedy = `the job ${key} is still running, and \`leave\` waits only 5 s for it. Await \`idle\` before you leave`
  void run.then(internals.finishBeforeLeaving(() => internals.watchTask(run, remedy)))
}

/**
 * Lets one member of the group run each scheduled run of a task: `cron.schedule('0 3 * * *', backup, { name: 'backup',
 * distributed: true, runCoordinator: runCoordinator(group) })`. If the group has no quorum for `distributedLease`
 * milliseconds (30 s), node-cron skips the run and reports that.
 */
export function runCoordinator(group: Group | Promise<Group>, options: PartitionOptions = {}): RunCoordinator {
  rejectUnknownOptions('runCoordinator', options, COORDINATOR_OPTIONS)
  const { primaryOnly } = options
  checkFlag('primaryOnly', primaryOnly)
  refuseForeignGroup(group)
  // node-cron would only log the refusal, at the time of the first run.
  const admit = ({ internals }: Group): void => internals.admitStrict('runCoordinator')
  if ('then' in group) void group.then(admit, () => {})
  else admit(group)
  // From now on this member remembers the keys of the others. If this fails, so does `shouldRun`.
  claimsOf(group).then(
    async () => warnOfBothSides(await group, 'runCoordinator', primaryOnly),
    () => {},
  )
  const runs = new Set<Promise<void>>()
  const won = new Map<string, PromiseWithResolvers<void>>()
  return {
    async shouldRun(key, ttlMs) {
      const run = Promise.withResolvers<void>()
      runs.add(run.promise)
      void run.promise.then(() => runs.delete(run.promise))
      let hasWon = false
      try {
        const signal = AbortSignal.timeout(ttlMs)
        delayLeaving(await abortable(group, signal), key, run.promise)
        hasWon = await claimKey(group, key, { signal, primaryOnly: primaryOnly ?? false }, true)
        return hasWon
      } finally {
        if (hasWon) won.set(key, run)
        else run.resolve()
      }
    },
    onComplete(key) {
      won.get(key)?.resolve()
      won.delete(key)
    },
    async idle() {
      while (runs.size > 0) await Promise.all(runs)
    },
  }
}
