import { expect, test } from 'vitest'
import { countFor, Sequence } from '../../../bench/history/messages.mjs'

function read(step: number, numbers: number[], text = 'xx'): void {
  const sequence = new Sequence({ first: 0, step, messageBytes: 2 })
  for (const n of numbers) sequence.check({ n, text })
}

test('the benchmark of history accepts each match once and in order', () => {
  expect(() => read(1, [0, 1, 2])).not.toThrow()
  expect(() => read(100, [99, 199])).not.toThrow()
})

test.each([
  ['a late start', 1, [1], 'message 1 in place of 0'],
  ['a gap', 1, [0, 2], 'message 2 in place of 1'],
  ['a duplicate', 1, [0, 1, 1], 'message 1 in place of 2'],
  ['a message that does not match', 100, [99, 100], 'message 100 in place of 199'],
])('the benchmark of history fails on %s', (_, step, numbers, problem) => {
  expect(() => read(step, numbers)).toThrow(problem)
})

test('the benchmark of history fails on a message that is cut short', () => {
  expect(() => read(1, [0], 'x')).toThrow('message 0 has 1 B')
})

test('a log of the benchmark of history ends with a message that both patterns match', () => {
  expect([countFor(1e6, 1_000), countFor(1e6, 3_000), countFor(1, 1_000)]).toEqual([1_000, 400, 100])
})
