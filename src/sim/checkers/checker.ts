import type { TraceLine } from '../trace.js'
import { type History, historyOf } from './history.js'
import type { Life } from './life.js'

/** A broken guarantee. `what` continues a sentence that begins with the process: "b delivered …". */
export interface Violation {
  readonly checker: string
  readonly process: string
  readonly what: string
  /** The simulated time at which it showed. Absent if the checker does not know it, or judges the end of the run. */
  readonly atMs?: number | undefined
}

export interface Checker {
  readonly name: string
  /**
   * A `safety` guarantee says that nothing bad happens, and holds for every trace. A `liveness` guarantee says that
   * something good happens eventually, and holds only for a trace that ends with a healed network and enough time to
   * recover.
   */
  readonly kind: 'safety' | 'liveness'
  /**
   * Returns the violations in a trace. Time and memory are linear in its length. Lines of crashed processes count like
   * all others.
   * @param history  the history of the trace, if the caller already has it
   */
  check(trace: readonly TraceLine[], history?: History): Violation[]
}

/** Notes a violation by a life, or by the process with that id. */
export type Report = (who: Life | string, what: string) => void

type Rule = (history: History, report: Report, trace: readonly TraceLine[]) => void

export const safety = (name: string, rule: Rule): Checker => checkerOf(name, 'safety', rule)
export const liveness = (name: string, rule: Rule): Checker => checkerOf(name, 'liveness', rule)

function checkerOf(name: string, kind: Checker['kind'], rule: Rule): Checker {
  const check: Checker['check'] = (trace, history = historyOf(trace)) => {
    const violations: Violation[] = []
    const report: Report = (who, what) => {
      violations.push({ checker: name, process: typeof who === 'string' ? who : who.process.id, what })
    }
    rule(history, report, trace)
    return violations
  }
  return { name, kind, check }
}
