// @module-tag slow

import { expect, it } from 'vitest'
import { replayOf, runCampaign } from '../../campaigns/workloads/messages/campaign.js'
import type { Run } from '../../campaigns/workloads/messages/run.js'
import type { ScheduleOptions } from '../../campaigns/workloads/messages/schedule.js'
import { SOAK } from '../tier.js'

/** Number of seeds for the default shape, and for each size of small groups. `npm run soak -- seeds` runs more. */
const SEEDS = SOAK ? 12 : 2
const SMALL_SEEDS = SOAK ? 100 : 2
/** The soak continues up to this number until it has met all events below. */
const SEEDS_MAX = 120
/** Seeds 0 and 1 are long runs. */
const FIRST = SOAK ? 0 : 2
const SHAPE = {}

/** Events that the soak must include at least MET_MIN times, so that it tests them. */
const MET = [
  'repairsForOthers',
  'nacksSuppressed',
  'tailsRecovered',
  'windowClosings',
  'sequenceWraps',
  'fragmentsRepaired',
] as const
const MET_MIN = 20
/** Rare events that the soak must include. */
const MET_SELDOM = [
  'fills',
  'ballotsOutbid',
  'valuesReproposed',
  'exclusions',
  'blocks',
  'crashesInJoin',
  'rollingRestarts',
  'merges',
] as const

/** Rare events of ordering that the soak must include. */
const MET_ORDERING = [
  'causalWaits',
  'orderRuns',
  'orderedAtClose',
  'sequencerKills',
  'totalAcrossViews',
  'safeBeforeClose',
  'safeAtClose',
] as const

it(`at least ${SEEDS} seeds keep every promise`, async () => {
  const common = MET.map(name => ({ name, left: MET_MIN }))
  const rare = [...MET_SELDOM, ...MET_ORDERING].map(name => ({ name, left: 1 }))
  let unmet = SOAK ? [...common, ...rare] : []
  for (let i = 0; i < (unmet.length > 0 ? SEEDS_MAX : SEEDS); i++) {
    const { failed, figures } = await runCampaign(FIRST + i, 1, SHAPE)
    expect(failed.map(run => report(run, SHAPE))).toEqual([])
    unmet = unmet.map(({ name, left }) => ({ name, left: left - (figures[name] ?? 0) })).filter(({ left }) => left > 0)
  }
  expect(unmet).toEqual([])
})

/** Small groups lose their quorum through faults that a larger group survives. */
it.each([2, 3, 4])('groups of %j keep every promise, too', async members => {
  const shape = { members, faults: 6 }
  const { failed } = await runCampaign(members * 1_000, SMALL_SEEDS, shape)
  expect(failed.map(run => report(run, shape))).toEqual([])
})

const report = ({ seed, violations }: Pick<Run, 'seed' | 'violations'>, shape?: ScheduleOptions): string =>
  [
    replayOf(seed, shape),
    ...violations.slice(0, 5).map(({ checker, process, what }) => `${checker}: ${process} ${what}`),
  ].join('\n')
