// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('the outdated price is outvoted', async () => {
  const quotes = examples()('voting/quotes.mjs')
  expect(await quotes.ended).toBe(0)
  expect(quotes.output).toContain('an apple costs 30 cents\noutvoted: c\n')
})
