import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { SimCluster } from '../../campaigns/cluster/cluster.js'
import { PROGRESS_CHECKERS } from '../../campaigns/cluster/progress.js'

const stallsOf = (confirmedMs: number[]) =>
  judge(PROGRESS_CHECKERS, [
    { cause: 'flapping', fromMs: 1_000, untilMs: 4_000, stallMsMax: 1_000, confirmedMs },
  ]).violations.map(({ what }) => what)

test('a stall may last as long as its bound', () => {
  expect(stallsOf([2_000, 3_000])).toEqual([])
})

test.each([
  ['at the beginning', [2_001, 3_000], 1_001, 1_000],
  ['from which the group recovers', [1_500, 2_501, 3_500], 1_001, 1_500],
  ['at the end', [2_000, 2_999], 1_001, 2_999],
  ['that never ends', [], 3_000, 1_000],
])('the checker catches a stall %s', (_, confirmedMs, stallMs, sinceMs) => {
  expect(stallsOf(confirmedMs)).toEqual([`confirmed nothing for ${stallMs} ms from ${sinceMs} ms on, during: flapping`])
})

test('the checker catches an exclusion that the cause does not excuse', () => {
  const period = { cause: 'barriers', fromMs: 0, untilMs: 500, stallMsMax: 1_000, confirmedMs: [], excluded: ['p#1'] }
  expect(judge(PROGRESS_CHECKERS, [period]).violations).toMatchObject([{ what: 'was excluded during: barriers' }])
})

test.each([
  ['a minority', ['c'], []],
  ['a majority', ['b', 'c'], ['progress']],
])('the watch of a real group while %s is paused', { tags: 'slow' }, async (_, paused, broken) => {
  const cluster = new SimCluster(
    1,
    { servers: 3, congested: false },
    {
      group: 'app',
      hosts: ['a', 'b', 'c'],
      run: process => {
        void process.join({ receive: false })
        return {}
      },
    },
  )
  await cluster.mustSettle()
  await cluster.progress.during('a pause', 3_500, async () => {
    for (const host of paused) cluster.process(host)!.pause(5_000)
    await cluster.sim.run(8_000)
  })
  await cluster.mustSettle()
  expect(cluster.check().map(({ checker }) => checker)).toEqual(broken)
})
