import { expect, test } from 'vitest'
import { runWorkload } from '../../src/sim/workload.js'
import { byzantineWorkload } from '../../src/sim/workloads/byzantine/run.js'
import { callsWorkload } from '../../src/sim/workloads/calls/run.js'
import { messageWorkload, replayOf } from '../../src/sim/workloads/messages/campaign.js'
import { recoveryWorkload } from '../../src/sim/workloads/recovery/run.js'
import { stateWorkload } from '../../src/sim/workloads/state/run.js'
import { transactionsWorkload } from '../../src/sim/workloads/transactions/run.js'
import { EVERY_CASE } from '../tier.js'

const congested = true
const SEEDS = EVERY_CASE ? 2 : 1
const timeout = SEEDS * 600_000

test('messages keep every guarantee while queues overflow', { tags: 'slow', timeout }, async () => {
  const workload = messageWorkload({ congested, ...{} })
  const { failed, figures } = await runWorkload(workload, 1, SEEDS)
  expect(failed).toEqual([])
  expect(figures.portDrops).toBeGreaterThan(0)
})

test.each([
  ['state', stateWorkload],
  ['recovery', recoveryWorkload],
  ['calls', callsWorkload],
  ['transactions', transactionsWorkload],
  ['byzantine', byzantineWorkload],
])('the workload %s keeps every guarantee on congested links', { tags: 'slow', timeout }, async (_, workload) => {
  const { failed, figures } = await runWorkload(workload({ congested }), 1, SEEDS)
  expect(failed).toEqual([])
  expect(figures.congestions).toBeGreaterThanOrEqual(SEEDS)
})

test('the command that repeats a run has the flag', () => {
  expect(replayOf(7, { congested: true })).toBe('tutti sim --seed 7 --congested')
  expect(replayOf(7, { congested: false })).toBe('tutti sim --seed 7 --no-congested')
})
