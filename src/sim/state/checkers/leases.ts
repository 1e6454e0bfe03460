import type { StateHistory, StateRecord } from '../history.js'
import type { StateFinding } from './checker.js'

/** How long a process may need after a pause to notice that it has lost its lease. */
const NOTICE_MS = 1_000
/** A shorter pause cannot cost a lease, because the others do not suspect the process. */
const SUSPECT_MS = 400

const wasPaused = (history: StateHistory, process: string, nowMs: number): boolean =>
  history
    .all('pause', process)
    .some(({ atMs, ms }) => atMs + SUSPECT_MS <= nowMs && ms >= SUSPECT_MS && nowMs <= atMs + ms + NOTICE_MS)

/** A lock has one holder at a time, and a name one leader. A paused process cannot know that its lease has ended. */
export function* oneHolder(history: StateHistory): Generator<StateFinding> {
  let held: StateRecord<'grant'>[] = []
  for (const entry of history.entries) {
    const { process, atMs } = entry
    if (entry.type === 'stop') held = held.filter(lease => lease.process !== process)
    if (entry.type === 'release')
      held = held.filter(lease => lease.process !== process || lease.name !== entry.name || lease.token !== entry.token)
    if (entry.type !== 'grant') continue
    for (const other of held.filter(({ name }) => name === entry.name)) {
      const stale = other.token < entry.token ? other : entry
      if (!history.areExclusive(other, entry)) yield 'lease in another lineage'
      else if (wasPaused(history, stale.process, atMs)) yield 'lease of a paused process'
      else
        yield { process, what: `got the ${entry.name} lease at ${Math.round(atMs)} ms, while ${other.process} held it` }
    }
    held.push(entry)
  }
}

/**
 * Each lease has a higher token than the earlier ones of its name. A paused process may learn late of a lease that has
 * already ended.
 */
export function* risingTokens(history: StateHistory): Generator<StateFinding> {
  const grants = history.all('grant')
  for (const [i, grant] of grants.entries()) {
    const { process, name, token, atMs } = grant
    const notLower = grants.slice(0, i).filter(earlier => earlier.name === name && earlier.token >= token)
    if (notLower.length === 0) continue
    const rival = notLower.find(earlier => history.areExclusive(earlier, grant))
    if (rival === undefined) yield 'lease in another lineage'
    else if (rival.token > token && wasPaused(history, process, atMs)) yield 'lease of a paused process'
    else
      yield {
        process,
        what: `got the ${name} token ${token} at ${Math.round(atMs)} ms, after ${rival.process} had ${rival.token}`,
      }
  }
}

/** A view with fewer voters than `quorumMin` grants no lease and confirms no write. */
export function* quorumMin(history: StateHistory): Generator<StateFinding> {
  const isSmall = (view?: StateRecord<'view'>) => view !== undefined && view.voters.length < history.scope.quorumMin
  for (const grant of history.all('grant'))
    if (isSmall(history.viewAt(grant)))
      yield {
        process: grant.process,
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

/** The next view of a process, as others have it already. A member that rejoins writes before its `view` event. */
function unannouncedView(history: StateHistory, { process, atMs }: StateRecord): StateRecord<'view'>[] {
  const next = history.all('view', process).find(view => view.atMs > atMs)
  return history.all('view').filter(view => view.atMs < atMs && view.lineage === next?.lineage && view.id === next.id)
}
