import { expect, test } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { encodeRecord, RECORD_TYPES } from '../../src/log/record.js'

const cut = (number: number, index: number) => ({
  number,
  type: RECORD_TYPES.cut,
  body: encodeRecord('cut', { index }).body[0],
})

test('a cut leaves the messages before it', () => {
  const persisted = new PersistentState()
  persisted.begin({ index: 100 }, 9)
  persisted.take(cut(10, 100))
  expect([persisted.index, persisted.trimmedIndex]).toEqual([100, 100])
  expect(persisted.isCut(9, 100)).toBe(false)
})

test('a cut at index 0 leaves nothing, not even the checkpoint', () => {
  const persisted = new PersistentState()
  persisted.begin({ index: 100 }, 9)
  persisted.take(cut(10, 0))
  expect([persisted.index, persisted.trimmedIndex, persisted.checkpointIndex]).toEqual([0, 0, 0])
  expect(persisted.isCut(9, 1)).toBe(true)
})
