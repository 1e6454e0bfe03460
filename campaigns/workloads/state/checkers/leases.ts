import { type Leases, oneHolderOf, risingTokensOf } from '../../../cluster/leases.js'
import { majorityOf } from '../../../cluster/options.js'
import type { StateHistory, StateRecord } from '../history.js'
import type { StateFinding } from './checker.js'

const leasesOf = (history: StateHistory): Leases<StateRecord, StateRecord<'grant'>> => ({
  entries: history.entries,
  pauses: history.all('pause'),
  ends: (entry, { name, token }) => entry.type === 'release' && entry.name === name && entry.token === token,
  areExclusive: (earlier, later) => history.areExclusive(earlier, later),
})

export const oneHolder = (history: StateHistory): Iterable<StateFinding> => oneHolderOf(leasesOf(history))
export const risingTokens = (history: StateHistory): Iterable<StateFinding> => risingTokensOf(leasesOf(history))

/** A view with fewer voters than `quorumMin` grants no lease and confirms no write. */
export function* quorumMin(history: StateHistory): Generator<StateFinding> {
  const isSmall = (view?: StateRecord<'view'>) => view !== undefined && view.voters.length < quorumMinOf(history, view)
  for (const grant of history.all('grant'))
    if (isSmall(history.viewAt(grant)))
      yield {
        process: grant.process,
        atMs: grant.atMs,
        what: `got the ${grant.name} lease at ${Math.round(grant.atMs)} ms with too few voters`,
      }
  for (const entry of history.all('call')) {
    const { outcome } = history.calls.get(entry.call)!
    if (outcome?.type !== 'return' || !(outcome.won || history.isConfirmed(entry.call))) continue
    // The confirmation of a write may reach its caller after the next view.
    const views = history.all('view', entry.process).filter(({ atMs }) => atMs >= entry.atMs && atMs <= outcome.atMs)
    if ([history.viewAt(entry), ...views, ...unannouncedView(history, outcome)].every(isSmall))
      yield { process: entry.process, what: `had ${history.nameOf(entry.call)} confirmed with too few voters` }
  }
}

/** The highest value among the voters applies. */
function quorumMinOf(history: StateHistory, { voters, atMs }: StateRecord<'view'>): number {
  const statedBy = (name: string): number => {
    const start = history.all('start').findLast(each => each.process.split('#')[0] === name && each.atMs <= atMs)
    return start?.servers === undefined ? history.scope.quorumMin : majorityOf(start.servers)
  }
  return Math.max(1, ...voters.map(statedBy))
}

/** The next view of a process, as others have it already. A member that rejoins writes before its `view` event. */
function unannouncedView(history: StateHistory, { process, atMs }: StateRecord): StateRecord<'view'>[] {
  const next = history.all('view', process).find(view => view.atMs > atMs)
  return history.all('view').filter(view => view.atMs < atMs && view.lineage === next?.lineage && view.id === next.id)
}
