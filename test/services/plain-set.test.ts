import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { mapMachine } from '../../src/services/machines/map.js'
import { PlainSet } from '../../src/services/machines/plain-set.js'
import { readFields } from '../../src/services/machines/stored-value.js'
import { packState, unpackState } from '../../src/services/msgpack/index.js'
import { ValueReader } from '../../src/services/msgpack/reader.js'
import { asciiText } from '../../src/services/msgpack/text.js'
import { byTier } from '../tier.js'
import { nested, values } from './values.js'

const MAP = mapMachine({ now: () => 0, timeOfDay: () => 0 })
const RUNS = { seed: 1, numRuns: byTier(300, 5_000, 100_000) }
const origin = { from: { name: 'a', incarnation: 'a' }, version: 1 }

/** Sizes on both sides of each boundary between two headers, or between two ways of reading or writing a text. */
const SIZES = [0, 1, 2, 3, 4, 5, 12, 13, 31, 32, 48, 49, 255, 256, 4_093, 4_094]
const text = fc
  .tuple(fc.constantFrom(...SIZES), fc.constantFrom('', '', 'é', '€', '\ufffd', '\ufeff', '\ud800', '\0'), fc.nat())
  .map(([size, odd, at]) => [...'abcdefg'.repeat(size).slice(0, size)].toSpliced(at % (size + 1), odd.length, odd))
  .map(characters => characters.join(''))
const change = fc.record(
  {
    set: fc.oneof(text, text, values()),
    value: fc.oneof(text, values(undefined, nested(40))),
    ifIndex: fc.constant(0),
  },
  { requiredKeys: ['set', 'value'], noNullPrototype: true },
)

function readGenerally(bytes) {
  const reader = new ValueReader(bytes, 'exact')
  const fields = readFields(reader, 0)
  if (reader.offset < bytes.length) throw new Error('cannot decode the value: bytes follow the value')
  return fields
}

/** What a member has after the change, or why it skips the change. */
function outcomeOf(bytes, decode) {
  const map = MAP.initial()
  try {
    const decoded = decode(bytes)
    MAP.apply(map, decoded, origin)
    const snapshot = Buffer.concat([...MAP.snapshot(map)])
    return { values: [...map.values()], snapshot, memory: map.memory, needs: MAP.extension.neededByChange(decoded) }
  } catch (error) {
    return error.message
  }
}

function compare(bytes) {
  const outcome = outcomeOf(bytes, MAP.decodeChange)
  deepStrictEqual(outcome, outcomeOf(bytes, readGenerally))
  if (typeof outcome !== 'string') deepStrictEqual(outcome.snapshot, outcomeOf(bytes, unpackState).snapshot)
}

test('only a set without options takes the direct path', () => {
  const isPlain = change => MAP.decodeChange(packState(change)) instanceof PlainSet
  expect(isPlain({ set: 'k', value: { a: 1 } })).toBe(true)
  expect([{ set: 'k' }, { set: 'k', id: 1 }, { set: 'k', value: 1, id: 1 }].filter(isPlain)).toEqual([])
})

test('the direct path gives the same entry as the general one', async () => {
  await fc.assert(
    fc.property(change, each => compare(packState(each))),
    RUNS,
  )
})

test('both paths treat altered, missing and surplus bytes alike', async () => {
  const place = fc.oneof(fc.nat(24), fc.nat())
  const property = fc.property(change, place, fc.nat(255), (each, place, byte) => {
    const bytes = packState(each)
    const at = place % bytes.length
    compare(bytes.with(at, byte))
    compare(bytes.subarray(0, at))
    compare(Buffer.concat([bytes.subarray(0, at), Buffer.of(byte), bytes.subarray(at)]))
    compare(Buffer.concat([bytes, Buffer.of(byte)]))
  })
  await fc.assert(property, RUNS)
})

test('a text of any size is packed in its shortest form, and read back', async () => {
  const property = fc.property(text, each => {
    const bytes = Buffer.from(each)
    expect(asciiText(bytes, 0, bytes.length)).toBe(bytes.length === each.length ? each : undefined)
    expect(unpackState(packState(each))).toBe(each)
    if (bytes.length === each.length)
      expect(packState(each).length - each.length).toBe(each.length < 32 ? 1 : each.length < 256 ? 2 : 3)
  })
  await fc.assert(property, RUNS)
})
