// The table of run-once keys is a Map, in the order of the claims. It has three parts, each with its own bound:
//
// - The last keys of `runOnce`.
// - The last runs of cron jobs. Members claim runs in any order, and each must find its own claim afterwards.
// - For each job, the last of its runs that has left the second part. It also stands for the job's earlier runs.
//
// So no frequent job pushes out a key of `runOnce`, or the last run of a rare job. The parts follow from the Map alone,
// which is all that a snapshot has.

import { evictOldest } from '../../base/recent.js'
import { keepsRunsApart } from '../../wire/stored-features.js'
import type { ReplicaOptions } from './contract.js'

export const RUN_ONCE_STATE = 'tutti/run-once'

/** Number of keys in each part of the table. */
const KEYS_MAX = 10_000

/** Ends the `id` of a claim for the run of a cron job. */
export const CRON_MARK = ' cron'

/** The key that node-cron gives a run: the name of the job, a colon, and the scheduled time. */
const RUN_KEY = /^(.*):(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)$/s

/** `id` distinguishes the calls with one key. */
export interface RunClaim {
  readonly key: string
  readonly id: string
}

/** By key: the id of the first claim. */
export type RunWinners = Map<string, string>

const jobOf = (key: unknown): string | undefined => (typeof key === 'string' ? RUN_KEY.exec(key)?.[1] : undefined)

/** The keys of a table, by part. */
class Parts {
  readonly #winners: RunWinners
  readonly #keys = new Set<string>()
  readonly #runs = new Set<string>()
  /** By job. */
  readonly #olderRuns = new Map<string, string>()

  constructor(winners: RunWinners) {
    this.#winners = winners
    for (const [key, id] of winners) this.add(key, id)
  }

  /** The key of a later run of the same job, if that stands for this one. */
  successorOf(key: string): string | undefined {
    const job = jobOf(key)
    const kept = job === undefined ? undefined : this.#olderRuns.get(job)
    return kept !== undefined && key < kept ? kept : undefined
  }

  /** The table has gained that entry. */
  add(key: string, id: string): void {
    const part = id.endsWith(CRON_MARK) ? this.#runs : this.#keys
    if (part.add(key).size <= KEYS_MAX) return
    const [oldest] = part
    part.delete(oldest)
    const job = part === this.#runs ? jobOf(oldest) : undefined
    if (job === undefined) return void this.#winners.delete(oldest)
    const kept = this.#olderRuns.get(job)
    if (kept !== undefined && oldest < kept) return void this.#winners.delete(oldest)
    if (kept !== undefined) this.#forget(job)
    if (this.#olderRuns.set(job, oldest).size > KEYS_MAX) this.#forget(this.#olderRuns.keys().next().value!)
  }

  #forget(job: string): void {
    this.#winners.delete(this.#olderRuns.get(job)!)
    this.#olderRuns.delete(job)
  }
}

/** A table has parts only in views that keep the runs apart. In other views, all its keys share one bound. */
const PARTS = new WeakMap<RunWinners, Parts>()

export const RUN_ONCE_MACHINE: ReplicaOptions<RunWinners, RunClaim> = {
  initial: () => new Map(),
  beforeChange(winners, view) {
    if (!keepsRunsApart(view)) PARTS.delete(winners)
    else if (!PARTS.has(winners)) PARTS.set(winners, new Parts(winners))
  },
  apply,
}

function apply(winners: RunWinners, { key, id }: RunClaim): undefined {
  if (winners.has(key)) return
  const parts = PARTS.get(winners)
  if (parts === undefined) return void evictOldest(winners.set(key, id), KEYS_MAX)
  if (id.endsWith(CRON_MARK) && parts.successorOf(key) !== undefined) return
  winners.set(key, id)
  parts.add(key, id)
}

/** For a claim that has left no entry: the scheduled time of the later run that has refused it, if there is one. */
export function successorTimeOf(winners: RunWinners, key: string): string | undefined {
  const successor = PARTS.get(winners)?.successorOf(key)
  return successor && RUN_KEY.exec(successor)![2]
}

/** A job that ran in either of two lineages must not run again after their merge. */
export const missingClaims = (discarded: RunWinners, current: RunWinners): RunClaim[] =>
  [...discarded].filter(([key]) => !current.has(key)).map(([key, id]) => ({ key, id }))
