// The main rows of the matrix. `npm run soak` runs all of them, with more seeds.
import { expect, test } from 'vitest'
import { BOUNDS } from './matrix/bounds.mjs'
import { judge, SITUATIONS } from './matrix/judge.mjs'

const MAIN_ROWS = [
  ...['over-abort', 'over-tiers', 'pool-run-nested', 'pool-run-callers'],
  ...['order-cancel', 'order-two-jobs', 'limit-loops', 'run-loops'],
  ...['late', 'hung-signal', 'mostly-busy', 'errors-slow', 'turns', 'type-hung', 'heal-throws'],
  ...['hung-errors', 'type-broken', 'invalid-batch', 'invalid-half', 'blip-limit', 'blip-limit-all', 'broken-jobs'],
]

test.each(MAIN_ROWS)('%s stays within its bounds', { tags: 'slow' }, async name => {
  expect((await judge(name, 1)).faults).toEqual([])
})

test('every row has bounds', () => {
  expect(Object.keys(BOUNDS).sort()).toEqual([...SITUATIONS.keys()].sort())
})
