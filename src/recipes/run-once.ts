import { type Group, type Replica, TuttiError } from 'tutti'
import { abortable, checkSignal, throwIfAborted } from '../base/async.js'
import { hasCode, optionError } from '../base/errors.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { asMs, withTimeAdvice } from '../base/input/quantities.js'
import { show } from '../base/input/text.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import { RUN_ONCE_STATE, type RunClaim, runOnceMachine } from '../services/machines/run-once.js'
import { CRON_MARK, type RunTable, type Winner } from '../services/machines/run-once-table.js'
import { checkFlag, checkKey } from './arguments.js'
import { type PartitionOptions, untilPrimary, warnOfBothSides } from './primary-side.js'
import { isConfirmed, oncePerGroup, report } from './shared-state.js'

const OPTIONS = new Set(['signal', 'primaryOnly', 'keepMs'])
const COORDINATOR_OPTIONS = new Set(['primaryOnly'])
const KEEP_MS = 86_400_000
/** The time between two searches for old keys, so that one change removes many. */
const SWEEP_MS = 1_000

export interface RunOnceOptions extends PartitionOptions {
  /** Ends the wait for the group. */
  signal?: AbortSignal | undefined
  /** For how many milliseconds the group remembers the key at least. Default: a day. */
  keepMs?: number | undefined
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
  const winners = await group.replicate(RUN_ONCE_STATE, runOnceMachine(group.internals.clock))
  const sweep = sweeperOf(group, winners)
  let calls = 0
  return async (key: string, { signal, primaryOnly, keepMs }: RunOnceOptions, isCron: boolean): Promise<boolean> => {
    const id = `${group.self.incarnation} ${++calls}${isCron ? CRON_MARK : ''}`
    const mustWait = () => primaryOnly && !group.view.primary
    while (mustWait() || (winners.state.idOf(key) ?? id) === id) {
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
      sweep()
      const claim = keepMs
        ? { key, id, keepMs, timeOfDayMs: Math.ceil(group.internals.clock.timeOfDay()) }
        : { key, id }
      // This copy may show a claim that the group has lost, so only a confirmed one wins.
      const isDecided = await isConfirmed(winners.send(claim, { signal })).catch(explainMemory)
      if (isDecided && isCron && !winners.state.has(key) && checkSuperseded(group, winners.state, key)) return false
      const hasWon = isDecided && winners.state.idOf(key) === id
      // The run must read what earlier runs have written. The merge that brings that may also bring another winner, so
      // the claim is confirmed again afterwards.
      if (hasWon && group.internals.refreshingStates === undefined && !mustWait()) return true
    }
    return false
  }
})

/** Returns a function that makes the group forget the keys that are old. Only new claims need their room. */
function sweeperOf(group: Group, winners: Replica<RunTable, RunClaim>): () => void {
  const { clock } = group.internals
  let nextMs = Number.NEGATIVE_INFINITY
  // Conditional: in another copy, younger keys may precede this one.
  const forget = ({ key, id }: Winner) => isConfirmed(winners.send({ key, id, isOld: true }, { conditional: true }))
  return () => {
    if (clock.now() < nextMs) return
    nextMs = Number.POSITIVE_INFINITY
    void Promise.all(winners.state.findOld().map(forget))
      .catch(error => report(group, 'cannot remove the old keys of runOnce', error))
      .then(() => {
        nextMs = clock.now() + SWEEP_MS
      })
  }
}

function explainMemory(cause: unknown): never {
  if (!hasCode(cause, 'ERR_TUTTI_MEMORY')) throw cause
  const problem =
    "runOnce cannot remember another key, because a member's memory is nearly full (limits.memoryShareMax)"
  const remedy =
    'Pass at most half the `keepMs`, so that new keys are forgotten sooner, or provide more memory (--max-old-space-size)'
  throw new TuttiError('ERR_TUTTI_MEMORY', `${problem}. ${remedy}`, { cause })
}

/** Rounds up to three digits. The table has a queue for each age, and a program may compute a new one for each key. */
function readKeepMs(option: unknown = KEEP_MS): number {
  const given = asMs(option)
  if (!(typeof given === 'number' && given >= 0))
    throw optionError(withTimeAdvice(`keepMs must be a number of milliseconds, 0 or more, not ${show(option)}`, given))
  const ms = Math.ceil(Math.min(given, Number.MAX_SAFE_INTEGER))
  const step = 10 ** Math.max(0, String(ms).length - 3)
  return Math.ceil(ms / step) * step
}

/**
 * Returns whether a later run of the job has refused this one.
 * @throws ERR_TUTTI_STATE if that run lies in the future, because the job would be skipped until then
 */
function checkSuperseded(group: Group, winners: RunTable, key: string): boolean {
  const time = winners.successorTimeOf(key)
  if (time === undefined || Date.parse(time) <= group.internals.clock.timeOfDay()) return time !== undefined
  const problem = `the run ${key} is skipped, because its job has already run for ${time}, which is in the future here`
  throw new TuttiError('ERR_TUTTI_STATE', `${problem}. Correct this clock. If another clock was ahead, rename the job`)
}

/**
 * Returns true at one member of the group for each key, and false at all others. If that member crashes, no other one
 * gets true for the key. The members remember a key for a day, and for as long as it is among the last 10,000.
 *
 * @throws ERR_TUTTI_ABORTED if `signal` aborts before the group has answered; ERR_TUTTI_LEFT if this member has left;
 *   ERR_TUTTI_MEMORY if the group has no room for another key
 */
export async function runOnce(
  group: Group | Promise<Group>,
  key: string,
  options: RunOnceOptions = {},
): Promise<boolean> {
  rejectUnknownOptions('runOnce', options, OPTIONS)
  const { signal, primaryOnly, keepMs } = options
  return claimKey(group, key, { signal, primaryOnly, keepMs: readKeepMs(keepMs) }, false)
}

async function claimKey(
  group: Group | Promise<Group>,
  key: string,
  { signal, primaryOnly, keepMs }: RunOnceOptions,
  isCron: boolean,
): Promise<boolean> {
  checkKey(key, 'the key of runOnce')
  checkSignal(signal)
  checkFlag('primaryOnly', primaryOnly)
  const claim = await abortable(claimsOf(group), signal)
  warnOfBothSides(await group, 'runOnce', primaryOnly)
  return abortable(claim(key, { signal, primaryOnly, keepMs }, isCron), signal)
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
