import { expect, test } from 'vitest'
import { measureShuffled } from '../../../bench/harness/shuffled.js'

test('items are measured one at a time in every order, and their results keep the order of the items', async () => {
  const orders = new Set<string>()
  // The chance of missing an order is below 1e-20.
  for (let round = 0; round < 300; round++) {
    let order = ''
    const results = await measureShuffled('abc', async item => {
      order += item
      await undefined
      order += '.'
      return item.toUpperCase()
    })
    expect(results).toEqual(['A', 'B', 'C'])
    orders.add(order)
  }
  expect([...orders].sort()).toEqual(['a.b.c.', 'a.c.b.', 'b.a.c.', 'b.c.a.', 'c.a.b.', 'c.b.a.'])
})
