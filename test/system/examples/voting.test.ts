// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'
import { withoutWaiting } from './without-waiting.js'

afterEach(killExamples)

test('the outdated price is outvoted', async () => {
  const quotes = examples()('voting/quotes.mjs')
  expect(await quotes.ended).toBe(0)
  expectShown('docs/guides/voting.md', 'quotes', withoutWaiting(quotes))
})
