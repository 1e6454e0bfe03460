// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'
import { withoutWaiting } from './without-waiting.js'

afterEach(killExamples)

test('the shop sells what both members can supply, and gives the rest back', async () => {
  const shop = examples({ join: { failureTimeoutMs: 10_000 } })('transactions/shop.mjs')
  expect(await shop.ended).toBe(0)
  expectShown('docs/guides/transactions.md', 'shop', withoutWaiting(shop))
})
