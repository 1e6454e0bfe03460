import { expect, test } from 'vitest'
import { judge } from '../../../campaigns/cluster/checker.js'
import { LOSS_CHECKERS, type LossHistory } from '../../../campaigns/cluster/loss-auditor.js'

const NOTHING = { confirmed: [], final: [], clientChanges: [], clientCopies: [], beginnings: [], reports: [] }
const versionOf = (epoch: string, count: number) => ({ epochs: [[epoch, 0] as const], count })
const change = { process: 'a#1', state: 'map', version: versionOf('x', 5), atMs: 100 }
/** @param had  the epochs that the copy has had, and since when */
const final = (epoch: string, count: number, had: Record<string, number> = { x: 50 }) => [
  { process: 'c#1', state: 'map', version: versionOf(epoch, count), epochsAtMs: new Map(Object.entries(had)) },
]
const behind = (process: string) => [{ ...change, misled: [process] }]
const renumbered = [{ ...change, renumbered: [versionOf('y', 5)] }]
const report = (atMs: number) => [{ process: 'c#1', code: 'TUTTI_POSSIBLE_LOSS', atMs }]

test.each<[string, Partial<LossHistory>, number]>([
  ['a kept change', { final: final('x', 6) }, 0],
  ['a stale copy', { final: final('x', 4) }, 1],
  ['a copy that another group has replaced', { final: final('y', 9, { x: 50, y: 200 }) }, 1],
  ['a change that survivors have renumbered', { final: final('y', 5), confirmed: renumbered }, 0],
  ['a copy that lacks it under both versions', { final: final('y', 4), confirmed: renumbered }, 1],
  ['a reported loss', { final: final('x', 4), reports: report(200) }, 0],
  ['a report from before the change', { final: final('x', 4), reports: report(90) }, 1],
  ['a process behind a firewall', { final: final('x', 4), confirmed: behind('c#1') }, 0],
  ['a process on the same side of it', { final: final('x', 4), confirmed: behind('b#1') }, 1],
  ['a process that has never met the group of the change', { final: final('y', 9, { y: 50 }) }, 0],
  ['a process that has started after the change', { final: final('x', 4, { x: 200 }) }, 0],
])('kept-or-reported: %s', (_, history, violations) => {
  const all = { ...NOTHING, confirmed: [change], ...history }
  expect(judge(LOSS_CHECKERS, all).violations).toHaveLength(violations)
})

const applied = { process: 'c#1', state: 'map', lineage: 'x', index: 50, atMs: 100 }
const begins = (lineage: string, index: number, atMs = 200) => ({ lineage, index, atMs })

test.each<[string, string, Partial<LossHistory>, number]>([
  ['a lineage that begins after the change', 'y', { beginnings: [begins('y', 51)] }, 0],
  ['a lineage that uses its index again', 'y', { beginnings: [begins('y', 50)] }, 1],
  ['a cut that the client has never seen', 'z', { beginnings: [begins('y', 9), begins('z', 90, 300)] }, 1],
  ['a reported loss', 'y', { beginnings: [begins('y', 1)], reports: report(210) }, 0],
  ['a report from before the cut', 'y', { beginnings: [begins('y', 1)], reports: report(150) }, 1],
  [
    'a report of another process',
    'y',
    { beginnings: [begins('y', 1)], reports: [{ ...report(210)[0], process: 'a#1' }] },
    1,
  ],
  ['a re-form that has lost the merge', 'x', { beginnings: [begins('y', 1)] }, 0],
  ['a cut before the change', 'y', { beginnings: [begins('w', 1, 50), begins('y', 51)] }, 0],
])('kept-or-reported at a client: %s', (_, lineage, history, violations) => {
  const all = { ...NOTHING, clientChanges: [applied], clientCopies: [{ ...applied, lineage }], ...history }
  expect(judge(LOSS_CHECKERS, all).violations).toHaveLength(violations)
})
