// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('two workers take turns, and one of them answers alone once the other has stopped', async () => {
  const run = examples({ join: { failureTimeoutMs: 30_000 } })
  const ask = async (fruit: string) => {
    const customer = run('requests/customer.mjs', fruit)
    return { code: await customer.ended, output: customer.output }
  }
  const anna = run('requests/worker.mjs', 'anna')
  await anna.shows('is ready')
  await run('requests/worker.mjs', 'bruno').shows('is ready')

  const { output } = await ask('pear')
  const [first, second] = output.match(/\w+$/gm)!
  expectShown(
    'docs/guides/topics.md',
    'prices',
    output.replace(/\w+$/gm, name => (name === first ? 'anna' : 'bruno')),
  )
  expect([first, second].sort()).toEqual(['anna', 'bruno'])

  await anna.kill('SIGINT')
  expect((await ask('apple')).output.match(/says bruno/g)).toHaveLength(4)
  expect(await ask('fig')).toEqual({ code: 1, output: expect.stringContaining('we do not sell that') })
})
