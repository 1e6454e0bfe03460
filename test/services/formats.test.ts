import * as fc from 'fast-check'
import { pack } from 'tutti'
import { expect, test } from 'vitest'
import { bytes, listOf, MessageFormat, number, orNull, text, tupleOf } from '../../src/services/formats.js'

type Message = ['part', name: string, part: Uint8Array | null] | ['records', records: readonly [number, Uint8Array][]]

const format = new MessageFormat<Message>({
  part: [text, orNull(bytes)],
  records: [listOf(tupleOf(number, bytes))],
})

test('messages of the format are read', () => {
  const records: Message = ['records', [[2 ** 40, Buffer.of(1)]]]
  for (const message of [['part', 'a', null], records] satisfies Message[])
    expect(format.read(pack(message))).toEqual(message)
})

test.each([
  ['another kind', ['toString', 'a', null]],
  ['a missing field', ['part', 'a']],
  ['a further field', ['part', 'a', null, 1]],
  ['a field of another type', ['part', 1, null]],
  ['a nested field of another type', ['records', [['1', new Uint8Array(1)]]]],
  ['no list', 'part'],
  ['nothing', null],
])('%s is refused', (_, message) => {
  expect(format.read(pack(message))).toBeNull()
})

test('no bytes cause an error', { tags: 'slow' }, async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), data => void format.read(data)),
    { numRuns: 5_000 },
  )
})
