import type { StateHistory, StateName, StateRecord } from '../history.js'

/** The writes in the open copy of each process. */
export type Holdings = ReadonlyMap<string, readonly number[]>

/** Yields each entry of a history with the open copies of a state just before it. */
export function* withHoldings(history: StateHistory, state: StateName): Generator<[StateRecord, Holdings]> {
  const holdings = new Map<string, number[]>()
  for (const entry of history.entries) {
    if ('state' in entry && entry.state !== state) continue
    yield [entry, holdings]
    if (entry.type === 'copy') holdings.set(entry.process, [...entry.writes])
    else if (entry.type === 'apply') holdings.get(entry.process)?.push(entry.write)
    else if (entry.type === 'close' || entry.type === 'stop') holdings.delete(entry.process)
  }
}
