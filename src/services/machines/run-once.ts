import { evictOldest } from '../../base/recent.js'
import type { ReplicaOptions } from './contract.js'

export const RUN_ONCE_STATE = 'tutti/run-once'

/** Number of keys that the members remember. */
const KEYS_MAX = 10_000

/** `id` distinguishes the calls with one key. */
export interface RunClaim {
  readonly key: string
  readonly id: string
}

/** By key: the id of the first claim. */
export type RunWinners = Map<string, string>

export const RUN_ONCE_MACHINE: ReplicaOptions<RunWinners, RunClaim> = { initial: () => new Map(), apply }

function apply(winners: RunWinners, { key, id }: RunClaim): undefined {
  if (winners.has(key)) return
  evictOldest(winners.set(key, id), KEYS_MAX)
}

/** A job that ran in either of two lineages must not run again after their merge. */
export const missingClaims = (discarded: RunWinners, current: RunWinners): RunClaim[] =>
  [...discarded].filter(([key]) => !current.has(key)).map(([key, id]) => ({ key, id }))
