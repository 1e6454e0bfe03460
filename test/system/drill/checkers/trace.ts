import type { Finding } from '../../../../campaigns/cluster/checker.js'
import { type History, historyOf } from '../../../../src/sim/checkers/history.js'
import { type Checker, checkers } from '../../../../src/sim/checkers/index.js'
import type { TraceLine } from '../../../../src/sim/trace.js'
import type { DrillHistory } from '../history.js'
import { excuseOf, hasWarned } from './lineage.js'

const SEATS = { production: 3, lan: 0, served: 3, transfers: 3 }

/** The guarantees for messages and views, by the simulator's checkers. */
export const safeTrace = (history: DrillHistory): Finding[] => check(history, 'safety')

/** After a run that has reached its end, every message has arrived and nobody is blocked. */
export const settledTrace = (history: DrillHistory): Finding[] =>
  history.all('end').length > 0 ? check(history, 'liveness') : []

function check(history: DrillHistory, kind: Checker['kind']): Finding[] {
  // A Byzantine group has one view, whose members outlive their processes. Its order shows in the books.
  if (history.layout.program === 'ledger') return []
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
 * Without `servers`, survivors that a firewall has misled close their view among themselves, and the others may lack
 * their last messages. That is excused only if whoever gives way afterwards warns of it.
 */
function excuseMisledSurvivors(history: DrillHistory, { lives }: History): void {
  for (const { before, lineage, members, isShared, isSuccessor } of lives.flatMap(life => life.stays)) {
    if (before === undefined || isSuccessor) continue
    const founding = history.events('view').find(view => view.lineage === lineage)!
    // The `transfer` of a sole survivor is empty whether it has closed its view or abandoned it.
    const hasClosed = members.length === 1 ? !hasWarned(history, founding) : isShared
    before.isMisled = hasClosed && excuseOf(history, founding, false) === 'lineage under reject'
  }
}
