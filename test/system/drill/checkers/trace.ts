import { type History, historyOf } from '../../../../src/sim/checkers/history.js'
import { type Checker, checkers } from '../../../../src/sim/checkers/index.js'
import type { Finding } from '../../../../src/sim/cluster/checker.js'
import type { TraceLine } from '../../../../src/sim/trace.js'
import type { DrillHistory, TracedEvent } from '../history.js'
import { excuseOf } from './lineage.js'

const SEATS = { production: 3, lan: 0, served: 3 }
/** A warning about a view is at most this far from it. */
const WARNING_MS = 1_000

/** The guarantees for messages and views, by the simulator's checkers. */
export const safeTrace = (history: DrillHistory): Finding[] => check(history, 'safety')

/** After a run that has reached its end, every message has arrived and nobody is blocked. */
export const settledTrace = (history: DrillHistory): Finding[] =>
  history.all('end').length > 0 ? check(history, 'liveness') : []

function check(history: DrillHistory, kind: Checker['kind']): Finding[] {
  const trace = history.entries.flatMap((entry): TraceLine[] => {
    if (entry.type === 'trace') return [entry.line]
    const { type, process } = entry
    return type === 'stop' && history.events('left', process).length === 0 ? [{ process, event: 'crashed' }] : []
  })
  // The simulator learns the seats from the packets.
  const traced = { ...historyOf(trace), seats: SEATS[history.layout.program] }
  excuseMisledSurvivors(history, traced)
  return checkers
    .filter(checker => checker.kind === kind)
    .flatMap(checker => checker.check(trace, traced))
    .map(({ checker, process, what }) => ({ process, what: `${what} (${checker})` }))
}

/**
 * Survivors that a firewall has misled close their view among themselves, so they report no loss. The members that
 * stay in the lineage do not move on together with them, and need not have their last messages (guarantee 3).
 */
function excuseMisledSurvivors(history: DrillHistory, { lives }: History): void {
  for (const { before, lineage, members, isShared, isSuccessor } of lives.flatMap(life => life.stays)) {
    if (before === undefined || isSuccessor) continue
    const founding = history.events('view').find(view => view.lineage === lineage)!
    // The `transfer` of a sole survivor is empty whether it has closed its view or abandoned it.
    const hasClosed = members.length === 1 ? !hasAbandoned(history, founding) : isShared
    if (hasClosed && excuseOf(history, founding, false) === 'lineage under reject') before.isCutShort = true
  }
}

function hasAbandoned(history: DrillHistory, { process, atMs }: TracedEvent<'view'>): boolean {
  const warnings = history.all('note').filter(({ text }) => text.includes('TUTTI_POSSIBLE_LOSS'))
  return warnings.some(warning => warning.process === process && Math.abs(warning.atMs - atMs) < WARNING_MS)
}
