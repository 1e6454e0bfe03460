import { expect, test } from 'vitest'
import { judge } from '../../../src/sim/cluster/checker.js'
import { LOSS_CHECKERS, type LossHistory } from '../../../src/sim/cluster/loss-auditor.js'

const versionOf = (epoch: string, count: number) => ({ epochs: [[epoch, 0] as const], count })
const change = { process: 'a#1', state: 'map', version: versionOf('x', 5), atMs: 100 }
/** @param had  the epochs that the copy has had, and since when */
const final = (epoch: string, count: number, had: Record<string, number> = { x: 50 }) => [
  { process: 'c#1', state: 'map', version: versionOf(epoch, count), epochsAtMs: new Map(Object.entries(had)) },
]
const behind = (process: string) => [{ ...change, misled: [process] }]
const report = (atMs: number) => [{ process: 'c#1', code: 'TUTTI_POSSIBLE_LOSS', atMs }]

test.each<[string, Partial<LossHistory>, number]>([
  ['a kept change', { final: final('x', 6) }, 0],
  ['a stale copy', { final: final('x', 4) }, 1],
  ['a copy that another group has replaced', { final: final('y', 9, { x: 50, y: 200 }) }, 1],
  ['a reported loss', { final: final('x', 4), reports: report(200) }, 0],
  ['a report from before the change', { final: final('x', 4), reports: report(90) }, 1],
  ['a process behind a firewall', { final: final('x', 4), confirmed: behind('c#1') }, 0],
  ['a process on the same side of it', { final: final('x', 4), confirmed: behind('b#1') }, 1],
  ['a process that has never met the group of the change', { final: final('y', 9, { y: 50 }) }, 0],
  ['a process that has started after the change', { final: final('x', 4, { x: 200 }) }, 0],
])('kept-or-reported: %s', (_, history, violations) => {
  const all = { confirmed: [change], final: [], reports: [], ...history }
  expect(judge(LOSS_CHECKERS, all).violations).toHaveLength(violations)
})
