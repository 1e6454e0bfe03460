import { historyOf } from '../../../../src/sim/checkers/history.js'
import { type Checker, checkers } from '../../../../src/sim/checkers/index.js'
import type { Finding } from '../../../../src/sim/cluster/checker.js'
import type { TraceLine } from '../../../../src/sim/trace.js'
import type { DrillHistory } from '../history.js'

const SEATS = { production: 3, lan: 0, served: 3 }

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
  return checkers
    .filter(checker => checker.kind === kind)
    .flatMap(checker => checker.check(trace, traced))
    .map(({ checker, process, what }) => ({ process, what: `${what} (${checker})` }))
}
