import { type Figure, isWorse, type Score } from './link-records.js'

/** Judges a scenario against the best release, and against the accepted trades. */

export interface Trade {
  readonly scenario: string
  readonly figure: string
  /** The worst value that the trade accepts. */
  readonly worst: number
  readonly reason: string
}

/** Beyond this limit, a figure is clearly behind the best one. `max` is left out, because it includes view changes. */
export const LIMITS: Partial<Record<Figure, (best: number) => number>> = {
  goodput: best => 0.8 * best,
  wire: best => 1.5 * best,
  packets: best => 1.5 * best,
  idle: best => 1.5 * best,
  p99: best => 1.5 * best + 5,
  straggler: best => 1.5 * best + 5,
  excluded: best => best,
}

export const TRADES: readonly Trade[] = [
  {
    scenario: 'frames-policer/8M',
    figure: 'straggler',
    worst: 35,
    reason:
      'The policer drops most of each frame, and repairs keep to a window that has shrunk as for a congested port. The best figure comes from ignoring loss, which collapses behind a policer at full rate',
  },
  {
    scenario: 'bursts-policer/8M',
    figure: 'p99',
    worst: 150,
    reason:
      'New messages keep to a window that the policer has shrunk. The best figure comes from putting 35 bytes on the wire for each byte',
  },
  {
    scenario: 'bursts-policer/8M',
    figure: 'wire',
    worst: 20,
    reason:
      "Only a lasting backlog is limited to a policer's rate. Limiting these bursts would delay them by half a second for all receivers",
  },
]

/** @param trades  those of this scenario */
export function objectionsTo(score: Score, record: Score, trades: readonly Trade[]): string[] {
  return (Object.keys(LIMITS) as Figure[]).flatMap(figure => {
    const value = score[figure]
    const trade = trades.find(each => each.figure === figure)
    const best = record[figure]!
    const isBehind = value !== undefined && isWorse(figure, value, LIMITS[figure]!(best))
    const facts = `${figure} is ${value}, and the best release has ${best}`
    if (trade === undefined) return isBehind ? `${facts}: fix it, or state the trade in link-trades.ts` : []
    if (!isBehind) return `${facts}: remove the trade from link-trades.ts`
    return isWorse(figure, value, trade.worst) ? `${facts}: the trade accepts only ${trade.worst}` : []
  })
}
