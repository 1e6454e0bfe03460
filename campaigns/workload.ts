import type { Violation } from '../src/sim/checkers/index.js'
import type { LastFaults } from './last-faults.js'

/** What explains a run to its reader. */
export interface RunAccount {
  /** Present if a built-in workload has found violations. */
  readonly lastFaults?: LastFaults
  /** Returns the run as lines of text, with the start and the end of each fault. */
  lines(): string[]
}

/** The result of one seed. */
export interface Verdict extends RunAccount {
  readonly seed: number
  readonly hash: string
  readonly violations: readonly Violation[]
  /** How often each situation occurred. */
  readonly figures: Readonly<Record<string, number>>
}

/** An application, the faults that strike it, and the checkers that judge it. */
export interface Workload<Result extends Verdict = Verdict> {
  /** Names of the checkers. */
  readonly guarantees: readonly string[]
  run(seed: number): Promise<Result>
}

/** The results of many seeds. */
export interface Verdicts {
  readonly hashes: readonly string[]
  readonly failed: readonly Pick<Verdict, 'seed' | 'violations' | 'lastFaults'>[]
  /** The counters, summed over all runs. */
  readonly figures: Readonly<Record<string, number>>
}

/** Runs `count` consecutive seeds, starting at `first`, and calls `report` after each. */
export async function runWorkload<Result extends Verdict>(
  workload: Workload<Result>,
  first: number,
  count: number,
  report: (verdict: Result) => void = () => {},
): Promise<Verdicts> {
  const hashes: string[] = []
  const failed: Verdicts['failed'][number][] = []
  const figures: Record<string, number> = {}
  for (const seed of seedsFrom(first, count)) {
    const verdict = await workload.run(seed)
    for (const [name, value] of Object.entries(verdict.figures)) figures[name] = (figures[name] ?? 0) + value
    hashes.push(verdict.hash)
    const { violations, lastFaults } = verdict
    if (violations.length > 0) failed.push({ seed, violations, ...(lastFaults && { lastFaults }) })
    report(verdict)
  }
  return { hashes, failed, figures }
}

function* seedsFrom(first: number, count: number): Generator<number> {
  // Larger numbers have no exact successor: the loop would run no seed, and the campaign would pass.
  if (!Number.isSafeInteger(first) || first < 0 || !Number.isSafeInteger(first + (count - 1)))
    throw new RangeError(`seeds are integers from 0 to 2^53 - 1, not ${first} and ${count - 1} more`)
  for (let seed = first; seed < first + count; seed++) yield seed
}
