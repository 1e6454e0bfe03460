import { type Decision, departureOf } from './decision.js'
import { namesOf, siteOf, type TransactionEntry } from './entry.js'
import type { TableOperation, TransactionTable } from './table.js'

/** What a member knows about a table that it has given up. */
export interface LostTable {
  readonly table: TransactionTable
  /** Later decisions may never have become durable, so this member has not acted on them. */
  readonly stableToken: bigint
  readonly self: string
}

export function restoreOf({ id, protocol, sites }: TransactionEntry, decision: Decision | null): TableOperation {
  return ['restore', id, protocol, sites[0].name, namesOf(sites.filter(({ isDone }) => !isDone)), decision]
}

/**
 * The operations that mark an id as lost in a table that does not know it. *lost* applies only to an orphan, and an
 * orphan whose participant has no name cannot abort meanwhile. They must follow the sender's *open*.
 */
export const lossOf = (id: string): TableOperation[] => [
  ['restore', id, 'group', '', [''], null],
  ['lost', id],
]

/** Whether a table has neither an outcome for that id nor a transaction that it can decide by itself. */
export const isUnknownTo = (table: TransactionTable, id: string): boolean =>
  table.outcome(id) === undefined && table.entries.get(id)?.isOrphan !== false

/** Returns the operations that carry a lost table's transactions over, and the ids that have two outcomes. */
export function merge(
  lost: LostTable,
  current: TransactionTable,
): { operations: TableOperation[]; conflicts: string[] } {
  const operations: TableOperation[] = []
  const conflicts: string[] = []
  for (const id of [...lost.table.finished.ids(), ...lost.table.entries.keys()]) {
    const former = lost.table.entries.get(id)
    const entry = current.entries.get(id) ?? former
    const ours = former === undefined || former.token <= lost.stableToken ? lost.table.outcome(id) : undefined
    const theirs = current.outcome(id)
    if (theirs !== undefined && ours !== undefined && ours !== theirs) conflicts.push(id)
    if (theirs !== undefined || entry === undefined) continue
    if (ours === 'committed') operations.push(restoreOf(entry, ours))
    else if (ours === 'aborted') operations.push(restoreOf(entry, former?.decision ?? departureOf(entry.sites[0].name)))
    else if (entry === former && siteOf(entry, lost.self)?.isDone === false) operations.push(restoreOf(entry, null))
  }
  return { operations, conflicts }
}
