// The table of run-once keys is a Map, in the order of the claims. It has four parts:
//
// - The last keys of `runOnce`.
// - Its earlier keys, until a member reports that they are old. Only memory limits this part.
// - The last runs of cron jobs. Members claim runs in any order, and each must find its own claim afterwards.
// - For each job, the last of its runs that has left the third part. It also stands for the job's earlier runs.
//
// So no frequent job pushes out a key of `runOnce`, or the last run of a rare job. The parts follow from the Map alone,
// which is all that a snapshot has.
//
// Each member times each key by its own monotonic clock, so that no wrong time of day ends a key early or keeps it for
// ever. These times decide only what the member reports. No change of the table depends on them.

import type { ClockPort } from '../../base/ports.js'
import { Fifo } from '../../runtime/fifo.js'
import { StateSize } from './state-size.js'

/** Number of keys in each bounded part of the table. */
const KEYS_MAX = 10_000
/** The keys that one report removes, and the reports that are sent at once. Applying them must not take long. */
const OLD_KEYS_MAX = 4_096
const REPORTS_MAX = 16
/** What a winner takes beyond an entry of a map: its further fields, and its place in a part. */
const WINNER_BYTES = 64

/** Ends the `id` of a claim for the run of a cron job. */
export const CRON_MARK = ' cron'

/** The key that node-cron gives a run: the name of the job, a colon, and the scheduled time. */
const RUN_KEY = /^(.*):(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)$/s

const jobOf = (key: unknown): string | undefined => (typeof key === 'string' ? RUN_KEY.exec(key)?.[1] : undefined)

export type TableClock = Pick<ClockPort, 'now'>

/** What the table stores of the first claim of a key. */
export interface WinningClaim {
  /** Distinguishes the calls with one key. */
  readonly id: string
  /** How long the key lasts at least. It is 0 for a run, and for a claim in a view without ages. */
  readonly keepMs: number
  /** The time of day at the claimer. */
  readonly timeOfDayMs: number
}

/** It is never changed, so a snapshot can share it with the table. */
export interface Winner extends WinningClaim {
  readonly key: string
  /** When the key was claimed at the latest, by this member's monotonic clock. */
  readonly claimedAtMs: number
}

const dueMsOf = ({ claimedAtMs, keepMs }: Winner): number => claimedAtMs + keepMs

/** The winners of a table, by part. */
class Parts {
  readonly keys = new Fifo<Winner>()
  /** By `keepMs`, so that the keys of each queue become old in their order. No queue is empty. */
  readonly earlierKeys = new Map<number, Fifo<Winner>>()
  readonly runs = new Fifo<Winner>()
  /** By job. */
  readonly earlierRuns = new Map<string, Winner>()
}

export class RunTable {
  readonly memory: StateSize = new StateSize()
  readonly clock: TableClock
  /** Whether the view of the last change gives keys an age. */
  keepsAges = false
  /** Whether all keys so far have come from the log. Only then does the time of day tell the age of the next one. */
  isReplayed = true
  readonly #winners = new Map<string, Winner>()
  /** A table has parts only in views that keep the runs apart. In other views, all its keys share one bound. */
  #parts: Parts | undefined
  #lastClaimedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: TableClock) {
    this.clock = clock
  }

  get size(): number {
    return this.#winners.size
  }

  has(key: string): boolean {
    return this.#winners.has(key)
  }

  idOf(key: string): string | undefined {
    return this.#winners.get(key)?.id
  }

  /** In the order of the claims. V8 copies them without running the iterator. */
  capture(): Winner[] {
    return [...this.#winners.values()]
  }

  /**
   * Whether another key of `runOnce` would push a young one out of the last keys, which must then be kept too. A key
   * that lasts at most half as long does not count, so that a lower `keepMs` helps at once. That costs `KEYS_MAX` keys.
   */
  isGrowing(keepMs: number): boolean {
    const keys = this.#parts?.keys
    if (keys?.size !== KEYS_MAX) return false
    return dueMsOf(keys.first!) > this.clock.now() && 2 * keepMs > keys.first!.keepMs
  }

  /** For a key that has no entry: the scheduled time of a later run of the same job, if that stands for this one. */
  successorTimeOf(key: string): string | undefined {
    const job = jobOf(key)
    const kept = job === undefined ? undefined : this.#parts?.earlierRuns.get(job)?.key
    return kept !== undefined && key < kept ? RUN_KEY.exec(kept)![2] : undefined
  }

  /** The winners to pass to `forgetUpTo`, in this order, for the keys that are old by this member's clock. */
  findOld(): Winner[] {
    const nowMs = this.clock.now()
    const isOld = (winner: Winner): boolean => dueMsOf(winner) <= nowMs
    const found: Winner[] = []
    for (const queue of this.#parts?.earlierKeys.values() ?? []) {
      if (!isOld(queue.first!)) continue
      const winners = queue.peek((REPORTS_MAX - found.length) * OLD_KEYS_MAX)
      const count = winners.findLastIndex(isOld) + 1
      for (let at = 0; at < count; at += OLD_KEYS_MAX) found.push(winners[Math.min(at + OLD_KEYS_MAX, count) - 1])
    }
    return found
  }

  /** Call it before each change, with the rules of its view. */
  setRules(hasParts: boolean, keepsAges: boolean): void {
    this.keepsAges = keepsAges
    if (hasParts) this.#divide()
    else this.#parts = undefined
    if (!keepsAges) this.#forgetEarlierKeys()
  }

  /** Adds a key that has no entry, and removes what that pushes out. */
  claim(key: string, claim: WinningClaim, ageMs: number): void {
    this.restore(key, claim, ageMs)
    if (!this.keepsAges) this.#forgetEarlierKeys()
    if (this.#parts === undefined && this.size > KEYS_MAX) this.#delete(this.#winners.values().next().value!)
  }

  /** Adds the next entry of a snapshot. */
  restore(key: string, { id, keepMs, timeOfDayMs }: WinningClaim, ageMs: number): void {
    if (keepMs > 0) {
      // Such a table can be too large to divide in one turn later.
      this.#divide()
      // A key is no older than the one before it, whatever its claimer's clock has said.
      this.#lastClaimedAtMs = Math.max(this.#lastClaimedAtMs, this.clock.now() - ageMs)
    }
    const winner = { key, id, keepMs, timeOfDayMs, claimedAtMs: this.#lastClaimedAtMs }
    this.#winners.set(key, winner)
    this.#count(winner, 1)
    if (this.#parts !== undefined) this.#place(winner, this.#parts)
  }

  /** Removes that winner and those before it that have the same `keepMs`, unless it is among the last keys. */
  forgetUpTo(key: string, id: string): void {
    const last = this.#winners.get(key)
    if (last?.id !== id) return
    const { earlierKeys } = this.#parts!
    const queue = earlierKeys.get(last.keepMs)
    if (queue === undefined) return
    for (let left = queue.peek(OLD_KEYS_MAX).indexOf(last) + 1; left > 0; left--) this.#delete(queue.shift()!)
    if (queue.size === 0) earlierKeys.delete(last.keepMs)
  }

  #divide(): void {
    if (this.#parts !== undefined) return
    this.#parts = new Parts()
    for (const winner of this.#winners.values()) this.#place(winner, this.#parts)
  }

  #place(winner: Winner, parts: Parts): void {
    const part = winner.id.endsWith(CRON_MARK) ? parts.runs : parts.keys
    part.push(winner)
    if (part.size <= KEYS_MAX) return
    const oldest = part.shift()!
    if (part === parts.runs) this.#retireRun(oldest, parts.earlierRuns)
    else if (oldest.keepMs === 0) this.#delete(oldest)
    else parts.earlierKeys.getOrInsertComputed(oldest.keepMs, () => new Fifo()).push(oldest)
  }

  #retireRun(run: Winner, earlierRuns: Map<string, Winner>): void {
    const forget = (job: string): void => {
      this.#delete(earlierRuns.get(job)!)
      earlierRuns.delete(job)
    }
    const job = jobOf(run.key)
    if (job === undefined) return this.#delete(run)
    const kept = earlierRuns.get(job)
    if (kept !== undefined && run.key < kept.key) return this.#delete(run)
    if (kept !== undefined) forget(job)
    if (earlierRuns.set(job, run).size > KEYS_MAX) forget(earlierRuns.keys().next().value!)
  }

  #forgetEarlierKeys(): void {
    const earlierKeys = this.#parts?.earlierKeys
    for (const [keepMs, queue] of earlierKeys ?? []) {
      for (const winner of queue.takeAll()) this.#delete(winner)
      earlierKeys!.delete(keepMs)
    }
  }

  #delete(winner: Winner): void {
    this.#winners.delete(winner.key)
    this.#count(winner, -1)
  }

  #count({ key, id }: Winner, times: 1 | -1): void {
    this.memory.count(key, id, times)
    this.memory.heapBytes += times * WINNER_BYTES
  }
}
