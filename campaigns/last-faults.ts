import type { FaultSpan } from '../src/sim/account/fault-log.js'
import { rounded } from '../src/sim/account/remark.js'
import { checkers, type Violation } from '../src/sim/checkers/index.js'
import type { TraceLine } from '../src/sim/trace.js'

const FAULTS_LISTED = 10

/** The faults that have led up to the violations of a run. */
export interface LastFaults {
  /** The time of the first violation. If the checkers cannot tell it, the faults are the last ones of the run. */
  readonly beforeMs?: number
  readonly faults: readonly FaultSpan[]
}

export function lastFaultsOf(
  violations: readonly Violation[],
  trace: readonly TraceLine[],
  spans: readonly FaultSpan[],
): LastFaults {
  const broken = new Set(violations.map(({ checker }) => checker))
  const times = [...violations.map(({ atMs }) => atMs), ...Array.from(broken, name => onsetOf(name, trace))]
  const beforeMs = times.reduce<number>((first, atMs = Infinity) => Math.min(first, atMs), Infinity)
  const faults = spans.filter(({ atMs }) => atMs <= rounded(beforeMs)).slice(-FAULTS_LISTED)
  return beforeMs < Infinity ? { beforeMs: rounded(beforeMs), faults } : { faults }
}

/** Each prefix of a correct trace keeps the safety guarantees. So the shortest broken prefix dates a violation. */
function onsetOf(guarantee: string, trace: readonly TraceLine[]): number | undefined {
  const checker = checkers.find(({ name, kind }) => name === guarantee && kind === 'safety')
  const isBrokenBy = (lines: number): boolean => checker!.check(trace.slice(0, lines)).length > 0
  if (checker === undefined || !isBrokenBy(trace.length)) return undefined
  let [held, broken] = [0, trace.length]
  while (broken - held > 1) {
    const middle = (held + broken) >> 1
    if (isBrokenBy(middle)) broken = middle
    else held = middle
  }
  return trace[broken - 1].t
}
