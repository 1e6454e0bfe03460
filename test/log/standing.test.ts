import { expect, test } from 'vitest'
import { encodeRecord, RECORD_TYPES } from '../../src/log/record.js'
import { Standing } from '../../src/log/standing.js'

const cut = (number: number, index: number) => ({
  number,
  type: RECORD_TYPES.cut,
  body: encodeRecord('cut', { index }).body[0],
})

test('a cut leaves the messages before it', () => {
  const standing = new Standing()
  standing.begin({ index: 100 }, 9)
  standing.take(cut(10, 100))
  expect([standing.index, standing.from]).toEqual([100, 100])
  expect(standing.isCut(9, 100)).toBe(false)
})

test('a cut at index 0 leaves nothing, not even the checkpoint', () => {
  const standing = new Standing()
  standing.begin({ index: 100 }, 9)
  standing.take(cut(10, 0))
  expect([standing.index, standing.from, standing.saved]).toEqual([0, 0, 0])
  expect(standing.isCut(9, 1)).toBe(true)
})
