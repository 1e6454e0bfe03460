// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('a board skips quotes, and a later one has the last prices of a feed that has gone', async () => {
  const run = examples({ join: { failureTimeoutMs: 30_000 } })
  const feed = run('quotes/feed.mjs', 'acme', 'globex')
  const board = run('quotes/board.mjs', 'quotes.*')
  await board.shows(/^quotes\.globex [\d.]+ from .*, [1-9]\d* skipped$/m)
  await feed.kill('SIGINT')
  expect(feed.output).toBe('')
  const [, price] = await run('quotes/board.mjs', '*.acme').shows(/^quotes\.acme ([\d.]+) \(retained\)\n$/)
  await expect.poll(() => board.output.match(/(?<=^quotes\.acme )[\d.]+/gm)?.at(-1)).toBe(price)
})
