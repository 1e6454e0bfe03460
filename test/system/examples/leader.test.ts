// @module-tag slow

import { afterEach, expect, test, vi } from 'vitest'
import { runTutti } from '../../cli/pipe-process.js'
import { freePort } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'
import { withoutWaiting } from './without-waiting.js'

const run = examples()
afterEach(killExamples)

test('the next machine polls the mailbox if the one before is killed, or leaves', async () => {
  const all = Array.from({ length: 4 }, () => run('leader/mailbox.mjs'))
  await Promise.all(all.map(machine => machine.shows('has joined')))
  const tokens: bigint[] = []
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    const polling = () => all.filter(({ output }) => output.includes('polls') && !output.includes('stopped'))
    await expect.poll(polling).toHaveLength(1)
    const [machine] = polling()
    tokens.push(BigInt((await machine.shows(/token (\d+)/))[1]))
    await machine.kill(signal)
    expect(machine.output.includes('stopped')).toBe(signal !== 'SIGKILL')
    all.splice(all.indexOf(machine), 1)
  }
  expect(tokens).toEqual(tokens.toSorted((a, b) => (a < b ? -1 : 1)))
  await expect.poll(() => all.filter(({ output }) => output.includes('polls'))).toHaveLength(1)
})

test('the guide shows who has the lock, and what the leader prints', async () => {
  const port = freePort()
  const start = examples({ join: { port, failureTimeoutMs: 10_000 } })
  const workers = [1, 2, 3].map(number => start('leader/mailbox.mjs', `worker-${number}`))
  const state = async () => (await runTutti(['state', 'mail', '--interface', '127.0.0.1', '--port', `${port}`])).stdout
  const polling = () => workers.find(({ output }) => output.includes('polls'))
  await expect.poll(polling).toBeDefined()
  await vi.waitFor(async () => expectShown('docs/guides/leader-and-lock.md', 'state', await state()), 30_000)
  const leader = polling()!
  await leader.kill('SIGINT')
  expectShown('docs/guides/leader-and-lock.md', 'leader', withoutWaiting(leader))
})
