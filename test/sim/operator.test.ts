import { expect, test } from 'vitest'
import type { Fault } from '../../campaigns/workloads/messages/faults.js'
import { runSchedule } from '../../campaigns/workloads/messages/run.js'
import { type Schedule, scheduleOf } from '../../campaigns/workloads/messages/schedule.js'

/** a is the senior of two, and b is without it from 2 s to 5 s. */
function scheduleWith(fault: Fault, leavesAtMs: number): Schedule {
  const members = [
    { name: 'a', joinsAtMs: 0, leavesAtMs, readsMs: 0 },
    { name: 'b', joinsAtMs: 500, leavesAtMs: Infinity, readsMs: 0 },
  ]
  const empty = scheduleOf(1, { members: 2, seconds: 12, messages: 0, faults: 0 })
  return { ...empty, members, faults: [fault], state: undefined, replicas: [] }
}
const during = { atMs: 2_000, untilMs: 5_000 }

test('a survivor whose senior has rebooted needs no operator', async () => {
  const reboot: Fault = { kind: 'crash', ...during, member: 'a', isSilent: true, againMs: undefined }
  const { violations, figures } = await runSchedule(scheduleWith(reboot, Infinity))
  expect([violations, figures.reforms]).toEqual([[], 0])
})

test('the operator re-forms a survivor whose senior has left for good behind a partition', {
  tags: 'slow',
}, async () => {
  const partition: Fault = { kind: 'partition', ...during, sides: [['a'], ['b']] }
  const { violations, figures } = await runSchedule(scheduleWith(partition, 4_500))
  expect([violations, figures.reforms]).toEqual([[], 1])
})
