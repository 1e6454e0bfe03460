// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { type Example, examples, killExamples } from './example.js'

const run = examples({ join: { failureTimeoutMs: 10_000 } })
afterEach(killExamples)

function mailboxesOf({ output }: Example): number[] {
  const owned = new Set<number>()
  for (const [, verb, mailbox] of output.matchAll(/^(start|stop) mailbox (\d+)/gm))
    owned[verb === 'start' ? 'add' : 'delete'](Number(mailbox))
  return [...owned]
}

test('the mailboxes are spread as workers leave, come and die', async () => {
  const workers = Array.from({ length: 3 }, () => run('shared-jobs/worker.mjs'))
  const spread = (each: number) =>
    expect
      .poll(() => [workers.map(worker => mailboxesOf(worker).length), new Set(workers.flatMap(mailboxesOf)).size])
      .toEqual([workers.map(() => each), 12])
  await spread(4)
  const leaver = workers.shift()!
  await leaver.kill('SIGTERM')
  expect(mailboxesOf(leaver)).toEqual([])
  await Promise.all([spread(6), workers[0].shows('is gone: graceful')])
  workers.push(run('shared-jobs/worker.mjs'))
  await Promise.all([spread(4), workers[2].shows(/is here, as process \d+/)])
  await workers.shift()!.kill()
  await Promise.all([spread(6), workers[0].shows('is gone: excluded')])
})
