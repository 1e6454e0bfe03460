import { optionError, type TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import { heuristicOf, siteOf } from '../../protocol/commit/entry.js'
import type { TableOperation, TransactionTable } from '../../protocol/commit/table.js'
import type { Replica } from '../replica/replica.js'

/** Gives up on a member that will never return. Resolves to the number of pending transactions that needed it. */
export async function forget(
  replica: Replica<TransactionTable, TableOperation[]>,
  view: readonly Member[],
  name: string,
  signal: AbortSignal | undefined,
): Promise<number> {
  const { state } = replica
  const present = (): TuttiError =>
    optionError(`${name} is in the group and finishes its transactions itself: stop it first`)
  if (view.some(({ incarnation }) => incarnation === state.members.get(name)?.incarnation)) throw present()
  const { length } = [...state.entries.values()].filter(
    entry => siteOf(entry, name)?.isDone === false || (entry.decision === null && entry.sites[0].name === name),
  )
  await replica.send([...state.departures(view), ['forget', name]], { signal })
  if (replica.state.members.has(name)) throw present()
  return length
}

export const hasHeuristic = ({ entries }: TransactionTable, id: string): boolean =>
  entries.has(id) && heuristicOf(entries.get(id)!) !== undefined

export const withoutHeuristic = (id: string): TuttiError =>
  optionError(`no transaction with the id '${id}' has a heuristic outcome`)

/** Counts the participants that cannot carry out a transaction's outcome as done. */
export async function dismiss(
  replica: Replica<TransactionTable, TableOperation[]>,
  id: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (!hasHeuristic(replica.state, id)) throw withoutHeuristic(id)
  await replica.send([['dismiss', id]], { signal })
}
