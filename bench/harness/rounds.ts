import { median } from './figures.js'
import { measureShuffled } from './shuffled.js'

export interface Rounds<Case> {
  readonly repetitions: number
  /** Called when a run begins. */
  readonly onRun?: (run: Case) => void
}

/** A case with the median of each figure, and the figures of each run. */
export type Medians<Case, Figures> = Case & Figures & { readonly runs: readonly Figures[] }

/** Each round measures every case once, so that a change in the machine's speed affects them alike. */
export async function inRounds<Case, Figures extends Record<keyof Figures, number>>(
  cases: readonly Case[],
  { repetitions, onRun }: Rounds<Case>,
  measure: (each: Case) => Promise<Figures>,
): Promise<Medians<Case, Figures>[]> {
  const runs: Figures[][] = cases.map(() => [])
  for (let round = 0; round < repetitions; round++) {
    const figures = await measureShuffled(cases, each => {
      onRun?.(each)
      return measure(each)
    })
    for (const [i, each] of figures.entries()) runs[i].push(each)
  }
  return cases.map((each, i) => {
    const keys = Object.keys(runs[i][0]) as (keyof Figures)[]
    const medians = Object.fromEntries(keys.map(key => [key, median(runs[i].map(run => run[key]))])) as Figures
    return { ...each, ...medians, runs: runs[i] }
  })
}
