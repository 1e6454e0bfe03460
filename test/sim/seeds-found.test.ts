import { expect, test } from 'vitest'
import { runCampaign } from '../../src/sim/campaign.js'

test.runIf(process.env.FULL === '1').each([
  ['a joiner founds a group if its own has excluded it and has ended', 2_002_434, {}],
  ['a joiner that enters its group twice receives nothing from before the gap', 2_002_811, {}],
  ['a last survivor that is leaving hands its state to joiners first', 377, { votersMax: 3, seconds: 30, faults: 8 }],
  ['joiners get their votes although a report waits behind a full window', 386, { votersMax: 3, seconds: 20 }],
])('%s (seed %i, FULL=1)', async (_, seed, options) => {
  const { failed } = await runCampaign(seed, 1, options)
  expect(failed.flatMap(({ violations }) => violations)).toEqual([])
})
