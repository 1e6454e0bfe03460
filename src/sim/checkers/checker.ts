import type { TraceLine } from '../trace.js'
import type { History } from './history.js'

/** A violation. `what` completes the sentence that begins with the process: "b delivered …". */
export interface Violation {
  readonly checker: string
  readonly process: string
  readonly what: string
}

export interface Checker {
  readonly name: string
  /**
   * `safety`: nothing bad happens; this holds for every trace. `liveness`: something good happens in the end; this holds
   * only for a trace that ends with a healed network and enough time for all repairs.
   */
  readonly kind: 'safety' | 'liveness'
  /**
   * Time and memory are linear in the length of the trace. Lines of crashed processes count like all others.
   * @param history  the history of the trace, if the caller has it already
   */
  check(trace: readonly TraceLine[], history?: History): Violation[]
}
