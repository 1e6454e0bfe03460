import type { StateCall, StateHistory } from '../history.js'
import type { StateFinding } from './checker.js'
import { type Holdings, withHoldings } from './holdings.js'
import { isLossAccepted } from './no-lost-write.js'

/** `add` and `runOnce` return true once for each key, as long as the group can know of the first winner. */
export function* oneWinner(history: StateHistory): Generator<StateFinding> {
  const winners: StateCall[] = []
  for (const [entry, holdings] of withHoldings(history, 'map')) {
    if (entry.type !== 'return' || !entry.won) continue
    const second = history.calls.get(entry.call)!
    for (const first of winners.filter(({ op, key }) => op === second.op && key === second.key)) {
      if (!history.areExclusive(first.outcome!, entry)) yield 'second winner in another lineage'
      else if (!isRemembered(history, first, second, holdings)) yield 'second winner after a loss'
      else
        yield {
          process: second.process,
          what: `won ${history.nameOf(second.call)} after ${first.process} had won call ${first.call}`,
        }
    }
    winners.push(second)
  }
}

function isRemembered(history: StateHistory, first: StateCall, second: StateCall, holdings: Holdings): boolean {
  if (history.scope.hasLogs) return true
  if (!isInherited(history, first, second)) return false
  // Every voter keeps the keys of runOnce. Only the members that have opened a map keep its keys.
  if (first.op === 'runOnce') return true
  const isHeld = [...holdings.values()].some(writes => writes.includes(first.call))
  return isHeld && !isLossAccepted(history, first, second.outcome!.atMs)
}

/**
 * Returns false if the second lineage reached its quorum with processes that had never seen the first winner, because a
 * majority had restarted.
 */
function isInherited(history: StateHistory, first: StateCall, second: StateCall): boolean {
  const [from, to] = [history.viewAt(first.outcome!), history.viewAt(second.outcome!)]
  if (from?.lineage === to?.lineage) return true
  const views = history
    .all('view')
    .filter(view => view.lineage === to?.lineage && view.voters.length >= history.scope.quorumMin)
  const firstId = Math.min(...views.map(({ id }) => id))
  return views.some(
    ({ id, process, atMs }) => id === firstId && process === first.process && atMs > first.outcome!.atMs,
  )
}
