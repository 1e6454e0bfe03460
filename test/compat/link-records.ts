import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { median } from '../../bench/harness/figures.js'
import { QUIET_CROWDS } from '../../bench/links/crowds.js'
import type { LinkFigures } from '../../bench/links/figures.js'
import { isFeed, type LinkScenario } from '../../bench/links/scenario.js'
import { EVERYDAY_SCENARIOS } from '../../bench/links/scenarios.js'
import { type SimulatedLinkOptions, simulateLinks } from '../../bench/links/simulated.js'

/** The best figures that any release has reached in the everyday scenarios. */

export const COMPARED = EVERYDAY_SCENARIOS.filter(({ name }) => name.endsWith('/8M'))

/**
 * Named like the columns of `tutti bench links`. `goodput` is in percent, and that of the slower of two groups.
 * `packets` are those for each message, and `idle` is in Mbit/s.
 */
export type Figure = 'goodput' | 'wire' | 'p99' | 'max' | 'straggler' | 'excluded' | 'packets' | 'idle'
export type Score = Partial<Record<Figure, number>>

export interface Recorded {
  /** Of the scenario's definition. */
  readonly digest: string
  readonly best: Score
}

const FILE = new URL('link-records.json', import.meta.url)
/** JSON has no Infinity, which is the `wire` of a run in which nothing arrived. */
const FIGURE_MAX = 1e6

export const readRecords = (): Record<string, Recorded> => JSON.parse(readFileSync(FILE, 'utf8'))

/** Writes one line for each score, and drops the scenarios that no longer exist. */
export function writeRecords(records: Record<string, Recorded>): void {
  const kept = Object.fromEntries(COMPARED.map(({ name }) => [name, records[name]]))
  const text = JSON.stringify(kept, null, 2).replace(/\{[^{}]*\}/g, score => score.replace(/\s+/g, ' '))
  writeFileSync(FILE, `${text}\n`)
}

export const isWorse = (figure: Figure, value: number, than: number): boolean =>
  figure === 'goodput' ? value < than : value > than

/** The better value of each figure. */
export function bestOf(score: Score, other: Score): Score {
  const better = (Object.entries(other) as [Figure, number][]).filter(
    ([figure, value]) => score[figure] === undefined || isWorse(figure, score[figure], value),
  )
  return { ...score, ...Object.fromEntries(better) }
}

export const digestOf = (scenario: LinkScenario): string =>
  createHash('sha256')
    .update(JSON.stringify(Object.entries(scenario).sort()))
    .digest('hex')
    .slice(0, 8)

/** Under loss, and for a feed behind a policer, a few bursts decide a figure. It varies severalfold between seeds. */
function seedsOf(scenario: LinkScenario): number {
  // Its seeds range from 60 to 73 %, around a target of 65.
  if (scenario.name.startsWith('loss5-bursts-followers/')) return 17
  // Its p99 moves in steps of one frame, and a third of the seeds are above the limit.
  if (scenario.name.startsWith('frames-loss/')) return 25
  // Its seeds range from 19 to 47 %.
  if (scenario.hasRival) return 5
  if (isFeed(scenario)) return scenario.loss > 0 || scenario.policerMbit !== undefined ? 9 : 1
  return scenario.loss > 0 ? 5 : 1
}

/** Each figure is the median of the scenario's seeds. */
export async function measure(scenario: LinkScenario, baseline?: SimulatedLinkOptions['baseline']): Promise<Score> {
  const scores: Score[] = []
  for (let seed = 1; seed <= seedsOf(scenario); seed++)
    scores.push(scoreOf(scenario, await simulateLinks(scenario, { seed, baseline })))
  const figures = (Object.keys(scores[0]) as Figure[]).filter(figure => scores[0][figure] !== undefined)
  const middle = (figure: Figure): number => median(scores.map(score => Math.min(score[figure]!, FIGURE_MAX)))
  return Object.fromEntries(figures.map(figure => [figure, Number(middle(figure).toPrecision(3))]))
}

function scoreOf({ name, senders }: LinkScenario, figures: LinkFigures): Score {
  const { goodput, rivalGoodput = Infinity, wireBytesPerByte: wire, feed, packets, exclusions } = figures
  if (senders === 0) return { idle: packets!.idleMbit, excluded: exclusions }
  if (name.split('/')[0] in QUIET_CROWDS)
    return { p99: feed!.p99Ms, packets: packets!.perMessage, excluded: exclusions }
  if (feed === undefined) return { goodput: 100 * Math.min(goodput, rivalGoodput), wire, excluded: exclusions }
  return { p99: feed.p99Ms, max: feed.maxMs, straggler: feed.stragglerP99Ms, wire, excluded: exclusions }
}
