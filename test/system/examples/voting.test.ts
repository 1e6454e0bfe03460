import { afterEach, expect, test } from 'vitest'
import { FULL } from '../../tier.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test.runIf(FULL)('the outdated price is outvoted (FULL=1)', async () => {
  const quotes = examples()('voting/quotes.mjs')
  expect(await quotes.ended).toBe(0)
  expect(quotes.output).toContain('an apple costs 30 cents\noutvoted: c\n')
})
