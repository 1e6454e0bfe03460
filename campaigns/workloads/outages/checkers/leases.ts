import { type Leases, oneHolderOf, risingTokensOf } from '../../../cluster/leases.js'
import { type OutageHistory, type OutageRecord, votes } from '../history.js'
import { at, type OutageFinding } from './checker.js'

/** A voter that has stopped may have supported a lease that lasts this much longer. */
const LEASE_MS_MAX = 2_000

const lineageOf = (history: OutageHistory, { process, atMs }: OutageRecord) => history.viewAt(process, atMs)?.lineage

/** Without logs, two lineages can both have `quorumMin` voters if twice that many run. */
function areExclusive(history: OutageHistory, first: OutageRecord<'grant'>, second: OutageRecord<'grant'>): boolean {
  if (history.scope.hasLogs || lineageOf(history, first) === lineageOf(history, second)) return true
  if (history.scope.size === 'none') return false
  const hosts = [second.atMs - LEASE_MS_MAX, second.atMs].flatMap(atMs => history.running(atMs).filter(votes))
  return new Set(hosts.map(({ host }) => host)).size < 2 * history.quorumMin
}

const leasesOf = (history: OutageHistory): Leases<OutageRecord, OutageRecord<'grant'>> => ({
  entries: history.entries,
  pauses: history.all('pause'),
  ends: ({ type }) => type === 'release',
  areExclusive: (earlier, later) => areExclusive(history, earlier, later),
})

export const oneHolder = (history: OutageHistory): Iterable<OutageFinding> => oneHolderOf(leasesOf(history))
export const risingTokens = (history: OutageHistory): Iterable<OutageFinding> => risingTokensOf(leasesOf(history))

/**
 * The map of the lock's holder has the writes that were confirmed before it called `lock`, unless they are lost for
 * good.
 */
export function* currentHolder(history: OutageHistory): Generator<OutageFinding> {
  const writes = history.confirmed('write')
  for (const grant of history.all('grant')) {
    const { process } = grant
    const calledMs = history.calls.get(grant.call)!.atMs
    const arrives = (write: number): boolean =>
      history.all('copy', process).some(copy => copy.atMs >= grant.atMs && copy.writes.includes(write))
    const missing = writes.find(({ call, outcome }) => {
      if (outcome.atMs >= calledMs || grant.writes.includes(call)) return false
      return history.scope.hasLogs || (lineageOf(history, outcome) === lineageOf(history, grant) && arrives(call))
    })
    if (missing !== undefined)
      yield {
        process,
        atMs: grant.atMs,
        what: `got the lock ${at(grant)} while its map lacked ${history.nameOf(missing.call)}`,
      }
  }
}
