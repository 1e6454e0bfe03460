import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { byzantineWorkload } from '../../campaigns/workloads/byzantine/run.js'
import { callsWorkload } from '../../campaigns/workloads/calls/run.js'
import { messageWorkload, replayOf } from '../../campaigns/workloads/messages/campaign.js'
import { recoveryWorkload } from '../../campaigns/workloads/recovery/run.js'
import { stateWorkload } from '../../campaigns/workloads/state/run.js'
import { transactionsWorkload } from '../../campaigns/workloads/transactions/run.js'
import { EVERY_CASE } from '../tier.js'

const congested = true
const SEEDS = EVERY_CASE ? 2 : 1

test('messages keep every guarantee while queues overflow', { tags: 'slow' }, async () => {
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
])('the workload %s keeps every guarantee on congested links', { tags: 'slow' }, async (_, workload) => {
  const { failed, figures } = await runWorkload(workload({ congested }), 1, SEEDS)
  expect(failed).toEqual([])
  expect(figures.congestions).toBeGreaterThanOrEqual(SEEDS)
})

test('the command that repeats a run has the flag', () => {
  expect(replayOf(7, { congested: true })).toBe('tutti sim --seed 7 --congested')
  expect(replayOf(7, { congested: false })).toBe('tutti sim --seed 7 --no-congested')
})
