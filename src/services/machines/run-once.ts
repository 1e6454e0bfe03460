import { keepsAgedKeys, keepsRunsApart } from '../../wire/stored-features.js'
import { NeedsHolder, type ReplicaOptions } from './contract.js'
import { parseWinner, RunDecoder, snapshotRuns } from './run-once-snapshot.js'
import { CRON_MARK, RunTable, type TableClock } from './run-once-table.js'

export const RUN_ONCE_STATE = 'tutti/run-once'

/** A view without ages takes only `key` and `id`, as release 0.11 does. */
export interface RunClaim {
  readonly key: string
  readonly id: string
  /** See `WinningClaim`. Both are integers, or both are absent. */
  readonly keepMs?: number
  readonly timeOfDayMs?: number
  /** It is no new claim, but reports that this winner is older than its `keepMs`. */
  readonly isOld?: true
}

/** The clock only times the keys at this member. No result of `apply` depends on it. */
export const runOnceMachine = (clock: TableClock): ReplicaOptions<RunTable, RunClaim> => ({
  initial: () => new RunTable(clock),
  beforeChange: (table, view) => table.setRules(keepsRunsApart(view), keepsAgedKeys(view)),
  apply,
  snapshot: snapshotRuns,
  decoder: () => new RunDecoder(new RunTable(clock)),
  ignoresTokens: true,
  sizeOf: ({ memory }) => memory,
  inReplay: timeOfDayAt => ({
    apply(table, claim, { from }) {
      // The claimer's clock alone may have jumped ahead since.
      const nowMs = Math.min(timeOfDayAt(), timeOfDayAt(from.name))
      take(table, claim, table.isReplayed ? Math.max(0, nowMs - (claim.timeOfDayMs ?? nowMs)) : 0)
    },
    decoder: () => new RunDecoder(new RunTable(clock), timeOfDayAt),
  }),
  besideHolder: { apply: needsHolder, decoder: needsHolder },
})

/** Tells the state's machine from others. It cannot time keys. */
export const RUN_ONCE_MACHINE: ReplicaOptions<RunTable, RunClaim> = runOnceMachine({ now: () => 0 })

/** A holder knows the ages without the time of day. */
function needsHolder(): never {
  throw new NeedsHolder()
}

function apply(table: RunTable, claim: RunClaim): undefined {
  table.isReplayed = false
  take(table, claim, 0)
}

function take(table: RunTable, { key, id, keepMs = 0, timeOfDayMs = 0, isOld }: RunClaim, ageMs: number): void {
  if (isOld && table.keepsAges) return table.forgetUpTo(key, id)
  if (table.has(key) || (id.endsWith(CRON_MARK) && table.successorTimeOf(key) !== undefined)) return
  // After a merge, a member of release 0.11 sends the text of a snapshot as the id.
  table.claim(key, keepMs > 0 && table.keepsAges ? { id, keepMs, timeOfDayMs } : parseWinner(id), ageMs)
}

export const growsRuns = (table: RunTable | undefined, { key, id, isOld, keepMs = 0 }: RunClaim): boolean =>
  table !== undefined && !isOld && !id.endsWith(CRON_MARK) && !table.has(key) && table.isGrowing(keepMs)

/** A job that ran in either of two lineages must not run again after their merge. */
export const missingClaims = (discarded: RunTable, current: RunTable): RunClaim[] =>
  discarded
    .capture()
    .filter(({ key }) => !current.has(key))
    .map(({ key, id, keepMs, timeOfDayMs }) => ({ key, id, ...(keepMs > 0 && { keepMs, timeOfDayMs }) }))
