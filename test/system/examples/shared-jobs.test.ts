// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { runTutti } from '../../cli/pipe-process.js'
import { freePort } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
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
  const start = (number: number) => run('shared-jobs/worker.mjs', `worker-${number}`)
  const workers = [1, 2, 3].map(start)
  const spread = (each: number) =>
    expect
      .poll(() => [workers.map(worker => mailboxesOf(worker).length), new Set(workers.flatMap(mailboxesOf)).size])
      .toEqual([workers.map(() => each), 12])
  await spread(4)
  const leaver = workers.shift()!
  await leaver.kill('SIGTERM')
  expect(mailboxesOf(leaver)).toEqual([])
  await Promise.all([spread(6), workers[0].shows('is gone: graceful')])
  workers.push(start(1))
  await Promise.all([spread(4), workers[2].shows(/is here, as process \d+/)])
  await workers.shift()!.kill()
  await Promise.all([spread(6), workers[0].shows('is gone: excluded')])
  workers.push(...[4, 5, 6, 7].map(start))
  await spread(2)
})

test('the guide shows the shards of three workers, and what two of them take over', async () => {
  const port = freePort()
  const run = examples({ join: { port, failureTimeoutMs: 10_000 } })
  const start = (name: string) => run('shared-jobs/worker.mjs', name)
  const workers = ['worker-1', 'worker-2', 'worker-3'].map(start)
  await expect.poll(() => workers.map(worker => mailboxesOf(worker).length)).toEqual([4, 4, 4])
  const { stdout } = await runTutti(['state', 'jobs', '--interface', '127.0.0.1', '--port', `${port}`])
  expectShown('docs/guides/leader-and-lock.md', 'shards', stdout)
  await workers.pop()!.kill('SIGTERM')
  await expect.poll(() => workers.map(worker => mailboxesOf(worker).length)).toEqual([6, 6])
})
