import { expect, test } from 'vitest'
import { judge } from '../../../src/sim/cluster/checker.js'
import { LOSS_CHECKERS, type LossHistory } from '../../../src/sim/cluster/loss-auditor.js'

const copy = (process: string, epoch: string, count: number, atMs: number) =>
  ({ process, state: 'map', version: { epochs: [[epoch, 0]], count }, atMs }) as const
const confirmed = [copy('a#1', 'x', 5, 100)]
const behind = (process: string) => [{ ...confirmed[0], misled: [process] }]
const report = (atMs: number) => [{ process: 'c#1', code: 'TUTTI_POSSIBLE_LOSS', atMs }]

test.each<[string, Partial<LossHistory>, number]>([
  ['a kept change', { final: [copy('c#1', 'x', 6, 50)] }, 0],
  ['a stale copy', { final: [copy('c#1', 'x', 4, 50)] }, 1],
  ['the copy of another group', { final: [copy('c#1', 'y', 9, 50)] }, 1],
  ['a reported loss', { final: [copy('c#1', 'x', 4, 50)], reports: report(200) }, 0],
  ['a report from before the change', { final: [copy('c#1', 'x', 4, 50)], reports: report(90) }, 1],
  ['a process behind a firewall', { confirmed: behind('c#1'), final: [copy('c#1', 'x', 4, 50)] }, 0],
  ['a process on the same side of it', { confirmed: behind('b#1'), final: [copy('c#1', 'x', 4, 50)] }, 1],
  ['a state whose holders have all ended', { final: [copy('c#2', 'y', 1, 200)] }, 0],
])('kept-or-reported: %s', (_, history, violations) => {
  expect(judge(LOSS_CHECKERS, { confirmed, final: [], reports: [], ...history }).violations).toHaveLength(violations)
})
