import type { Violation } from '../../src/sim/checkers/index.js'

/** A violation, or the name of a case that the guarantee excludes. */
export type Finding<Exception extends string = never> = Omit<Violation, 'checker'> | Exception

/** Judges one guarantee of a workload by the history of a run. */
export type WorkloadChecker<History, Exception extends string = never> = (
  history: History,
) => Iterable<Finding<Exception>>

/** Checkers by the names of their guarantees. */
export type WorkloadCheckers<History, Exception extends string = never> = Readonly<
  Record<string, WorkloadChecker<History, Exception>>
>

export interface Judgement {
  readonly violations: Violation[]
  /** How often each exception applied. */
  readonly exceptions: Record<string, number>
}

export function judge<History, Exception extends string = never>(
  own: WorkloadCheckers<History, Exception>,
  history: History,
  excusable: readonly Exception[] = [],
): Judgement {
  const violations: Violation[] = []
  const exceptions = Object.fromEntries(excusable.map(name => [`excused: ${name}`, 0]))
  for (const [checker, check] of Object.entries(own)) {
    for (const finding of check(history)) {
      if (typeof finding === 'string') exceptions[`excused: ${finding}`]++
      else violations.push({ checker, ...finding })
    }
  }
  return { violations, exceptions }
}

/**
 * Makes checkers of rules that each judge one subject of a history, such as a call or a stream.
 * @param findingOf  attributes the text that a rule yields to a process
 */
export function forEachSubject<History, Subject>(
  subjectsOf: (history: History) => readonly Subject[],
  findingOf: (subject: Subject, what: string) => Finding,
  rules: Readonly<Record<string, (subject: Subject, history: History) => Iterable<string>>>,
): WorkloadCheckers<History> {
  const entries = Object.entries(rules).map(([name, rule]): [string, WorkloadChecker<History>] => [
    name,
    history => subjectsOf(history).flatMap(each => Array.from(rule(each, history), what => findingOf(each, what))),
  ])
  return Object.fromEntries(entries)
}

export const at = ({ atMs }: { readonly atMs: number }): string => `at ${Math.round(atMs)} ms`
