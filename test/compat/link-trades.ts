import type { Figure, Recorded, Score } from './link-records.js'

/** Judges a scenario against the best release, and against the trades that bench/README.md states. */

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

export const isWorse = (figure: Figure, value: number, than: number): boolean =>
  figure === 'goodput' ? value < than : value > than

/** The rows of the table under the heading "Trades". A row may name several scenarios. */
export function tradesIn(page: string): Trade[] {
  const section = /^### Trades\n(.*?)^#/ms.exec(page)?.[1]
  if (section === undefined) throw new Error('the page lacks the heading "Trades"')
  const rows = section.split('\n').filter(line => line.startsWith('|'))
  return rows.slice(2).flatMap(row => {
    const [, names, figure, worst, reason] = row.split('|').map(cell => cell.replaceAll('`', '').trim())
    const trade = { figure, worst: Number.parseFloat(worst.replaceAll(',', '')), reason }
    return names.split(/, */).map(name => ({ scenario: `${name}/8M`, ...trade }))
  })
}

/** @param trades  those of this scenario */
export function objectionsTo(score: Score, { releases }: Recorded, trades: readonly Trade[]): string[] {
  return (Object.keys(LIMITS) as Figure[]).flatMap(figure => {
    const value = score[figure]
    const trade = trades.find(each => each.figure === figure)
    const reached = Object.values(releases).flatMap(theirs => theirs?.[figure] ?? [])
    const best = figure === 'goodput' ? Math.max(...reached) : Math.min(...reached)
    const isBehind = value !== undefined && isWorse(figure, value, LIMITS[figure]!(best))
    const facts = `${figure} is ${value}, and the best release has ${best}`
    if (trade === undefined) return isBehind ? `${facts}: fix it, or state the trade in bench/README.md` : []
    if (!isBehind) return `${facts}: remove the trade from bench/README.md`
    return isWorse(figure, value, trade.worst) ? `${facts}: the trade accepts only ${trade.worst}` : []
  })
}
