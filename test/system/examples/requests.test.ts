// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('two workers share the requests, and one of them answers alone once the other has stopped', async () => {
  const run = examples({ join: { failureTimeoutMs: 30_000 } })
  const ask = async (fruit: string) => {
    const customer = run('requests/customer.mjs', fruit)
    return { code: await customer.ended, output: customer.output }
  }
  const anna = run('requests/worker.mjs', 'anna')
  await anna.shows('is ready')
  await run('requests/worker.mjs', 'bruno').shows('is ready')

  const { output } = await ask('pear')
  expect(new Set(output.match(/\w+$/gm))).toEqual(new Set(['anna', 'bruno']))
  // The turns begin once the customer has heard of both workers, which may be after its first request.
  let turn = 0
  const inTurns = output.replace(/\w+$/gm, () => ['anna', 'bruno'][turn++ % 2])
  expectShown('docs/guides/topics.md', 'prices', inTurns)

  await anna.kill('SIGINT')
  expect((await ask('apple')).output.match(/says bruno/g)).toHaveLength(4)
  expect(await ask('fig')).toEqual({ code: 1, output: expect.stringContaining('we do not sell that') })
})
