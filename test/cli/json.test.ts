import * as fc from 'fast-check'
import { pack, unpack } from 'tutti'
import { expect, test } from 'vitest'
import { parseJson, stringifyJson } from '../../src/cli/json.js'
import { plain, toJson } from '../../src/cli/values.js'
import { oldPack, oldUnpack } from '../services/values.js'

test.each([
  ['9007199254740993', { $integer: 9_007_199_254_740_993n }],
  ['[0.5,9999999999999999]', [0.5, { $integer: 10n ** 16n - 1n }]],
  ['10000000000000001', { $integer: 10n ** 16n + 1n }],
  ['[-9223372036854775808]', [{ $integer: -(2n ** 63n) }]],
  ['{"a\\\\":18446744073709551615}', { 'a\\': { $integer: 2n ** 64n - 1n } }],
  ['1000000000000000000000000', { $integer: 10n ** 24n }],
  // A number would print these digits, but has another value.
  ['1234567890123456800', { $integer: 1_234_567_890_123_456_800n }],
])('%s is kept exactly', (json, value) => {
  expect(parseJson(json)).toEqual(value)
  expect(stringifyJson(value)).toBe(json)
})

test.each([
  '9007199254740991',
  '9007199254740992',
  '10000000000000000',
  '"1234567890123456789"',
  '["\\" 1234567890123456789"]',
  '{"1234567890123456789":1}',
  '0.1234567890123456789',
  '1234567890123456789.5',
  '1234567890123456789e-3',
  '1e-1234567890123456789',
  '{"$integer":"1234567890123456789"}',
])('%s means what it means to JSON.parse', json => {
  expect(parseJson(json)).toEqual(JSON.parse(json))
})

test('any integer next to any JSON survives being stored', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.bigInt(), (other, integer) => {
      const json = `[${JSON.stringify(other)},${integer},${JSON.stringify(other)}]`
      expect(stringifyJson(unpack(pack(parseJson(json))))).toBe(json)
    }),
  )
})

test('a member of the first release can pass a 64-bit integer on', () => {
  const json = '[-9223372036854775807,18446744073709551615]'
  expect(toJson(unpack(oldPack(oldUnpack(pack(parseJson(json))))))).toBe(json)
})

test('a value is printed alike, whether or not it is beside a type that JSON lacks', () => {
  const values = fc.anything({ withBigInt: true, withDate: true, withMap: true, withSet: true, withTypedArray: true })
  return fc.assert(
    fc.property(values, value => {
      const beside = toJson([value, new Set()])
      expect(toJson([value, []])).toBe(beside)
      expect(JSON.stringify(plain([value, []]))).toBe(JSON.stringify(plain([value, new Set()])))
    }),
  )
})

test('a bigint remains a string', () => {
  expect(toJson([2n ** 63n, { $integer: 1n, other: 2 }])).toBe('["9223372036854775808",{"$integer":"1","other":2}]')
})
