// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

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
