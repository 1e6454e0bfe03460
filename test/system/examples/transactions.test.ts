// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('the shop sells what both members can supply, and gives the rest back', async () => {
  const shop = examples({ join: { failureTimeoutMs: 10_000 } })('transactions/shop.mjs')
  expect(await shop.ended).toBe(0)
  expect(shop.output).toContain('sold 2 apples\npayments refused: only 200 left\n8 apples and 200 cents are left\n')
})
